package main

import (
	"encoding/json"
	"errors"
	"fmt"
)

var (
	errFlattening   = errors.New("flatten in progress")
	errPrecondition = errors.New("system is not in a state required for the operation's execution")
)

// isUsed counts watchers as ceph-csi does: any at all, even that of `rbd flatten`, but one on a mirrored image, for rbd-mirror.
func (i *image) isUsed() (bool, error) {
	allowed := 0
	if i.isMirrored() {
		if !i.info.Mirroring.Primary {
			return false, fmt.Errorf("cannot map image %s it is not primary", i.spec)
		}
		allowed = 1
	}
	var state struct{ Watchers []any }
	output, err := i.ceph.rbd("status", i.spec, "--format", "json")
	if err == nil {
		err = json.Unmarshal(output, &state)
	}
	return len(state.Watchers) > allowed, err
}

func (i *image) grow(size int64) error {
	if size <= i.info.Size {
		return nil
	}
	i.info.Size = size
	_, err := i.ceph.rbd("resize", "--no-progress", i.spec, "--size", fmt.Sprintf("%dB", size))
	return err
}

// remove moves the image to the trash by its name, and has it removed from there by the journal's ID. So a stale ID fails here and
// nowhere else, and the next try ends in removeFromTrash.
func (i *image) remove() error {
	if _, err := i.ceph.rbd("trash", "move", i.spec); err != nil {
		return err
	}
	return i.task("trash", "remove", i.pool()+"/"+i.entry.values[imageIDKey])
}

// removeFromTrash removes an image of this name from the trash, whoever has put it there.
func (i *image) removeFromTrash() error {
	var trash []struct{ ID, Name string }
	output, err := i.ceph.rbd("trash", "list", "--all", i.pool(), "--format", "json")
	if err == nil {
		err = json.Unmarshal(output, &trash)
	}
	for _, one := range trash {
		if one.Name == i.name() {
			return i.task("trash", "remove", i.pool()+"/"+one.ID)
		}
	}
	return err
}

// task returns once Ceph's manager has accepted the work. The manager repeats it until it succeeds.
func (i *image) task(args ...string) error {
	_, err := i.ceph.run("ceph", append([]string{"rbd", "task", "add"}, args...)...)
	var failure errno
	if errors.As(err, &failure) {
		return fmt.Errorf("%w: %q", err, failure.said)
	}
	return err
}

// checkParent refuses to mirror a clone whose parent the other site cannot have.
func (i *image) checkParent(flatten bool) error {
	parent := i.info.Parent
	if parent == nil {
		return nil
	}
	if flatten {
		if err := i.task("flatten", i.spec); err != nil {
			return fmt.Errorf("failed to flatten image %s: %w", i.spec, err)
		}
		return fmt.Errorf("failed to flatten image %s: %w: flatten is in progress for image %s", i.spec, errFlattening, i.name())
	}
	if parent.Trash {
		return fmt.Errorf("%w: failed to enable mirroring on image %q: parent is in trash", errPrecondition, i.spec)
	}
	source := &image{ceph: i.ceph, spec: parent.Pool + "/" + parent.Image}
	if err := source.look(); err != nil || source.isMirrored() {
		return err
	}
	return fmt.Errorf("%w: failed to enable mirroring on image %q: parent image %q is not enabled for mirroring", errPrecondition, i.spec, source.spec)
}
