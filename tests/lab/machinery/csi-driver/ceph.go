package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// ceph is a cluster, as one user sees it.
type ceph struct{ monitors, user, key string }

// errno is what librbd would have returned: rbd exits with it.
type errno struct {
	number syscall.Errno
	said   string
}

const noEntry = syscall.ENOENT

func isErrno(err error, number syscall.Errno) bool {
	var failure errno
	return errors.As(err, &failure) && failure.number == number
}

// Error speaks as go-ceph does.
func (e errno) Error() string {
	text := e.number.Error()
	return fmt.Sprintf("rbd: ret=-%d, %s", int(e.number), strings.ToUpper(text[:1])+text[1:])
}

// rbd runs to its end whatever becomes of the call, as a call into librbd does: while Ceph hangs, so does it.
func (c ceph) rbd(args ...string) ([]byte, error) { return c.run("rbd", args...) }

func (c ceph) run(program string, args ...string) ([]byte, error) {
	output, said, err := c.runWithin(context.Background(), program, args...)
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() > 0 {
		return nil, errno{number: syscall.Errno(exit.ExitCode()), said: said}
	}
	return output, err
}

// runWithin kills the program when the context ends. Returns what it printed, and what it complained of.
func (c ceph) runWithin(ctx context.Context, program string, args ...string) ([]byte, string, error) {
	key, err := os.CreateTemp("", "csi-driver-key-")
	if err != nil {
		return nil, "", err
	}
	defer os.Remove(key.Name())
	if _, err := key.WriteString(c.key); err != nil {
		return nil, "", err
	}
	if err := key.Close(); err != nil {
		return nil, "", err
	}
	var output, said bytes.Buffer
	// The machine may have a Ceph of its own in /etc/ceph.
	command := exec.CommandContext(ctx, program, append(args, "--conf", "/dev/null", "--id", c.user, "-m", c.monitors, "--keyfile="+key.Name())...)
	command.Stdout, command.Stderr = &output, &said
	command.WaitDelay = time.Second
	err = command.Run()
	return output.Bytes(), strings.TrimSpace(said.String()), err
}

// pools gives the ID of each pool.
func (c ceph) pools() (map[string]int64, error) {
	output, err := c.run("rados", "df", "--format", "json")
	if err != nil {
		return nil, err
	}
	var all struct {
		Pools []struct {
			Name string `json:"name"`
			ID   int64  `json:"id"`
		} `json:"pools"`
	}
	if err := json.Unmarshal(output, &all); err != nil {
		return nil, err
	}
	ids := map[string]int64{}
	for _, pool := range all.Pools {
		ids[pool.Name] = pool.ID
	}
	return ids, nil
}
