package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const mebibyte, gibibyte = 1 << 20, 1 << 30

// volumes makes, expands and removes images for the external-provisioner and the external-resizer.
type volumes struct {
	csi.UnimplementedControllerServer
	clusters clusters
	busy     *locks
}

func (v *volumes) ControllerGetCapabilities(context.Context, *csi.ControllerGetCapabilitiesRequest) (*csi.ControllerGetCapabilitiesResponse, error) {
	answer := &csi.ControllerGetCapabilitiesResponse{}
	for _, call := range []csi.ControllerServiceCapability_RPC_Type{
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME,
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_SNAPSHOT,
		csi.ControllerServiceCapability_RPC_EXPAND_VOLUME,
	} {
		rpc := &csi.ControllerServiceCapability_Rpc{Rpc: &csi.ControllerServiceCapability_RPC{Type: call}}
		answer.Capabilities = append(answer.Capabilities, &csi.ControllerServiceCapability{Type: rpc})
	}
	return answer, nil
}

// CreateVolume finds the image of an earlier try by its name.
func (v *volumes) CreateVolume(_ context.Context, request *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	release, err := v.busy.take(request.GetName())
	if err != nil {
		return nil, err
	}
	defer release()
	parameters := request.GetParameters()
	if err := refuseUnsupported(parameters); err != nil {
		return nil, err
	}
	clusterID, pool := parameters["clusterID"], parameters["pool"]
	ceph, err := v.clusters.connect(clusterID, request.GetSecrets())
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	pools, err := ceph.pools()
	if err != nil {
		return nil, internal(err)
	}
	id, found := pools[pool]
	if !found {
		return nil, status.Errorf(codes.Internal, "pool not found: pool (%s) not found in Ceph cluster", pool)
	}
	volume := handle{clusterID: clusterID, pool: id, uuid: uuidOf(request.GetName())}
	entry, err := volumeJournal.read(ceph, pool, volume.uuid)
	if err != nil {
		return nil, internal(err)
	}
	owner := map[string]string{"csi.volume.owner": parameters["csi.storage.k8s.io/pvc/namespace"]}
	if err := entry.reserve(request.GetName(), parameters["volumeNamePrefix"], owner); err != nil {
		return nil, internal(err)
	}
	made, err := entry.open()
	size := rounded(request.GetCapacityRange())
	if errors.Is(err, errNoImage) {
		if err := v.create(made, size, request); err != nil {
			return nil, internal(errors.Join(err, entry.remove()))
		}
		if err = made.look(); err == nil {
			err = entry.set(imageIDKey, made.info.ID)
		}
	}
	if err == nil {
		err = made.grow(size)
	}
	if err != nil {
		return nil, internal(err)
	}
	about := map[string]string{"imageName": made.name(), "journalPool": pool}
	for key, value := range parameters {
		if !strings.HasPrefix(key, "csi.storage.k8s.io/") {
			about[key] = value
		}
	}
	return &csi.CreateVolumeResponse{Volume: &csi.Volume{
		VolumeId: volume.String(), CapacityBytes: made.info.Size, VolumeContext: about, ContentSource: request.GetVolumeContentSource(),
	}}, nil
}

// create makes an empty image, or a clone of the snapshot that is to be restored.
func (v *volumes) create(made *image, size int64, request *csi.CreateVolumeRequest) error {
	args := []string{"create", made.spec, "--size", fmt.Sprintf("%dB", size)}
	if source := request.GetVolumeContentSource(); source != nil {
		snapshot, err := v.clusters.find(snapshotJournal, source.GetSnapshot().GetSnapshotId(), request.GetSecrets())
		if err != nil {
			return err
		}
		args = []string{"clone", "--rbd-default-clone-format=2", snapshot.spec + "@" + snapshot.name(), made.spec}
	}
	for parameter, flag := range map[string]string{"imageFeatures": "--image-feature", "dataPool": "--data-pool"} {
		if value := request.GetParameters()[parameter]; value != "" {
			args = append(args, flag, value)
		}
	}
	_, err := made.ceph.rbd(args...)
	return err
}

// refuseUnsupported keeps a test from passing on a setting that this driver would ignore.
func refuseUnsupported(attributes map[string]string) error {
	if encrypted, _ := strconv.ParseBool(attributes["encrypted"]); encrypted {
		return status.Error(codes.InvalidArgument, "the lab's driver does not support encrypted volumes")
	}
	if pool := attributes["journalPool"]; pool != "" && pool != attributes["pool"] {
		return status.Error(codes.InvalidArgument, "the lab's driver does not support a journalPool other than the pool")
	}
	return nil
}

// DeleteVolume removes the journal's entry also where the image is gone already.
func (v *volumes) DeleteVolume(_ context.Context, request *csi.DeleteVolumeRequest) (*csi.DeleteVolumeResponse, error) {
	release, err := v.busy.take(request.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer release()
	image, err := v.clusters.find(volumeJournal, request.GetVolumeId(), request.GetSecrets())
	switch {
	case errors.Is(err, errNoImage) && image == nil: // its pool is gone
		return &csi.DeleteVolumeResponse{}, nil
	case errors.Is(err, errNoImage):
		err = image.removeFromTrash()
	case err == nil:
		err = removeUnused(image)
	}
	if err == nil {
		err = image.entry.remove()
	}
	return &csi.DeleteVolumeResponse{}, internal(err)
}

// removeUnused leaves a copy that is kept up to date alone: it goes with its primary.
func removeUnused(image *image) error {
	if image.isMirrored() && !image.info.Mirroring.Primary {
		if sites, err := image.status(); err != nil || sites.State == "up+replaying" {
			return err
		}
	}
	if used, err := image.isUsed(); err != nil {
		return err
	} else if used {
		return fmt.Errorf("rbd %s is still being used", image.name())
	}
	return image.remove()
}

func (v *volumes) ControllerExpandVolume(_ context.Context, request *csi.ControllerExpandVolumeRequest) (*csi.ControllerExpandVolumeResponse, error) {
	release, err := v.busy.take(request.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer release()
	image, err := v.clusters.find(volumeJournal, request.GetVolumeId(), request.GetSecrets())
	if errors.Is(err, errNoImage) {
		return nil, status.Errorf(codes.NotFound, "volume ID %s not found", request.GetVolumeId())
	} else if err != nil {
		return nil, internal(err)
	}
	if err := image.grow(rounded(request.GetCapacityRange())); err != nil {
		return nil, internal(err)
	}
	return &csi.ControllerExpandVolumeResponse{CapacityBytes: image.info.Size, NodeExpansionRequired: true}, nil
}

// rounded is in whole MiB below one GiB, and in whole GiB from there.
func rounded(wanted *csi.CapacityRange) int64 {
	size, unit := max(wanted.GetRequiredBytes(), 1), int64(mebibyte)
	if size >= gibibyte {
		unit = gibibyte
	}
	return (size + unit - 1) / unit * unit
}

// internal gives an error the code that ceph-csi gives to most.
func internal(err error) error {
	if err == nil {
		return nil
	}
	return status.Error(codes.Internal, err.Error())
}

// uuidOf gives each name a UUID, always the same one.
func uuidOf(name string) string {
	hash := sha256.Sum256([]byte(name))
	hash[6], hash[8] = hash[6]&0x0f|0x80, hash[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", hash[:4], hash[4:6], hash[6:8], hash[8:10], hash[10:16])
}
