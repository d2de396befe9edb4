package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// node mounts volumes for the kubelet.
type node struct {
	csi.UnimplementedNodeServer
	name     string
	clusters clusters
	mapper   mapper
	busy     locks
}

func (n *node) NodeGetInfo(context.Context, *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	return &csi.NodeGetInfoResponse{NodeId: n.name}, nil
}

// NodeGetCapabilities lacks VOLUME_MOUNT_GROUP, as ceph-csi's does: the kubelet applies fsGroup itself, file by file.
func (n *node) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (*csi.NodeGetCapabilitiesResponse, error) {
	answer := &csi.NodeGetCapabilitiesResponse{}
	for _, call := range []csi.NodeServiceCapability_RPC_Type{
		csi.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME,
		csi.NodeServiceCapability_RPC_EXPAND_VOLUME,
	} {
		rpc := &csi.NodeServiceCapability_Rpc{Rpc: &csi.NodeServiceCapability_RPC{Type: call}}
		answer.Capabilities = append(answer.Capabilities, &csi.NodeServiceCapability{Type: rpc})
	}
	return answer, nil
}

type stageRequest interface {
	GetVolumeId() string
	GetStagingTargetPath() string
}

// staged is where a volume is mounted once for all its pods.
func staged(request stageRequest) string {
	return filepath.Join(request.GetStagingTargetPath(), request.GetVolumeId())
}

func (n *node) NodeStageVolume(_ context.Context, request *csi.NodeStageVolumeRequest) (*csi.NodeStageVolumeResponse, error) {
	if len(request.GetSecrets()) == 0 {
		return nil, status.Error(codes.InvalidArgument, "stage secrets cannot be nil or empty")
	}
	wanted := request.GetVolumeCapability().GetMount()
	if kind := wanted.GetFsType(); wanted == nil || kind != "" && kind != "ext4" {
		return nil, status.Error(codes.InvalidArgument, "the lab's driver supports only ext4")
	}
	if err := refuseUnsupported(request.GetVolumeContext()); err != nil {
		return nil, err
	}
	volumeID := request.GetVolumeId()
	release, err := n.busy.take(volumeID)
	if err != nil {
		return nil, err
	}
	defer release()
	if mountedAt(staged(request)) != "" {
		return &csi.NodeStageVolumeResponse{}, nil
	}
	image, err := n.imageOf(request)
	if err == nil && !n.mapper.isMapped(volumeID) {
		if err = flattenForOldKernel(image); err != nil {
			return nil, err
		}
		if err = awaitUnused(image); err == nil {
			err = n.mapper.mapImage(volumeID, image)
		}
	}
	if err == nil {
		err = mountImage(filepath.Join(n.mapper.path(volumeID), image.name()), staged(request), wanted.GetMountFlags())
	}
	if err != nil {
		return nil, internal(errors.Join(err, n.unstage(request)))
	}
	return &csi.NodeStageVolumeResponse{}, nil
}

// imageOf reads no journal for a static volume: its handle is the image's name.
func (n *node) imageOf(request *csi.NodeStageVolumeRequest) (*image, error) {
	attributes := request.GetVolumeContext()
	if static, _ := strconv.ParseBool(attributes["staticVolume"]); !static {
		found, err := n.clusters.find(volumeJournal, request.GetVolumeId(), request.GetSecrets())
		if err != nil {
			return nil, fmt.Errorf("error generating volume %s: %w", request.GetVolumeId(), err)
		}
		return found, nil
	}
	ceph, err := n.clusters.connect(attributes["clusterID"], request.GetSecrets())
	if err != nil {
		return nil, err
	}
	found := &image{ceph: ceph, spec: attributes["pool"] + "/" + request.GetVolumeId()}
	if err = found.look(); isErrno(err, noEntry) {
		return nil, errNoImage
	}
	return found, err
}

// flattenForOldKernel has the manager flatten a clone on a kernel before 5.1, and refuses until that is done.
func flattenForOldKernel(image *image) error {
	release, err := execute("uname", "-r")
	var major, minor int
	if err == nil {
		_, err = fmt.Sscanf(release, "%d.%d", &major, &minor)
	}
	if err != nil || image.info.Parent == nil || major > 5 || major == 5 && minor >= 1 {
		return internal(err)
	}
	if _, err := image.ceph.run("ceph", "rbd", "task", "add", "flatten", image.spec); err != nil {
		return internal(err)
	}
	return status.Errorf(codes.Aborted, "flatten in progress: flatten is in progress for image %s", image.name())
}

// awaitUnused asks ten times within 49 s, as ceph-csi does.
func awaitUnused(image *image) error {
	pause := time.Second
	for try := 1; ; try++ {
		used, err := image.isUsed()
		if err != nil {
			return fmt.Errorf("fail to check rbd image status: (%w)", err)
		} else if !used {
			return nil
		} else if try == 10 {
			return fmt.Errorf("rbd image %s is still being used", image.spec)
		}
		time.Sleep(pause)
		pause = pause * 14 / 10
	}
}

func (n *node) NodeUnstageVolume(_ context.Context, request *csi.NodeUnstageVolumeRequest) (*csi.NodeUnstageVolumeResponse, error) {
	release, err := n.busy.take(request.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer release()
	return &csi.NodeUnstageVolumeResponse{}, internal(n.unstage(request))
}

func (n *node) unstage(request stageRequest) error {
	if err := unmount(staged(request)); err != nil {
		return err
	}
	return n.mapper.unmap(request.GetVolumeId())
}

func (n *node) NodePublishVolume(_ context.Context, request *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	target := request.GetTargetPath()
	if mountedAt(target) != "" {
		return &csi.NodePublishVolumeResponse{}, nil
	}
	if mountedAt(staged(request)) == "" {
		return nil, status.Errorf(codes.Internal, "volume %s is not staged", request.GetVolumeId())
	}
	if err := os.MkdirAll(target, 0o750); err != nil {
		return nil, internal(err)
	}
	options := "bind"
	if request.GetReadonly() {
		options += ",ro"
	}
	_, err := execute("mount", "-o", options, staged(request), target)
	return &csi.NodePublishVolumeResponse{}, internal(err)
}

func (n *node) NodeUnpublishVolume(_ context.Context, request *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	return &csi.NodeUnpublishVolumeResponse{}, internal(unmount(request.GetTargetPath()))
}

func (n *node) NodeExpandVolume(_ context.Context, request *csi.NodeExpandVolumeRequest) (*csi.NodeExpandVolumeResponse, error) {
	release, err := n.busy.take(request.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer release()
	device := mountedAt(staged(request))
	if device == "" {
		return nil, status.Errorf(codes.Internal, "failed to get device for stagingtarget path %s", request.GetStagingTargetPath())
	}
	if err = growMounted(device); err != nil && strings.Contains(err.Error(), "Permission denied") {
		// With this code the kubelet keeps the pod running, and tries again at the next mount.
		return nil, status.Errorf(codes.FailedPrecondition, "without CAP_SYS_RESOURCE the file system grows when it is next staged: %v", err)
	}
	return &csi.NodeExpandVolumeResponse{}, internal(err)
}
