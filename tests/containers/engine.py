"""Runs an image's files and entry point in Linux namespaces, in place of a container engine.

A container has a read-only root, its own host name, processes and address, and a DNS name only while it runs. The
caller must be root, in mount and network namespaces of its own.
"""

import dataclasses
import functools
import itertools
import json
import os
import pathlib
import platform
import shlex
import shutil
import signal
import subprocess
import sys
import tarfile
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "shared"))
import waiting

BRIDGE_ADDRESS = "10.74.0.1"
LIMIT_S = 300
MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}


def run(*command: object, **options: Any) -> str:
    return subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True, **options).stdout


wait_for = functools.partial(waiting.wait_for, limit_s=LIMIT_S, poll_s=0.1)


class Image:
    """Unpacks an archive in the format of `docker save`."""

    def __init__(self, archive: pathlib.Path, root: pathlib.Path) -> None:
        self.root, self.emulator = root, []
        root.mkdir()
        with tarfile.open(archive) as tar:
            (manifest,) = json.load(tar.extractfile("manifest.json"))
            description = json.load(tar.extractfile(manifest["Config"]))
            for layer in manifest["Layers"]:
                content = tar.extractfile(layer).read()
                subprocess.run(["tar", "-x", "--numeric-owner", "-C", root], input=content, check=True)
        self.config, self.architecture = description["config"], description["architecture"]
        for name in ["proc", "dev"]:
            (root / name).mkdir(exist_ok=True)
        for name in ["etc/resolv.conf", "etc/hosts"]:
            (root / name).touch()
        if MACHINES[self.architecture] != platform.machine():
            shutil.copy(f"/usr/bin/qemu-{MACHINES[self.architecture]}-static", root / "qemu")
            self.emulator = ["/qemu"]

    def command(self, words: list[str]) -> list[str]:
        """qemu does not search PATH."""
        return [*self.emulator, f"/usr/bin/{words[0]}", *words[1:]] if self.emulator else words


class Network:
    """A bridge with a name server that forwards nothing. No address is used twice."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.hosts, self.names, self.numbers = folder / "hosts", {}, itertools.count(2)
        self.hosts.touch()
        os.makedirs("/run/netns", exist_ok=True)
        run("mount", "-t", "tmpfs", "none", "/run/netns")
        commands = f"link set lo up\nlink add br0 up type bridge\naddress add {BRIDGE_ADDRESS}/24 dev br0\n"
        run("ip", "-batch", "-", input=commands)
        options = "--conf-file=/dev/null --keep-in-foreground --pid-file= --user=root --no-resolv --no-hosts --address=/#/"
        self.server = subprocess.Popen(["dnsmasq", *options.split(), f"--addn-hosts={self.hosts}"])
        wait_for("the name server", lambda: ":53 " in run("ss", "-Hlun"))

    def publish(self) -> None:
        self.hosts.write_text("".join(f"{address} {' '.join(names)}\n" for address, names in self.names.items()))
        self.server.send_signal(signal.SIGHUP)

    def attach(self, names: list[str]) -> str:
        """Returns the address, which is also the name of its namespace."""
        number = next(self.numbers)
        address = f"10.74.0.{number}"
        run("ip", "netns", "add", address)
        run("ip", *f"link add veth{number} up master br0 type veth peer name eth0 netns {address}".split())
        commands = f"link set lo up\naddress add {address}/24 dev eth0\nlink set eth0 up\n"
        run("ip", "-n", address, "-batch", "-", input=commands)
        self.names[address] = names
        self.publish()
        return address

    def detach(self, address: str) -> None:
        run("ip", "netns", "delete", address)
        del self.names[address]
        self.publish()


@dataclasses.dataclass
class Spec:
    hostname: str
    dns_names: list[str]
    env: dict[str, str]
    volume_path: str
    user: str  # UID:GID
    fs_group: int
    command: list[str] = dataclasses.field(default_factory=list)  # the default is the image's
    files: dict[str, bytes] = dataclasses.field(default_factory=dict)  # by path
    resolver: str = ""
    probes: dict[str, str] = dataclasses.field(default_factory=dict)  # "PORT/PATH" by kind


class Container:
    def __init__(self, image: Image, network: Network, spec: Spec, folder: pathlib.Path) -> None:
        self.image, self.network, self.spec, self.folder = image, network, spec, folder
        self.volume, self.log = folder / "volume", folder / "log"
        self.env = dict(pair.split("=", 1) for pair in image.config["Env"]) | spec.env
        self.process: subprocess.Popen[bytes] | None = None
        self.address, self.pid = "", 0
        folder.mkdir(parents=True, exist_ok=True)
        if image.emulator:  # qemu 7.2 refuses a map that is larger than the machine's memory
            self.env["SHOAL_CAPACITY"] = "2GiB"

    def prepare_volume(self) -> None:
        """A kubelet mounts a file system's root, and applies fsGroup."""
        (self.volume / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
        run("chgrp", "-R", self.spec.fs_group, self.volume)
        run("chmod", "-R", "ug+rwX", self.volume)
        run("find", self.volume, "-type", "d", "-exec", "chmod", "g+s", "{}", "+")

    def write_files(self) -> None:
        for path, content in self.spec.files.items():
            target = self.folder / f"files{path}"
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(content)
            os.chown(target, 0, self.spec.fs_group)
            target.chmod(0o440)

    def prepare_mounts(self) -> dict[str, pathlib.Path]:
        self.write_files()
        self.prepare_volume()
        mounts = {path: self.folder / f"files{path}" for path in map(os.path.dirname, self.spec.files)}
        mounts[self.spec.volume_path] = self.volume
        for path in mounts:
            (self.image.root / path[1:]).mkdir(exist_ok=True)
        (self.folder / "resolv.conf").write_text(f"nameserver {BRIDGE_ADDRESS}\n{self.spec.resolver}\n")
        (self.folder / "hosts").write_text(f"127.0.0.1 localhost\n{self.address} {self.spec.dns_names[0]}\n")
        return mounts | {f"/etc/{name}": self.folder / name for name in ["resolv.conf", "hosts"]}

    def as_user(self, words: list[str]) -> list[str]:
        chroot = [shutil.which("chroot"), f"--userspec={self.spec.user}", f"--groups={self.spec.fs_group}"]
        env = [f"{name}={value}" for name, value in self.env.items()]
        return ["env", "-i", *env, *chroot, str(self.image.root), *self.image.command(words)]

    def start(self) -> None:
        self.address = self.network.attach(self.spec.dns_names)
        root = self.image.root
        command = self.spec.command or self.image.config["Entrypoint"] + self.image.config["Cmd"]
        steps = [
            f"hostname {self.spec.hostname}",
            f"mount --bind -o ro {root} {root}",
            f"mount -t proc proc {root}/proc",
            f"mount -t tmpfs none {root}/dev",
            f"cp -a /dev/null /dev/random /dev/urandom {root}/dev",
            *(f"mount --bind {source} {root}{path}" for path, source in self.prepare_mounts().items()),
            "exec " + shlex.join(self.as_user(command)),
        ]
        unshare = f"nsenter --net=/run/netns/{self.address} unshare --mount --uts --pid --fork sh -ec".split()
        with self.log.open("a") as log:
            print(f"--- start at {self.address}", file=log, flush=True)
            self.process = subprocess.Popen([*unshare, "\n".join(steps)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        children = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        self.pid = int(wait_for("the first process", lambda: children.read_text() if self.process.poll() is None else "0"))

    def check_running(self) -> None:
        assert self.process and self.process.poll() is None, f"{self.spec.hostname} has exited"

    def stop(self, signal_number: int = signal.SIGTERM) -> None:
        self.check_running()
        os.kill(self.pid, signal_number)
        status = self.process.wait(LIMIT_S)
        assert status == 0 or signal_number == signal.SIGKILL, f"{self.spec.hostname}: exit status {status}"
        self.process = None
        self.network.detach(self.address)

    def exec(self, *words: str) -> subprocess.CompletedProcess[str]:
        self.check_running()
        nsenter = ["nsenter", f"--target={self.pid}", "--mount", "--uts", "--net", "--pid"]
        return subprocess.run([*nsenter, *self.as_user(list(words))], capture_output=True, text=True, check=False)
