package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
)

// mountImage formats an empty image, checks any other, grows its file system to the image's size, and mounts it.
func mountImage(file, target string, options []string) error {
	device, err := execute("losetup", "--find", "--show", file)
	if err != nil {
		return err
	}
	// A device that is detached while in use goes with its last user, so that not even a crash leaves it behind.
	held, err := os.Open(device)
	if err == nil {
		defer held.Close()
	}
	if _, detached := execute("losetup", "--detach", device); err != nil || detached != nil {
		return errors.Join(err, detached)
	}
	if !slices.Contains(options, "ro") {
		if err := formatOrCheck(device); err != nil {
			return err
		}
		if err := growUnmounted(device, held); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(target, 0o750); err != nil {
		return err
	}
	_, err = execute("mount", "-t", "ext4", "-o", strings.Join(append(options, "defaults"), ","), device, target)
	return err
}

func formatOrCheck(device string) error {
	const nothingFound, errorsLeft = 2, 4
	_, err := execute("blkid", "--probe", device)
	if exitCode(err) == nothingFound {
		_, err = execute("mkfs.ext4", "-m0", "-Enodiscard,assume_storage_prezeroed=1", device)
		return err
	} else if err != nil {
		return err
	}
	// After any other result Kubernetes' mounter tries the mount.
	if _, err := execute("fsck", "-a", device); exitCode(err) == errorsLeft {
		return fmt.Errorf("'fsck' found errors on device %s but could not correct them: %w", device, err)
	}
	return nil
}

// growUnmounted does before the mount what ceph-csi does after it: a mounted ext4 grows only with CAP_SYS_RESOURCE, which containers lack.
func growUnmounted(device string, opened *os.File) error {
	var super struct {
		_, Blocks    uint32
		_            [16]byte
		LogBlockSize uint32
	}
	const superblock, corrected = 1024, 1
	size, err := opened.Seek(0, io.SeekEnd)
	if err == nil {
		err = binary.Read(io.NewSectionReader(opened, superblock, superblock), binary.LittleEndian, &super)
	}
	if kind, _ := execute("blkid", "--probe", "--match-tag", "TYPE", "--output", "value", device); err != nil || kind != "ext4" ||
		int64(super.Blocks)<<(10+super.LogBlockSize) >= size {
		return err
	}
	if _, err := execute("e2fsck", "-fp", device); err != nil && exitCode(err) != corrected {
		return err
	}
	_, err = execute("resize2fs", device)
	return err
}

func growMounted(device string) error {
	// The kernel learns the new size of the file when somebody asks for it.
	file, err := execute("losetup", "--noheadings", "--output", "BACK-FILE", device)
	if err != nil {
		return err
	}
	for _, command := range [][]string{{"stat", "--cached=never", file}, {"losetup", "--set-capacity", device}, {"resize2fs", device}} {
		if _, err := execute(command[0], command[1:]...); err != nil {
			return err
		}
	}
	return nil
}

// mountedAt is the source of the mount at path, or empty. It does not touch the mount, which may hang.
func mountedAt(path string) string {
	mounts, _ := os.ReadFile("/proc/self/mounts")
	for _, line := range strings.Split(string(mounts), "\n") {
		if fields := strings.Fields(line); len(fields) > 1 && fields[1] == path {
			return fields[0]
		}
	}
	return ""
}

// unmount also removes the mount point. Neither needs to exist.
func unmount(path string) error {
	if mountedAt(path) != "" {
		if err := syscall.Unmount(path, 0); err != nil {
			return fmt.Errorf("failed to unmount %s: %w", path, err)
		}
	}
	if err := os.Remove(path); !os.IsNotExist(err) {
		return err
	}
	return nil
}

func execute(program string, args ...string) (string, error) {
	output, err := exec.Command(program, args...).CombinedOutput()
	said := strings.TrimSpace(string(output))
	if err != nil {
		return "", fmt.Errorf("%s failed: %w: %s", program, err, said)
	}
	return said, nil
}

func exitCode(err error) int {
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return exit.ExitCode()
	}
	return 0
}
