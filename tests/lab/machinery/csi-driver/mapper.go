package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// mapper replaces `rbd map`, which needs a kernel module. Each volume gets an rbd-fuse, which watches the image as the kernel would,
// and outlives the driver as a mapping would.
type mapper struct {
	mounts string // directory of the mount points
	site   string // csi-lab.sh's directory of the site, with run/ and log/
}

func (m mapper) path(volumeID string) string { return filepath.Join(m.mounts, volumeID) }

// pidFile is in csi-lab.sh's form, so that tests can kill and freeze the process.
func (m mapper) pidFile(volumeID string) string {
	return filepath.Join(m.site, "run", "rbd-fuse-"+volumeID+".pid")
}

func (m mapper) isMapped(volumeID string) bool {
	return m.isRunning(volumeID) && mountedAt(m.path(volumeID)) != ""
}

func (m mapper) isRunning(volumeID string) bool {
	noted, _ := os.ReadFile(m.pidFile(volumeID))
	pid, began, found := strings.Cut(strings.TrimSpace(string(noted)), " ")
	return found && began != "" && startedAt(pid) == began
}

// startedAt is the kernel's start time of a process, and empty for one that has ended.
func startedAt(pid string) string {
	stat, _ := os.ReadFile("/proc/" + pid + "/stat")
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if len(fields) < 20 || fields[0] == "Z" || fields[0] == "X" {
		return ""
	}
	return fields[19]
}

func (m mapper) mapImage(volumeID string, image *image) error {
	// A killed rbd-fuse leaves its mount behind.
	if err := m.unmap(volumeID); err != nil {
		return err
	}
	path, conf := m.path(volumeID), m.path(volumeID)+".conf"
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(conf, fmt.Appendf(nil, "[global]\nadmin socket =\nmon host = %s\nkey = %s\n", image.ceph.monitors, image.ceph.key), 0o600); err != nil {
		return err
	}
	defer os.Remove(conf)
	output, err := os.OpenFile(filepath.Join(m.site, "log", "rbd-fuse.log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer output.Close()
	// With several threads, one can replace rbd-fuse's list of images while another searches it. A read then fails, which damages
	// the file system. The usual option for one thread, -s, crashes the rbd-fuse of Debian 13.
	fuse := exec.Command("rbd-fuse", "--id", image.ceph.user, "-c", conf, "-r", image.name(), path, "-f", "-o", "max_threads=1")
	// The rbd-fuse of Debian 13 crashes on this option, so there only its default pool works.
	if image.pool() != "rbd" {
		fuse.Args = append(fuse.Args, "-p", image.pool())
	}
	fuse.Stdout, fuse.Stderr, fuse.SysProcAttr = output, output, &syscall.SysProcAttr{Setsid: true}
	if err := fuse.Start(); err != nil {
		return err
	}
	pid := fmt.Sprint(fuse.Process.Pid)
	err = os.WriteFile(m.pidFile(volumeID), []byte(pid+" "+startedAt(pid)+"\n"), 0o644)
	go fuse.Wait()
	await(func() bool { return mountedAt(path) != "" || !m.isRunning(volumeID) })
	if err == nil {
		// It reads its configuration and connects at the first access.
		_, err = os.Stat(filepath.Join(path, image.name()))
	}
	if err != nil {
		_ = fuse.Process.Kill()
		return fmt.Errorf("rbd: map failed with error %w, see %s", err, output.Name())
	}
	return nil
}

func (m mapper) unmap(volumeID string) error {
	var err error
	// The loop device lets go of the image a moment after its last unmount.
	await(func() bool { err = unmount(m.path(volumeID)); return !errors.Is(err, syscall.EBUSY) })
	if err != nil {
		return err
	}
	if !await(func() bool { return !m.isRunning(volumeID) }) {
		return fmt.Errorf("rbd: unmap of %s failed: rbd-fuse does not end", volumeID)
	}
	return os.RemoveAll(m.pidFile(volumeID))
}

// await gives up after a minute, which is half of what the kubelet grants a call.
func await(done func() bool) bool {
	for end := time.Now().Add(time.Minute); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
