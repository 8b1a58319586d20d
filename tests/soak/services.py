"""The long-running clients of the swarm: gateways, mounts, an agent and a mirror."""

import os
import types
from pathlib import Path

from processes import Daemon, run, retry_until

S3_PORT = 3900
ETCD_PORT = 2379
MOUNTS = "mount-local", "mount-remote"
MIRROR = Path("mirror")
BUCKETS = {
    "plain": ["plain"],
    "private": ["--encrypt", "private"],
    "coded": ["coded", "class=coded"],
    "shared": ["shared", "layout=fs", "versions=0"],  # A file system would keep every replaced file for an hour.
    "results": ["results", "compress=zstd"],
    "archive": ["archive"],
}


def start_etcd(name, shoal, port):
    return Daemon(name, *shoal.words("etcd", "--listen", f"127.0.0.1:{port}")).await_ready()


class Services:
    """Most of them use the socket of a node that gets killed and replaced."""

    def __init__(self, swarm):
        self.swarm = swarm
        self.daemons = []
        admin = swarm.first.shoal
        for words in BUCKETS.values():
            admin("bucket", "create", *words)
        self.s3_key = types.SimpleNamespace(**admin.json("key", "new", "soak"))
        admin("key", "allow", "soak", "coded")
        Path("trusted-keys").write_bytes(run(admin.program, "job", "key"))

    def start(self):
        machines, remote = self.swarm.machines, self.swarm.remote
        s3 = machines[1].shoal.words("s3", "--listen", f"127.0.0.1:{S3_PORT}")
        agent = remote.words("agent", "--user", "nobody", "--trust", "trusted-keys", "--dir", Path("agent").absolute())
        self.daemons += [Daemon("s3", *s3).await_ready(), Daemon("agent", *agent, "--drain-time", "1s").await_ready()]
        for path, shoal in zip(MOUNTS, (machines[2].shoal, remote), strict=True):
            os.makedirs(path, exist_ok=True)
            self.daemons.append(Daemon(path, *shoal.words("mount", "--foreground", "shared", path)))
            retry_until(f"{path} is mounted", lambda path=path: os.path.ismount(path))
        mirror = machines[4].shoal.words("sync", "--watch", "--delete", "--back", MIRROR, "plain/")
        self.daemons += [start_etcd("etcd", machines[3].shoal, ETCD_PORT), Daemon("mirror", *mirror)]
        # The etcd route never compacts, and the default history of 512 MiB would fill the disks within the hour.
        machines[3].shoal("space", "set", "etcd", "history-size=16MiB")

    def stop(self):
        while self.daemons:
            self.daemons.pop().stop()
