"""A virtual machine in a private network, which runs shell commands through QEMU's guest agent."""

import base64
import ctypes
import dataclasses
import json
import os
import pathlib
import socket
import subprocess
import sys
import time
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "shared"))
from waiting import Failure, wait_for

LIMIT_S = 600  # for an emulated processor
CLONE_NEWNET = 0x40000000
HOST_ADDRESS, GUEST_ADDRESS = "10.74.0.1", "10.74.0.2"
DATA_DISKS = ["ssd", "d1", "d2", "d3", "d4", "d5", "d6", "spare"]
FASTER_EMULATION = "mitigations=off init_on_alloc=0 norandmaps cryptomgr.notests tsc=reliable"
ENVIRONMENT = ["PATH=/usr/sbin:/usr/bin", "HOME=/root", "AWS_EC2_METADATA_DISABLED=true"]


def run(*command: object) -> str:
    """Runs a program on the host."""
    return subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True).stdout


def enter_private_network() -> None:
    """From now on, this process and its children reach only each other and the guest."""
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0, "a network namespace needs root"
    run("ip", "tuntap", "add", "tap0", "mode", "tap")
    run("ip", "address", "add", f"{HOST_ADDRESS}/24", "dev", "tap0")
    for device in ["lo", "tap0"]:
        run("ip", "link", "set", device, "up")


@dataclasses.dataclass
class Result:
    status: int
    stdout: str
    stderr: str


class Guest:
    """`system` is the output of prepare.sh, and stays unchanged. The guest sees the files of `inputs` in /input, and each
    data disk as /dev/disk/by-id/virtio-NAME. Its disks and the transcript of all commands are in `folder`."""

    def __init__(self, system: pathlib.Path, inputs: pathlib.Path, folder: pathlib.Path, use_kvm: bool) -> None:
        self.system, self.folder = system, folder
        self.accelerator = "kvm" if use_kvm and os.access("/dev/kvm", os.W_OK) else "tcg"
        self.transcript = (folder / "transcript").open("w", buffering=1)
        self.qemu: subprocess.Popen[bytes] | None = None
        run("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", system / "disk", folder / "root")
        run("mke2fs", "-q", "-t", "ext4", "-L", "input", "-d", inputs, folder / "input", "512M")
        for name in DATA_DISKS:
            run("qemu-img", "create", "-f", "qcow2", folder / name, "8G")

    # ---- power ----

    def boot(self, missing_disk: str = "", slow_clock: bool = False) -> None:
        """A slow clock counts the emulated instructions, so that no timeout in the guest depends on the host's speed."""
        ours, theirs = socket.socketpair()
        options = f"""-accel {self.accelerator} -m 3G -nodefaults -display none -no-reboot -device virtio-rng
            -nic tap,ifname=tap0,script=no,downscript=no,model=virtio-net-pci
            -kernel {self.system}/kernel -initrd {self.system}/initrd -serial file:console
            -chardev socket,id=agent,fd={theirs.fileno()} -device virtio-serial
            -device virtserialport,chardev=agent,name=org.qemu.guest_agent.0
            -drive file=input,format=raw,if=virtio,readonly=on""".split()
        if slow_clock and self.accelerator == "tcg":
            options += ["-icount", "shift=1"]
        for name in ["root", *DATA_DISKS]:
            if name != missing_disk:
                # The host never crashes here, so it may ignore flushes. A power cut still loses the guest's cache.
                options += ["-drive", f"id={name},file={name},format=qcow2,if=none,cache=unsafe"]
                options += ["-device", f"virtio-blk,drive={name},serial={name}"]
        options += ["-append", f"root=LABEL=root rw console=ttyS0 quiet panic=-1 net.ifnames=0 {FASTER_EMULATION}"]
        with ours, theirs:
            self.qemu = subprocess.Popen(
                ["qemu-system-x86_64", *options], cwd=self.folder, pass_fds=[theirs.fileno()], stderr=self.transcript
            )
            ours.settimeout(LIMIT_S)
            self.agent = ours.makefile("rw")
        self.attempt("systemctl is-system-running --wait")
        self.sh("systemctl is-active multi-user.target")

    def cut_power(self) -> None:
        if self.qemu:
            self.qemu.kill()
            self.qemu.wait()

    def shut_down(self) -> None:
        self.send("guest-shutdown")
        self.qemu.wait(LIMIT_S)

    def set_clock(self) -> None:
        self.sh(f"date --set @{time.time():.0f}")

    # ---- commands ----

    def send(self, command: str, **arguments: object) -> None:
        print(json.dumps({"execute": command, "arguments": arguments}), file=self.agent, flush=True)

    def request(self, command: str, **arguments: object) -> dict[str, Any]:
        self.send(command, **arguments)
        response = self.agent.readline()
        assert response, "QEMU has exited"
        return json.loads(response)["return"]

    def attempt(self, script: str) -> Result:
        """Runs a script as root in /input. It ends at the first command that fails."""

        def outcome() -> dict[str, Any] | None:
            state = self.request("guest-exec-status", pid=pid)
            return state if state["exited"] else None

        print("$", script, file=self.transcript)
        shell = ["-e", "-o", "pipefail", "-c", f"cd /input\n{script}"]
        pid = self.request("guest-exec", path="/bin/bash", arg=shell, env=ENVIRONMENT, **{"capture-output": True})["pid"]
        state = wait_for(script, outcome, LIMIT_S, poll_s=0.05)
        stdout, stderr = (base64.b64decode(state.get(key, "")).decode() for key in ["out-data", "err-data"])
        result = Result(state.get("exitcode", -1), stdout, stderr)
        print(f"{stdout}{stderr}[exit status {result.status}]", file=self.transcript)
        return result

    def sh(self, script: str) -> str:
        """Returns the output of a script that must succeed."""
        result = self.attempt(script)
        if result.status != 0:
            raise Failure(f"{script}: exit status {result.status}\n{result.stdout}{result.stderr}")
        return result.stdout.strip()

    def refuses(self, script: str, message: str) -> None:
        result = self.attempt(script)
        assert result.status != 0 and message in result.stdout + result.stderr, f"{script}: {result}"

    def eventually(self, script: str) -> str:
        """Repeats a script until it succeeds, and returns its output."""
        (output,) = wait_for(script, lambda: [self.sh(script)], LIMIT_S, poll_s=1.5, tolerate=Failure)
        return output
