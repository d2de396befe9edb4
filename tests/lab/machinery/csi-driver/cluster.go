package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// clusters knows the Ceph clusters by their IDs, from the files that ceph-csi reads them from.
type clusters struct{ directory string }

// monitors says where a cluster answers.
func (c clusters) monitors(clusterID string) (string, error) {
	var known []struct {
		ClusterID string   `json:"clusterID"`
		Monitors  []string `json:"monitors"`
	}
	if err := c.read("config.json", &known); err != nil {
		return "", err
	}
	for _, cluster := range known {
		if cluster.ClusterID == clusterID {
			return strings.Join(cluster.Monitors, ","), nil
		}
	}
	return "", fmt.Errorf("missing configuration for cluster ID %q", clusterID)
}

// mapping says what IDs of the other site are called here.
type mapping struct {
	Clusters map[string]string   `json:"clusterIDMapping"`
	Pools    []map[string]string `json:"RBDPoolIDMapping"`
}

func (c clusters) read(name string, into any) error {
	text, err := os.ReadFile(filepath.Join(c.directory, name))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// handle is a volume's ID in parts: 0001-<length of the cluster ID>-<cluster ID>-<pool ID>-<UUID>.
type handle struct {
	clusterID string
	pool      int64
	uuid      string
}

func (h handle) String() string {
	return fmt.Sprintf("0001-%04x-%s-%016x-%s", len(h.clusterID), h.clusterID, h.pool, h.uuid)
}

// parseHandle fails for a static volume, whose handle is the name of an image.
func parseHandle(text string) (handle, error) {
	const shortest = 64
	invalid := func(why string) error {
		return fmt.Errorf("invalid VolumeID: error decoding volume ID (failed to decode CSI identifier, %s) (%s)", why, text)
	}
	if len(text) < shortest {
		return handle{}, invalid("string underflow")
	}
	fault := invalid("string size mismatch")
	length, err := strconv.ParseUint(text[5:9], 16, 16)
	rest := text[10:]
	// A dash, the pool's 16 digits, a dash and the UUID follow.
	if err != nil || len(rest) != int(length)+1+16+1+36 {
		return handle{}, fault
	}
	pool, err := strconv.ParseInt(rest[length+1:length+17], 16, 64)
	if err != nil {
		return handle{}, fault
	}
	return handle{clusterID: rest[:length], pool: pool, uuid: rest[length+18:]}, nil
}

// errNoImage is all that ceph-csi says of an image, a pool or a mapping that is not there.
var errNoImage = errors.New("Failed as image not found (internal RBD image not found)")

// find opens the image of a volume. The mapping is asked only where the volume's own IDs lead to a cluster without the image.
// With errNoImage it returns the image that the journal names, unless the pool is missing, too.
func (c clusters) find(in journal, volumeID string, secrets map[string]string) (*image, error) {
	volume, err := parseHandle(volumeID)
	if err != nil {
		return nil, err
	}
	found, err := c.open(in, volume, secrets)
	if !errors.Is(err, errNoImage) {
		return found, err
	}
	var mappings []mapping
	if err := c.read("cluster-mapping.json", &mappings); err != nil {
		return nil, err
	}
	for _, mapping := range mappings {
		for _, there := range mapping.of(volume) {
			if found, err := c.open(in, there, secrets); !errors.Is(err, errNoImage) {
				return found, err
			}
		}
	}
	return found, errNoImage
}

// of lists what a volume may be called here.
func (m mapping) of(volume handle) []handle {
	var all []handle
	for one, other := range m.Clusters {
		for from, to := range map[string]string{one: other, other: one} {
			if from != volume.clusterID {
				continue
			}
			for _, pools := range m.Pools {
				for one, other := range pools {
					for from, pool := range map[string]string{one: other, other: one} {
						if id, err := strconv.ParseInt(pool, 10, 64); err == nil && from == strconv.FormatInt(volume.pool, 10) {
							all = append(all, handle{clusterID: to, pool: id, uuid: volume.uuid})
						}
					}
				}
			}
		}
	}
	return all
}

func (c clusters) open(in journal, volume handle, secrets map[string]string) (*image, error) {
	ceph, err := c.connect(volume.clusterID, secrets)
	if err != nil {
		return nil, err
	}
	pools, err := ceph.pools()
	if err != nil {
		return nil, err
	}
	for name, id := range pools {
		if id != volume.pool {
			continue
		}
		entry, err := in.read(ceph, name, volume.uuid)
		if err != nil {
			return nil, err
		}
		found, err := entry.open()
		found.handle = volume
		return found, err
	}
	return nil, errNoImage
}

func (c clusters) connect(clusterID string, secrets map[string]string) (ceph, error) {
	monitors, err := c.monitors(clusterID)
	if err != nil {
		return ceph{}, fmt.Errorf("failed to fetch monitor list using clusterID (%s): %w", clusterID, err)
	}
	if secrets["userID"] == "" || secrets["userKey"] == "" {
		return ceph{}, errors.New("missing ID field 'userID' or 'userKey' in secrets")
	}
	return ceph{monitors: monitors, user: secrets["userID"], key: secrets["userKey"]}, nil
}
