"""A node of the site `a`: a guest with the kernel's RBD client, under software emulation. Start reading at `Guest`."""

import contextlib
import os
import socket
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from sites import lab, until

KERNEL = Path(os.environ["UNDERSTUDY_KERNEL"])
ADDRESS, TAP = "198.19.7.10", "guest"
KEY = lab("ceph", "a", "auth", "get-or-create-key", "client.csi-rbd-node", "mon", "profile rbd", "osd", "profile rbd").strip()


def link(*words: str) -> None:
    subprocess.run(["ip", "link", "set", TAP, *words], check=True)


def lines(script: str) -> Iterator[str]:
    """Runs a script in the guest, and yields what it prints."""
    with socket.create_connection((ADDRESS, 7000), timeout=2) as shell:
        shell.settimeout(None)
        shell.sendall(f'(\n{script}\n) </dev/null 2>&1; echo "exit $?"; exit\n'.encode())
        line = ""
        for line in shell.makefile():
            if not line.startswith("exit "):
                yield line.rstrip("\n")
        if line != "exit 0\n":
            raise RuntimeError(f"the guest's script has failed with {line!r}")


class Guest:
    def __init__(self, console: Path) -> None:
        if not Path("/proc/self/net/dev").read_text().count(f"{TAP}:"):
            subprocess.run(["ip", "tuntap", "add", TAP, "mode", "tap"], check=True)
        link("master", "guests", "up")
        words = ["qemu-system-x86_64", "-accel", "tcg", "-m", "512", "-nodefaults", "-display", "none", "-no-reboot", "-device", "virtio-rng-pci"]
        words += ["-serial", f"file:{console}", "-kernel", str(KERNEL / "vmlinuz"), "-initrd", str(KERNEL / "initrd")]
        words += ["-append", f"console=ttyS0 loglevel=5 panic=-1 mitigations=off address={ADDRESS}"]
        words += ["-netdev", f"tap,id=n,ifname={TAP},script=no,downscript=no", "-device", "virtio-net-pci,netdev=n,romfile="]
        self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL)
        until("the guest has booted", self.answers)

    def answers(self) -> bool:
        with contextlib.suppress(OSError):
            return bool(self.run("uname -r"))
        return False

    def run(self, script: str) -> str:
        return "\n".join(lines(script))

    def map(self, image: str, site: str = "a") -> str:
        """Through sysfs, as `rbd map` does. As with ceph-csi, all mappings of one cluster share one client."""
        monitor = f"{os.environ[f'IP_{site.upper()}']}:3300"
        key = KEY if site == "a" else lab("ceph", site, "auth", "get-key", "client.admin").strip()
        user = "csi-rbd-node" if site == "a" else "admin"
        self.run(f"echo '{monitor} name={user},secret={key},ms_mode=crc rbd {image} -' >/sys/bus/rbd/add_single_major")
        return "/dev/rbd" + self.run(f"grep -lx {image} /sys/bus/rbd/devices/*/name").split("/")[-2]

    def unmap(self, device: str) -> None:
        self.run(f"echo {device.removeprefix('/dev/rbd')} force >/sys/bus/rbd/remove_single_major")

    def unmap_all(self) -> None:
        """Stops every writer first, which would otherwise create a file in place of its device."""
        self.run("for lane in /run/lanes/*; do touch /run/stop-${lane##*/}; done")
        self.run("for n in $(ls /sys/bus/rbd/devices); do echo $n force >/sys/bus/rbd/remove_single_major; done")

    def cut(self) -> None:
        link("nomaster")

    def reconnect(self) -> None:
        link("master", "guests")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Writer:
    """Writes random blocks of the first `mib` of a device, past the page cache, in several processes."""

    def __init__(self, guest: Guest, device: str, mib: int, lanes: int = 4, pause: float = 0.5) -> None:
        name = time.monotonic_ns()
        self.guest, self.stop_file = guest, f"/run/stop-{name}"
        guest.run(f"mkdir -p /run/lanes; touch /run/lanes/{name}")
        self.written: list[float] = []
        self.errors: list[str] = []
        write = f"dd if=/dev/urandom of={device} bs=4k count=1 seek=$((RANDOM % {mib * 256})) oflag=direct conv=notrunc status=none"
        lane = f"RANDOM=$lane$$; until [ -e {self.stop_file} ]; do {write} && echo written; sleep {pause}; done"
        self.reader = threading.Thread(target=self.read, args=[f"for lane in $(seq {lanes}); do ({lane}) & done; wait"], daemon=True)
        self.reader.start()
        self.until_written()

    def read(self, script: str) -> None:
        with contextlib.suppress(OSError, RuntimeError):
            for line in lines(script):
                if line == "written":
                    self.written.append(time.monotonic())
                else:
                    self.errors.append(line)

    def until_written(self) -> None:
        """Until writes succeed that have begun after this call. Output that has waited for the link arrives at once."""
        for _ in range(2):
            count = len(self.written)
            until("the guest writes", lambda count=count: self.errors or len(self.written) > count, 180)  # type: ignore[misc]

    def stop(self) -> None:
        self.guest.run(f"touch {self.stop_file}")
        self.reader.join(120)
