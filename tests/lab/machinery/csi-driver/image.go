package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"
)

// image is an image of a cluster, and how it was when it was looked at.
type image struct {
	ceph ceph
	spec string
	// handle and entry are empty for a static volume.
	handle handle
	entry  *entry
	info   struct {
		ID     string `json:"id"`
		Parent *struct {
			Pool, Image string
			Trash       bool
		} `json:"parent"`
		Size      int64  `json:"size"`
		Created   string `json:"create_timestamp"`
		Mirroring struct {
			State   string `json:"state"`
			Primary bool   `json:"primary"`
		} `json:"mirroring"`
	}
}

func (i *image) pool() string { return path.Dir(i.spec) }
func (i *image) name() string { return path.Base(i.spec) }

func (i *image) look() error {
	output, err := i.ceph.rbd("info", i.spec, "--format", "json")
	if err != nil {
		return err
	}
	i.info.Mirroring.State = "disabled"
	return json.Unmarshal(output, &i.info)
}

func (i *image) isMirrored() bool { return i.info.Mirroring.State == "enabled" }

// mirror runs `rbd mirror image VERB`.
func (i *image) mirror(verb string, more ...string) error {
	_, err := i.ceph.rbd(append([]string{"mirror", "image", verb, i.spec}, more...)...)
	return err
}

// forceTakes is how long ceph-csi lets a forced promote run: it may hang for ever beside an rbd-mirror.
const forceTakes = 2 * time.Minute

// promoteByForce runs as a program in ceph-csi too, and is killed there as here.
func (i *image) promoteByForce(ctx context.Context) error {
	within, cancel := context.WithTimeout(ctx, forceTakes)
	defer cancel()
	_, said, err := i.ceph.runWithin(within, "rbd", "mirror", "image", "promote", i.spec, "--force")
	if err == nil {
		return nil
	}
	if errors.Is(within.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("timeout: %w", within.Err())
	}
	return fmt.Errorf("an error (%w) and stderror (%s) occurred while running rbd args: [mirror image promote %s --force --id %s -m %s --keyfile=***stripped***]",
		err, said, i.spec, i.ceph.user, i.ceph.monitors)
}

// schedule has snapshots taken at an interval such as 1m.
func (i *image) schedule(interval, start string) error {
	args := []string{"mirror", "snapshot", "schedule", "add", "--pool", i.pool(), "--image", i.name(), interval}
	if start != "" {
		args = append(args, start)
	}
	_, err := i.ceph.rbd(args...)
	return err
}

// createdKey begins so that rbd-mirror does not copy it: an image that was made anew has it no more.
const createdKey = ".rbd.image.creation_time"

// noted is what was noted of the image's creation; empty if nothing was.
func (i *image) noted() (string, error) {
	output, err := i.ceph.rbd("image-meta", "get", i.spec, createdKey)
	if isErrno(err, noEntry) {
		return "", nil
	}
	return strings.TrimSpace(string(output)), err
}

func (i *image) noteCreation() error {
	if noted, err := i.noted(); err != nil || noted != "" {
		return err
	}
	_, err := i.ceph.rbd("image-meta", "set", i.spec, createdKey, i.info.Created)
	return err
}

// siteStatus is what rbd-mirror of one site says of the image.
type siteStatus struct {
	State       string `json:"state"`
	Description string `json:"description"`
	LastUpdate  string `json:"last_update"`
}

// isThere is false for a site that has said nothing yet: rbd fills the gap.
func (s siteStatus) isThere() bool { return s.Description != "status not found" || s.LastUpdate != "" }

// isSettled: nothing is copied, and nobody is primary.
func (s siteStatus) isSettled() bool { return s.State == "up+unknown" }

// sites is what the image's own site and its peers say.
type sites struct {
	siteStatus
	Peers []siteStatus `json:"peer_sites"`
}

func (i *image) status() (sites, error) {
	var all sites
	output, err := i.ceph.rbd("mirror", "image", "status", i.spec, "--format", "json")
	if err != nil {
		return all, err
	}
	return all, json.Unmarshal(output, &all)
}

// remote is the first peer that has said anything.
func (s sites) remote() (siteStatus, error) {
	for _, peer := range s.Peers {
		if peer.isThere() {
			return peer, nil
		}
	}
	return siteStatus{}, errno{number: noEntry}
}

// isReady: both sites are demoted, and the demotion has arrived.
func (s sites) isReady() bool {
	for _, peer := range s.Peers {
		if !peer.isSettled() {
			return false
		}
	}
	return s.isSettled() && len(s.Peers) > 0
}

// errNoSync is said where a description tells of no sync.
var errNoSync = errors.New("last sync time not found")

// lastSync is the second half of a description such as `replaying, {"local_snapshot_timestamp":1}`.
type lastSync struct {
	Time    int64  `json:"local_snapshot_timestamp"`
	Bytes   int64  `json:"last_snapshot_bytes"`
	Seconds *int64 `json:"last_snapshot_sync_seconds"`
}

func (s siteStatus) lastSync() (lastSync, error) {
	var last lastSync
	if s.Description == "" {
		return last, fmt.Errorf("empty description: %w", errNoSync)
	}
	_, details, found := strings.Cut(s.Description, ",")
	if !found {
		return last, fmt.Errorf("no snapshot details: %w", errNoSync)
	}
	if err := json.Unmarshal([]byte(details), &last); err != nil {
		return last, fmt.Errorf("failed to unmarshal local snapshot info: %w", err)
	}
	if last.Time == 0 {
		return last, fmt.Errorf("empty local snapshot timestamp: %w", errNoSync)
	}
	return last, nil
}
