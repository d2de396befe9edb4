package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/csi-addons/spec/lib/go/replication"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// replicator does what csi-addons asks for a VolumeReplication.
type replicator struct {
	replication.UnimplementedControllerServer
	clusters clusters
	busy     *locks
}

// locks keeps a second call from a volume: it is turned away, not made to wait.
type locks struct{ taken sync.Map }

func (l *locks) take(volumeID string) (release func(), err error) {
	if _, taken := l.taken.LoadOrStore(volumeID, true); taken {
		return nil, status.Errorf(codes.Aborted, "an operation with the given Volume ID %s already exists", volumeID)
	}
	return func() { l.taken.Delete(volumeID) }, nil
}

// asked is what all the calls have in common.
type asked interface {
	GetVolumeId() string
	GetReplicationSource() *replication.ReplicationSource
	GetSecrets() map[string]string
}

func volumeOf(request asked) string {
	if volume := request.GetReplicationSource().GetVolume(); volume != nil {
		return volume.GetVolumeId()
	}
	return request.GetVolumeId()
}

// begin keeps the volume for this call and looks at its image.
func (r *replicator) begin(request asked) (*image, func(), error) {
	volumeID := volumeOf(request)
	if volumeID == "" {
		return nil, nil, status.Error(codes.InvalidArgument, "empty volume ID in request")
	}
	release, err := r.busy.take(volumeID)
	if err != nil {
		return nil, nil, err
	}
	image, err := r.clusters.find(volumeJournal, volumeID, request.GetSecrets())
	if err == nil {
		return image, release, nil
	}
	release()
	if errors.Is(err, errNoImage) {
		return nil, nil, status.Errorf(codes.NotFound, "volume %s not found: %v", volumeID, err)
	}
	return nil, nil, status.Errorf(codes.Internal, "failed to get volume from id %q: %v", volumeID, err)
}

// beginMirrored is for the calls that want an image which is mirrored.
func (r *replicator) beginMirrored(request asked) (*image, func(), error) {
	image, release, err := r.begin(request)
	if err == nil && !image.isMirrored() {
		release()
		return nil, nil, status.Errorf(codes.InvalidArgument, "mirroring is not enabled on %s, image is in %s Mode", volumeOf(request), image.info.Mirroring.State)
	}
	return image, release, err
}

func (r *replicator) EnableVolumeReplication(_ context.Context, request *replication.EnableVolumeReplicationRequest) (*replication.EnableVolumeReplicationResponse, error) {
	image, release, err := r.begin(request)
	if err != nil {
		return nil, err
	}
	defer release()
	mode := request.GetParameters()["mirroringMode"]
	if mode == "" {
		mode = "snapshot"
	}
	if !image.isMirrored() {
		switch err := image.checkParent(request.GetParameters()["flattenMode"] == "force"); {
		case errors.Is(err, errFlattening):
			return nil, status.Error(codes.Aborted, err.Error())
		case errors.Is(err, errPrecondition):
			return nil, status.Error(codes.FailedPrecondition, err.Error())
		case err != nil:
			return nil, internal(err)
		}
		if err := image.mirror("enable", mode); err != nil {
			return nil, status.Errorf(codes.Internal, "failed to enable mirroring on %q with error: %v", image.spec, err)
		}
	}
	return &replication.EnableVolumeReplicationResponse{}, nil
}

// DisableVolumeReplication leaves a copy that is kept up to date alone: it goes when its primary is no longer mirrored.
func (r *replicator) DisableVolumeReplication(_ context.Context, request *replication.DisableVolumeReplicationRequest) (*replication.DisableVolumeReplicationResponse, error) {
	image, release, err := r.begin(request)
	if err != nil {
		return nil, err
	}
	defer release()
	done := &replication.DisableVolumeReplicationResponse{}
	if !image.isMirrored() {
		return done, nil
	}
	if !image.info.Mirroring.Primary {
		sites, err := image.status()
		if err != nil {
			return nil, status.Errorf(codes.Internal, "failed to get local state: %v", err)
		}
		if sites.State != "up+replaying" {
			return nil, status.Errorf(codes.InvalidArgument, "secondary image status is %s", sites.State)
		}
		return done, nil
	}
	var force []string
	if request.GetParameters()["force"] == "true" {
		force = append(force, "--force")
	}
	if err := image.mirror("disable", force...); err != nil {
		return nil, status.Errorf(codes.Internal, "failed to disable mirroring on %q with error: %v", image.spec, err)
	}
	return done, nil
}

// PromoteVolume says FailedPrecondition where Ceph says busy, upon which csi-addons asks again at once, by force.
func (r *replicator) PromoteVolume(ctx context.Context, request *replication.PromoteVolumeRequest) (*replication.PromoteVolumeResponse, error) {
	image, release, err := r.beginMirrored(request)
	if err != nil {
		return nil, err
	}
	defer release()
	if !image.info.Mirroring.Primary {
		promote := func() error { return image.mirror("promote") }
		if request.GetForce() {
			promote = func() error { return image.promoteByForce(ctx) }
		}
		if err := promote(); err != nil {
			code := codes.Internal
			if isErrno(err, syscall.EBUSY) {
				code = codes.FailedPrecondition
			}
			return nil, status.Errorf(code, "failed to promote image %q with error: %v", image.spec, err)
		}
	}
	if interval := request.GetParameters()["schedulingInterval"]; interval != "" {
		if err := image.schedule(interval, request.GetParameters()["schedulingStartTime"]); err != nil {
			return nil, status.Errorf(codes.Internal, "failed to add snapshot schedule of %q: %v", image.spec, err)
		}
	}
	return &replication.PromoteVolumeResponse{}, nil
}

// DemoteVolume notes when the image was made. By that a later resync knows whether it was made anew since.
func (r *replicator) DemoteVolume(_ context.Context, request *replication.DemoteVolumeRequest) (*replication.DemoteVolumeResponse, error) {
	image, release, err := r.beginMirrored(request)
	if err != nil {
		return nil, err
	}
	defer release()
	if image.info.Mirroring.Primary {
		if err := image.noteCreation(); err != nil {
			return nil, status.Errorf(codes.Internal, "failed to set image metadata of %q: %v", image.spec, err)
		}
		if err := image.mirror("demote"); err != nil {
			return nil, status.Errorf(codes.Internal, "failed to demote image %q with error: %v", image.spec, err)
		}
	}
	return &replication.DemoteVolumeResponse{}, nil
}

// ResyncVolume tells how a copy is doing. By force it has the image made anew that was once demoted here, healthy or not.
func (r *replicator) ResyncVolume(_ context.Context, request *replication.ResyncVolumeRequest) (*replication.ResyncVolumeResponse, error) {
	image, release, err := r.beginMirrored(request)
	if err != nil {
		return nil, err
	}
	defer release()
	if image.info.Mirroring.Primary {
		return nil, status.Error(codes.InvalidArgument, "image is in primary state")
	}
	sites, err := image.status()
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	if !sites.isThere() {
		return nil, fmt.Errorf("failed to get local status: failed to get local site status: %w", errno{number: noEntry})
	}
	noted, err := image.noted()
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	if request.GetForce() && noted == image.info.Created {
		if err := image.mirror("resync"); err != nil {
			return nil, status.Errorf(codes.Internal, "failed to resync image %q with error: %v", image.spec, err)
		}
		return nil, status.Error(codes.Unavailable, "image needs to be recreated: awaiting initial resync due to split brain")
	}
	ready := sites.isReady()
	if _, err := sites.lastSync(); err != nil && !ready {
		return nil, status.Errorf(codes.Internal, "failed to get last sync info: %v", err)
	}
	// A resync makes the image anew, with another ID.
	if ready {
		if err := image.entry.set(imageIDKey, image.info.ID); err != nil {
			return nil, status.Errorf(codes.Internal, "failed to resync Image ID: %v", err)
		}
	}
	return &replication.ResyncVolumeResponse{Ready: ready}, nil
}

// GetVolumeReplicationInfo tells of the last sync, by the word of the other site.
func (r *replicator) GetVolumeReplicationInfo(_ context.Context, request *replication.GetVolumeReplicationInfoRequest) (*replication.GetVolumeReplicationInfoResponse, error) {
	image, release, err := r.beginMirrored(request)
	if err != nil {
		return nil, err
	}
	defer release()
	if !image.info.Mirroring.Primary {
		return nil, status.Error(codes.InvalidArgument, "image is not in primary state")
	}
	sites, err := image.status()
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	remote, err := sites.remote()
	if err != nil {
		return nil, status.Errorf(codes.Internal, "failed to get remote status: %v", err)
	}
	last, err := remote.lastSync()
	if errors.Is(err, errNoSync) {
		return nil, status.Errorf(codes.NotFound, "failed to get last sync info: %v", err)
	} else if err != nil {
		return nil, status.Errorf(codes.Internal, "failed to get last sync info: %v", err)
	}
	answer := &replication.GetVolumeReplicationInfoResponse{
		LastSyncTime:  timestamppb.New(time.Unix(last.Time, 0)),
		LastSyncBytes: last.Bytes,
	}
	if last.Seconds != nil {
		answer.LastSyncDuration = durationpb.New(time.Duration(*last.Seconds) * time.Second)
	}
	return answer, nil
}
