package main

import (
	"context"
	"errors"
	"syscall"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// CreateSnapshot leaves what ceph-csi leaves: a clone csi-snap-UUID of the volume, with one RBD snapshot of the same name.
func (v *volumes) CreateSnapshot(_ context.Context, request *csi.CreateSnapshotRequest) (*csi.CreateSnapshotResponse, error) {
	volumeID := request.GetSourceVolumeId()
	source, err := v.clusters.find(volumeJournal, volumeID, request.GetSecrets())
	if errors.Is(err, errNoImage) {
		return nil, status.Errorf(codes.NotFound, "source Volume ID %s not found", volumeID)
	} else if err != nil {
		return nil, internal(err)
	}
	release, err := v.busy.take(request.GetName())
	if err != nil {
		return nil, err
	}
	defer release()
	snapshot := source.handle
	snapshot.uuid = uuidOf(request.GetName())
	entry, err := snapshotJournal.read(source.ceph, source.entry.pool, snapshot.uuid)
	if err == nil {
		err = entry.reserve(request.GetName(), request.GetParameters()["snapshotNamePrefix"], map[string]string{"csi.source": source.name()})
	}
	if err == nil && entry.values[imageIDKey] == "" {
		err = cloneAsSnapshot(source, entry)
	}
	if err != nil {
		return nil, internal(err)
	}
	return &csi.CreateSnapshotResponse{Snapshot: &csi.Snapshot{
		SnapshotId: snapshot.String(), SourceVolumeId: volumeID, SizeBytes: source.info.Size, CreationTime: timestamppb.Now(), ReadyToUse: true,
	}}, nil
}

// cloneAsSnapshot can be repeated until the clone's ID is stored.
func cloneAsSnapshot(source *image, entry *entry) error {
	clone := entry.image()
	at := "@" + clone.name()
	for _, args := range [][]string{
		{"snap", "create", source.spec + at},
		{"clone", "--rbd-default-clone-format=2", "--image-feature=layering,deep-flatten", source.spec + at, clone.spec},
		{"snap", "rm", source.spec + at},
		{"snap", "create", clone.spec + at},
	} {
		if _, err := source.ceph.rbd(args...); err != nil && !isErrno(err, syscall.EEXIST) {
			return err
		}
	}
	_, err := entry.open()
	return err
}

func (v *volumes) DeleteSnapshot(_ context.Context, request *csi.DeleteSnapshotRequest) (*csi.DeleteSnapshotResponse, error) {
	release, err := v.busy.take(request.GetSnapshotId())
	if err != nil {
		return nil, err
	}
	defer release()
	clone, err := v.clusters.find(snapshotJournal, request.GetSnapshotId(), request.GetSecrets())
	switch {
	case errors.Is(err, errNoImage) && clone == nil: // its pool is gone
		return &csi.DeleteSnapshotResponse{}, nil
	case errors.Is(err, errNoImage):
		err = clone.removeFromTrash()
	case err == nil:
		if _, err = clone.ceph.rbd("snap", "rm", clone.spec+"@"+clone.name()); err == nil || isErrno(err, noEntry) {
			err = clone.remove()
		}
	}
	if err == nil {
		err = clone.entry.remove()
	}
	return &csi.DeleteSnapshotResponse{}, internal(err)
}
