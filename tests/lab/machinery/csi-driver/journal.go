package main

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// journal is one of ceph-csi's two directories in a pool. Both are OMAPs, which RBD does not mirror.
type journal struct {
	directory string // object that leads from the name in a request to the UUID
	prefix    string // of the directory's keys, and of the object that each UUID has
	nameKey   string // where that object has the name in the request
	images    string // how image names begin unless the entry says otherwise
}

var (
	volumeJournal   = journal{directory: "csi.volumes.default", prefix: "csi.volume.", nameKey: "csi.volname", images: "csi-vol-"}
	snapshotJournal = journal{directory: "csi.snaps.default", prefix: "csi.snap.", nameKey: "csi.snapname", images: "csi-snap-"}
)

const imageNameKey, imageIDKey = "csi.imagename", "csi.imageid"

// entry is what a journal holds for one UUID.
type entry struct {
	journal
	ceph       ceph
	pool, uuid string
	values     map[string]string
}

// read gives an empty entry where there is none, as for a mirrored image at the standby. ceph-csi goes on with that, too.
func (j journal) read(c ceph, pool, uuid string) (*entry, error) {
	found := &entry{journal: j, ceph: c, pool: pool, uuid: uuid, values: map[string]string{}}
	listing, err := found.rados("listomapvals", j.prefix+uuid)
	if err != nil {
		return nil, err
	}
	// Each key is followed by "value (N bytes) :" and a hexdump, whose bytes are in columns 10 to 58.
	for _, pair := range strings.Split(strings.TrimSpace(listing), "\n\n") {
		lines := strings.Split(pair, "\n")
		for _, line := range lines[min(2, len(lines)):] {
			if len(line) < 58 {
				continue
			}
			part, err := hex.DecodeString(strings.ReplaceAll(line[10:58], " ", ""))
			if err != nil {
				return nil, fmt.Errorf("failed to read %s of %s: %w", lines[0], j.prefix+uuid, err)
			}
			found.values[lines[0]] += string(part)
		}
	}
	return found, nil
}

// rados treats a missing object as an empty one.
func (e *entry) rados(args ...string) (string, error) {
	output, err := e.ceph.run("rados", append([]string{"--pool", e.pool}, args...)...)
	var failure errno
	if !errors.As(err, &failure) {
		return string(output), err
	}
	if strings.Contains(failure.said, "(2) No such file or directory") {
		return "", nil
	}
	return "", fmt.Errorf("rados %s: %s", args[0], failure.said)
}

// image goes by the name alone: the stored ID may be that of an earlier image.
func (e *entry) image() *image {
	name := e.values[imageNameKey]
	if name == "" {
		name = e.images + e.uuid
	}
	return &image{ceph: e.ceph, spec: e.pool + "/" + name, entry: e}
}

func (e *entry) set(key, value string) error {
	if value == e.values[key] {
		return nil
	}
	e.values[key] = value
	_, err := e.rados("setomapval", e.prefix+e.uuid, key, value)
	return err
}

// reserve comes before the image is made.
func (e *entry) reserve(name, imagePrefix string, more map[string]string) error {
	if imagePrefix == "" {
		imagePrefix = e.images
	}
	if _, err := e.rados("setomapval", e.directory, e.prefix+name, e.uuid); err != nil {
		return err
	}
	more[e.nameKey], more[imageNameKey] = name, imagePrefix+e.uuid
	for key, value := range more {
		if err := e.set(key, value); err != nil {
			return err
		}
	}
	return nil
}

// open looks at the image, and stores its ID if the entry has none. A stale ID stays. The image is returned with the error, too.
func (e *entry) open() (*image, error) {
	found := e.image()
	if err := found.look(); isErrno(err, noEntry) {
		return found, errNoImage
	} else if err != nil || e.values[imageIDKey] != "" {
		return found, err
	}
	return found, e.set(imageIDKey, found.info.ID)
}

func (e *entry) remove() error {
	if _, err := e.rados("rm", e.prefix+e.uuid); err != nil {
		return err
	}
	_, err := e.rados("rmomapkey", e.directory, e.prefix+e.values[e.nameKey])
	return err
}
