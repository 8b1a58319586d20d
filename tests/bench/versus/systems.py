"""Starts and drives Shoal and its peers. One system runs at a time, in a private network, so all use fixed ports."""

import contextlib
import dataclasses
import functools
import json
import os
import secrets
import signal
import ssl
import subprocess
import sys
import urllib.request
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[2] / "shared"))
from hardware import HardDisk, Host, Link, connect_hosts
from nodes import Daemon, Swarm
from waiting import Failure, wait_for

S3_PORT = 19001
S3_URL = f"http://127.0.0.1:{S3_PORT}"
NODE_PORT, LINK_PORT = 7440, 7441
ALIAS = "192.0.2.1"  # of the loopback interface; in a container, MinIO refuses peers at 127.0.0.1
START_LIMIT_S = 120
SCATTER_S, BULK_S = 12, 3600
NODES = (1, 2, 3)


@dataclasses.dataclass(frozen=True)
class DataSet:
    """Objects of one size, whose names are random like digests."""

    count: int
    size: int


@dataclasses.dataclass(frozen=True)
class Setup:
    """Cases with equal setups run on the same servers."""

    name: str
    nodes: int = 3
    arcs: int = 0  # 0: the default
    trip_ms: int = 0  # of the link through which a login reaches the only node
    tls: bool = False
    can_hang_disk: bool = False
    has_hard_disks: bool = False  # one for each node
    disk_mb_s: int = 0  # 0: the model's default
    has_ssd: bool = False  # Only the chunks are on the hard disk.
    file_limit_mib: int = 0  # of a node, so that it has many files of chunks; 0: none
    data_set: DataSet | None = None  # on the only node's disk; the case then starts the servers itself
    links: tuple[Link, ...] = ()  # of the hosts; the clients run on the first, and the nodes on the last ones

    @property
    def has_remote_client(self) -> bool:
        return len(self.links) > self.nodes


await_start = functools.partial(wait_for, limit_s=START_LIMIT_S, poll_s=0.1, tolerate=(Failure, OSError))


class System:
    restarts_warm = False  # Its files are in the page cache at a restart.

    def __init__(self, program: Path, build: Path, folder: Path, setup: Setup) -> None:
        self.program, self.build, self.folder, self.setup = program, build, folder, setup
        self.data = folder / "data"
        self.data.mkdir()
        self.mount_point = folder / "mount"
        self.mount_point.mkdir()
        self.servers: list[subprocess.Popen[bytes]] = []
        self.hardware = contextlib.ExitStack()
        self.hosts = {n: Host(ALIAS) for n in range(1, setup.nodes + 1)}
        self.disks: list[HardDisk] = []
        self.env = {"PATH": os.environ["PATH"], "HOME": str(folder), "AWS_EC2_METADATA_DISABLED": "true"}
        self.use_key("GK" + secrets.token_hex(12), secrets.token_hex(32))  # the format that Garage requires
        self.certificate, self.private_key = folder / "public.crt", folder / "private.key"
        if setup.tls:
            self.env.update(BENCH_S3_TLS="1", SSL_CERT_FILE=str(self.certificate))
            request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench"
            request += f" -addext subjectAltName=IP:127.0.0.1,IP:{ALIAS}"
            self.run(*request.split(), "-out", self.certificate, "-keyout", self.private_key)

    @property
    def pids(self) -> list[int]:
        return [server.pid for server in self.servers]

    @property
    def running_pids(self) -> list[int]:
        return [server.pid for server in self.servers if server.poll() is None]

    def start_hardware(self, image: Path | None = None) -> None:
        if self.setup.links:
            hosts = connect_hosts(self.hardware, self.build, self.setup.links)
            self.hosts = dict(enumerate(hosts[-self.setup.nodes :], 1))
        if self.setup.has_hard_disks:
            for n in self.hosts:
                top = self.data / str(n) / "chunks" if self.setup.has_ssd else self.data / str(n)
                model = self.folder / f"disk-{n}"
                self.disks.append(HardDisk(self.hardware, self.build, model, top, self.setup.disk_mb_s, image))

    def use_key(self, access_key: str, secret_key: str) -> None:
        self.access_key, self.secret_key = access_key, secret_key
        self.env.update(AWS_ACCESS_KEY_ID=access_key, AWS_SECRET_ACCESS_KEY=secret_key)

    def run(self, *command: object, stdin: str = "", stdout: int = subprocess.PIPE) -> str:
        words = list(map(str, command))
        result = subprocess.run(words, env=self.env, input=stdin, stdout=stdout, stderr=subprocess.PIPE, text=True)
        if result.returncode != 0:
            raise Failure(f"{' '.join(words)}: exit code {result.returncode}: {result.stderr.strip()[-1000:]}")
        return result.stdout

    def spawn(self, *arguments: object, **env: str) -> Path:
        """Starts a server, and returns its log."""
        return self.spawn_program(self.program, *arguments, **env)

    def spawn_program(self, *command: object, **env: str) -> Path:
        log = self.folder / f"{len(self.servers) + 1}.log"
        words = list(map(str, command))
        with log.open("w") as out:
            server = subprocess.Popen(
                words, env=self.env | env, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=out, stderr=out
            )
        self.servers.append(server)
        return log

    def halt(self, how: signal.Signals) -> None:
        """Ends the servers, but keeps their disks."""
        while self.servers:
            self.servers[-1].send_signal(how)
            self.servers[-1].wait(START_LIMIT_S)
            self.servers.pop()

    def stop(self) -> None:
        for server in self.servers:
            server.kill()
            server.wait()
        subprocess.run(["umount", "--lazy", self.mount_point], stderr=subprocess.DEVNULL)
        self.hardware.close()

    def spawn_mount(self, *arguments: object) -> Path:
        self.spawn(*arguments)
        await_start("the mount", self.mount_point.is_mount)
        return self.mount_point

    def s3(self, *arguments: object) -> Any:
        return json.loads(self.run(self.build / "bench_s3", S3_PORT, *arguments))

    def create_bucket(self, name: str) -> None:
        await_start("a bucket", lambda: self.s3("create", name))
        await_start("a first put", lambda: self.s3("put", name, 1, 1, 1, 4096))  # some systems allocate space now

    def put_file(self, file: Path) -> None:
        """Stores a large file with the system's usual client. Here and below, the bucket has the name of the path."""
        self.s3("upload", file.name, 4, file)

    def get_file(self, file: Path) -> None:
        self.s3("download", file.name, 1, file)

    def rclone(self, *arguments: object) -> None:
        options = "--s3-provider=Other", "--s3-env-auth", "--s3-no-check-bucket", f"--s3-endpoint={S3_URL}"
        self.run("rclone", "--config=", *options, *arguments)

    def aws(self, *arguments: object) -> None:
        self.run("aws", "--region=us-east-1", f"--endpoint-url={S3_URL}", *arguments, "--quiet")

    def put_tree(self, folder: Path) -> None:
        self.rclone("copy", folder, f":s3:{folder.name}")

    def get_tree(self, name: str, folder: Path) -> None:
        self.rclone("copy", f":s3:{name}", folder)

    def put_small(self, bucket: str) -> None:
        self.s3("put", bucket, 1, 1, 1, 4096)

    def scatter(self, count: int, size: int, in_bulk: bool = False) -> Any:
        """Puts new objects with random names. Returns `requests`, `failed`, `per_second` and `p99_ms`."""
        clients, limit_s = (256, BULK_S) if in_bulk else (64, SCATTER_S)
        return self.s3("scatter", "scattered", clients, limit_s, count, size)

    def start(self) -> None:
        raise NotImplementedError

    def resume(self) -> None:
        """Starts the only node on its existing data, and returns when it serves."""
        raise NotImplementedError

    def add_replica(self) -> None:
        """Starts a second node on an ordinary disk, and returns when it has received its first data."""
        raise NotImplementedError

    def bench(self, workload: str, **options: int) -> Any:
        """Runs a workload of 'shoal bench' through the system's own protocol."""
        raise NotImplementedError

    def mount(self) -> Path:
        """Mounts an empty file system, with the default caches."""
        raise NotImplementedError

    def put_into_mount(self, folder: Path) -> Path:
        """Stores a tree in that file system with the system's own client, and returns its path in the mount."""
        raise NotImplementedError

    def start_link(self, port: int, target_port: int) -> Path:
        """Starts a proxy with the setup's round trip, and the rate in the file `rate`. Returns its log."""
        link, rate = Path(__file__).with_name("slow_link.py"), self.folder / "rate"
        log = self.spawn_program(sys.executable, "-B", link, port, target_port, self.setup.trip_ms, rate)
        await_start("the link", lambda: "ready" in log.read_text())
        return log

    def mount_remotely(self) -> None:
        """Replaces the mount by one behind such a link, with empty caches."""
        raise NotImplementedError

    def etcd_address(self, n: int, port_prefix: int = 2379) -> str:
        return f"{self.hosts[n].address if self.setup.links else '127.0.0.1'}:{port_prefix}{n}"

    def serve_etcd(self) -> list[str]:
        """Returns the address at which each server offers etcd's API."""
        raise NotImplementedError

    def leader(self) -> int:
        """Returns the server, from 1, that leads the keys of that API."""
        raise NotImplementedError


class MeasuredSwarm(Swarm):
    limit_s = START_LIMIT_S

    def __init__(self, system: "Shoal") -> None:
        super().__init__(system.program, system.data, system.setup.nodes, system.env)
        self.system = system
        self.file_limit_mib = system.setup.file_limit_mib

    def data(self, n: int) -> Path:
        return self.folder / str(n)

    def launch(self, n: int, *options: str) -> Daemon:
        system, env = self.system, {}
        if system.setup.can_hang_disk:
            env = {"LD_PRELOAD": str(system.build / "libhang_disk.so"), "HANG_DISK": str(system.folder / "hang")}
        address = ["--listen", "127.0.0.1:0"]
        if system.setup.trip_ms:
            address = ["--listen", f"127.0.0.1:{NODE_PORT}", "--advertise", f"127.0.0.1:{LINK_PORT}"]
        if system.setup.links:
            address = ["--listen", f"{system.hosts[n].address}:{NODE_PORT}"]
        limits = ("prlimit", f"--fsize={self.file_limit_mib << 20}") if self.file_limit_mib else ()
        return system.serve("node", "-d", self.data(n), *address, *options, node=n, env=env, prefix=limits)

    def is_balanced(self) -> bool:
        if not self.is_healthy():
            return False
        leaders = [member["leaders"] for member in self.status()["members"]]
        setup = self.system.setup
        has_far_node = len(set(setup.links[-setup.nodes :])) > 1
        return setup.arcs == 1 or has_far_node or min(leaders) > max(leaders) / 2


class Shoal(System):
    bucket_settings: tuple[str, ...] = ()
    link_log: Path | None = None
    has_key = False

    def command(self, *arguments: object, stdout: int = subprocess.PIPE) -> str:
        return self.run(self.program, "-d", self.data / "1", *arguments, stdout=stdout)

    def client(self, *arguments: object, stdout: int = subprocess.PIPE) -> str:
        """Runs a command from the clients' host."""
        if self.setup.has_remote_client:
            return self.run(self.program, "-s", "bench", *arguments, stdout=stdout)
        return self.command(*arguments, stdout=stdout)

    def put_file(self, file: Path) -> None:
        self.client("put", file, f"{file.name}/large")

    def get_file(self, file: Path) -> None:
        self.client("get", f"{file.name}/large", "-", stdout=subprocess.DEVNULL)

    def put_tree(self, folder: Path) -> None:
        self.client("put", "-r", folder, f"{folder.name}/")

    def get_tree(self, name: str, folder: Path) -> None:
        self.client("get", "-r", f"{name}/", folder)

    def put_small(self, bucket: str) -> None:
        file = self.folder / "small"
        file.write_bytes(os.urandom(4096))
        self.client("put", file, f"{bucket}/small")

    def serve(
        self, *arguments: object, node: int = 1, env: dict[str, str] | None = None, prefix: tuple[str, ...] = ()
    ) -> Daemon:
        command = *self.hosts[node].enter, *prefix, self.program, *arguments
        daemon = Daemon(self.folder / str(len(self.servers) + 1), *command, env=self.env | (env or {}))
        self.servers.append(daemon.process)
        return daemon.await_ready()

    def start(self) -> None:
        self.swarm = swarm = MeasuredSwarm(self)
        swarm.found(*(["--arcs", str(self.setup.arcs)] if self.setup.arcs else []))
        await_start("a balanced swarm", swarm.is_balanced)
        if self.setup.has_remote_client:
            self.run(self.program, "login", "--as", "bench", stdin=self.command("invite", "--client"))
        self.serve_s3()

    def resume(self) -> None:
        self.swarm = MeasuredSwarm(self)
        self.swarm.start(1)
        self.serve_s3()

    def add_replica(self) -> None:
        def has_snapshot() -> bool:
            return "\nshoal_snapshots_installed_total 0\n" not in self.swarm.shoal("metrics", node=2)

        self.hosts[2] = Host(ALIAS)
        self.swarm.start(2, "--join", await_start("a ticket", lambda: self.command("invite")).strip())
        await_start("a first snapshot", has_snapshot, poll_s=0.02)

    def serve_s3(self) -> None:
        if not self.has_key:
            name = f"bench-{secrets.token_hex(4)}"  # A data set has a key already, but its secret is not kept.
            key = json.loads(self.command("key", "new", name, "--json"))
            self.command("key", "allow", name, "*")
            self.use_key(key["access_key"], key["secret_key"])
            self.has_key = True
        tls = ["--cert", self.certificate, "--key", self.private_key] if self.setup.tls else []
        self.serve("s3", "-d", self.data / "1", "--listen", f"127.0.0.1:{S3_PORT}", *tls)

    def mount(self) -> Path:
        self.command("bucket", "create", "files", "layout=fs", "versions=0")
        return self.spawn_mount("mount", "-f", "-d", self.data / "1", "files", self.mount_point)

    def put_into_mount(self, folder: Path) -> Path:
        self.command("put", "-r", f"{folder}/", f"files/{folder.name}/")
        return self.mount_point / folder.name

    def mount_remotely(self, kbit_s: int = 0, options: tuple[str, ...] = ()) -> None:
        """Replaces the mount by that of a login, with empty caches. 0 is an unlimited rate."""
        self.run("umount", self.mount_point)
        self.servers.pop().wait()
        (self.folder / "rate").write_text(str(kbit_s))
        if not self.link_log:
            self.link_log = self.start_link(LINK_PORT, NODE_PORT)
            ticket = self.command("invite", "--client", "--prefix", "files/")
            self.run(self.program, "login", "--as", "bench", stdin=ticket)
        self.spawn_mount("mount", "-f", "-s", "bench", *options, "files", self.mount_point)

    def link_received_bytes(self) -> int:
        assert self.link_log
        return sum(int(word) for word in self.link_log.read_text().split() if word.isdigit())

    def serve_etcd(self) -> list[str]:
        endpoints = [self.etcd_address(n) for n in NODES]
        for n, endpoint in zip(NODES, endpoints, strict=True):
            self.serve("etcd", "-d", self.data / str(n), "--space", "bench", "--listen", endpoint, "--insecure", node=n)
        return endpoints

    def leader(self) -> int:
        """With only one arc, the leader of any file is that of the space."""
        assert self.setup.arcs == 1
        self.command("put", "-", "probe")
        return int(json.loads(self.command("stat", "--json", "probe"))["leader"])

    @property
    def node_pids(self) -> list[int]:
        return self.pids[: self.setup.nodes]

    def create_bucket(self, name: str) -> None:
        self.command("bucket", "create", name, *self.bucket_settings)

    def bench(self, workload: str, **options: int) -> Any:
        flags = [f"--{name}={value}" for name, value in options.items()]
        nodes = [f"--node={self.data}/{n}" for n in NODES[1:]]
        return json.loads(self.command("bench", workload, "--json", "--timeout=60s", *nodes, *flags))


class WarmShoal(Shoal):
    restarts_warm = True


class CodedShoal(Shoal):
    bucket_settings = ("class=coded", "after=0")


class CompressedShoal(Shoal):
    bucket_settings = ("compress=zstd",)


class EncryptedShoal(Shoal):
    bucket_settings = ("--encrypt",)


class Minio(System):
    """With three servers, two data shards and one of parity."""

    def start(self) -> None:
        self.env.update(MINIO_ROOT_USER=self.access_key, MINIO_ROOT_PASSWORD=self.secret_key, MINIO_CI_CD="1")
        self.env.update(MINIO_UPDATE="off", MINIO_CALLHOME_ENABLE="off", MINIO_BROWSER="off")
        scheme = "https" if self.setup.tls else "http"
        hosts = {n: f"{scheme}://{host.address}:{S3_PORT + n - 1}" for n, host in self.hosts.items()}
        drives = [f"{host if len(hosts) > 1 else ''}{self.data}/{n}" for n, host in hosts.items()]
        for n in hosts:
            options = "--quiet", "--certs-dir", self.folder, "--address", f":{S3_PORT + n - 1}"
            self.spawn_program(*self.hosts[n].enter, self.program, "server", *options, *drives)
        if len(hosts) == 1:
            return

        # A put that began before all servers were connected would write only two shards.
        context = ssl.create_default_context(cafile=self.certificate if self.setup.tls else None)
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        )
        for host in hosts.values():
            url = f"{host}/minio/health/cluster?maintenance=true"
            await_start("all drives", functools.partial(self.probe, opener, url))

    def create_bucket(self, name: str) -> None:
        """bench_s3 needs a server on its own host."""
        words = *self.hosts[1].enter, self.build / "bench_s3", S3_PORT
        await_start("a bucket", lambda: self.run(*words, "create", name))
        await_start("a first put", lambda: self.run(*words, "put", name, 1, 1, 1, 4096))

    def resume(self) -> None:
        self.start()
        await_start("a first put", lambda: self.put_small("scattered") is None, poll_s=0.02)

    def probe(self, opener: urllib.request.OpenerDirector, url: str) -> object:
        """A server exits if it reads pool.bin while another one creates that file, and must be started again."""
        for server in list(self.servers):
            if server.poll() is not None:
                assert isinstance(server.args, list)
                self.spawn_program(*server.args)
                self.servers.remove(server)
        return opener.open(url, timeout=10)


class TlsMinio(Minio):
    """It encrypts between its servers, as Shoal does. One port serves both, so its clients must use TLS too."""

    def __init__(self, program: Path, build: Path, folder: Path, setup: Setup) -> None:
        super().__init__(program, build, folder, dataclasses.replace(setup, tls=True))


class Rsync(System):
    """One copy, through rsync's daemon, without encryption. It syncs a large file, but not the files of a tree."""

    def start(self) -> None:
        host, top, config = self.hosts[1], self.data / "1", self.folder / "rsyncd.conf"
        top.mkdir(exist_ok=True)
        config.write_text(f"reverse lookup = no\n[data]\npath = {top}\nread only = no\nuid = 0\ngid = 0\n")
        options = "--daemon", "--no-detach", f"--config={config}", f"--log-file={self.folder}/rsync.log"
        self.spawn_program(*host.enter, self.program, *options)
        self.url = f"rsync://{host.address}/data/"
        await_start("rsync", lambda: self.run(self.program, self.url))

    def create_bucket(self, name: str) -> None:
        """A file or a tree needs none."""

    def put_file(self, file: Path) -> None:
        self.run(self.program, "--fsync", file, self.url)

    def get_file(self, file: Path) -> None:
        self.run(self.program, self.url + file.name, file.with_suffix(".copy"))

    def put_tree(self, folder: Path) -> None:
        self.run(self.program, "-r", folder, self.url)

    def get_tree(self, name: str, folder: Path) -> None:
        self.run(self.program, "-r", f"{self.url}{name}/", folder)


class Garage(System):
    def admin(self, n: int, command: str) -> str:
        return self.run(self.program, "-c", self.folder / f"{n}.toml", *command.split())

    def start(self) -> None:
        self.env["RUST_LOG"] = "error"
        for n in NODES:
            (self.folder / f"{n}.toml").write_text(f"""
                metadata_dir = "{self.data}/{n}/meta"
                data_dir = "{self.data}/{n}/data"
                db_engine = "lmdb"
                replication_factor = 3
                metadata_fsync = true
                data_fsync = true
                compression_level = "none"
                rpc_bind_addr = "127.0.0.1:1911{n}"
                rpc_public_addr = "127.0.0.1:1911{n}"
                rpc_secret = "{self.secret_key}"
                [s3_api]
                s3_region = "us-east-1"
                api_bind_addr = "127.0.0.1:{S3_PORT + n - 1}"
                """)
            self.spawn("-c", self.folder / f"{n}.toml", "server")

        def configure(command: str, n: int = 1) -> None:
            await_start("Garage", lambda: self.admin(n, command) is not None)

        for n in NODES:
            configure("status", n)
            node = self.admin(n, "node id -q")
            if n > 1:
                configure(f"node connect {node}")
            configure(f"layout assign -z zone{n} -c 100G {node.split('@')[0]}")
        configure("layout apply --version 1")
        configure(f"key import --yes -n bench {self.access_key} {self.secret_key}")
        configure("key allow --create-bucket bench")


class Seaweed(System):
    """Three copies of data. The filer is one process. Release 4.18 ignores the fsync option."""

    def start(self) -> None:
        def serve(options: str, folder_option: str) -> None:
            folder = self.data / str(len(self.servers))
            folder.mkdir()
            self.spawn(*options.split(), "-ip=127.0.0.1", f"-{folder_option}={folder}")

        master = "-master=127.0.0.1:19300"
        serve("master -port=19300 -peers=none -defaultReplication=002 -volumeSizeLimitMB=1024 -telemetry=false", "mdir")
        for n in NODES:
            serve(f"volume -port=1931{n} -max=100 {master}", "dir")
        serve(f"filer -port=19320 {master}", "defaultStoreDir")
        syncs = "fs.configure -locationPrefix=/buckets/ -fsync -apply\n"
        shell = ["timeout", 20, self.program, "shell", master]
        await_start("the filer", lambda: '"fsync":true' in self.run(*shell, stdin=syncs).replace(" ", ""))

        key = {"accessKey": self.access_key, "secretKey": self.secret_key}
        user = {"name": "bench", "actions": ["Admin", "Read", "Write", "List"], "credentials": [key]}
        (self.folder / "s3.json").write_text(json.dumps({"identities": [user]}))
        options = f"-ip.bind=127.0.0.1 -port={S3_PORT} -port.iceberg=0 -filer=127.0.0.1:19320 -config=s3.json"
        self.spawn("s3", *options.split())

        # A new master waits several seconds for more volume servers. Until then, concurrent puts fail.
        self.create_bucket("ready")
        await_start("concurrent puts", lambda: self.s3("put", "ready", 64, 1, 640, 4096))

    def mount(self) -> Path:
        filer = "-filer=127.0.0.1:19320"
        return self.spawn_mount("mount", filer, f"-dir={self.mount_point}", f"-cacheDir={self.folder}")

    def put_into_mount(self, folder: Path) -> Path:
        self.run(self.program, "filer.copy", folder, "http://127.0.0.1:19320/")
        return self.mount_point / folder.name

    def mount_remotely(self) -> None:
        """The filer passes the content on, so that it crosses the link too."""
        self.run("umount", self.mount_point)
        self.servers.pop().wait()
        rate = self.folder / "rate"
        if not rate.exists():
            rate.write_text("0")
            for port in 19320, 29320:  # HTTP and gRPC
                self.start_link(port + 1, port)
        cache = self.folder / f"cache-{secrets.token_hex(4)}"
        cache.mkdir()
        options = "-filer=127.0.0.1:19321", "-volumeServerAccess=filerProxy", f"-cacheDir={cache}"
        self.spawn_mount("mount", *options, f"-dir={self.mount_point}")


class Etcd(System):
    # Few connections make large batches, and the leader saves a hop. The first run tries each way, and keeps the best.
    WAYS = ((64, False), (3, False), (4, True), (16, True))
    best_way: tuple[int, bool] | None = None

    @functools.cached_property
    def client_program(self) -> Path:
        # With modules off, Go uses only Debian's golang-etcd-server-dev.
        self.env.update(GO111MODULE="off", GOPATH="/usr/share/gocode", CGO_ENABLED="0", GOCACHE=f"{self.build}/gocache")
        self.run("/usr/bin/go", "build", "-o", self.build / "etcd_client", Path(__file__).parents[1] / "etcd_client.go")
        return self.build / "etcd_client"

    def client(self, *arguments: object) -> str:
        return self.run(self.client_program, "--endpoints", ",".join(self.serve_etcd()), *arguments)

    def post(self, n: int, path: str, **request: object) -> Any:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{self.etcd_address(n)}/v3/{path}", json.dumps(request).encode(), 10) as response:
            return json.load(response)

    def serve_etcd(self) -> list[str]:
        return [self.etcd_address(n) for n in self.hosts]

    def leader(self) -> int:
        member = int(self.run(self.build / "etcd_bench", "leader", *self.serve_etcd()))
        if member not in NODES:
            raise Failure("etcd has no leader")
        return member

    def spawn_member(self, n: int, state: str) -> None:
        cluster = ",".join(f"{n}=http://{self.etcd_address(n, 2380)}" for n in self.hosts)
        peer, client = f"http://{self.etcd_address(n, 2380)}", f"http://{self.etcd_address(n)}"
        options = f"""--name {n} --initial-cluster {cluster} --initial-cluster-state {state}
            --listen-peer-urls {peer} --initial-advertise-peer-urls {peer} --quota-backend-bytes {8 << 30}
            --listen-client-urls {client} --advertise-client-urls {client}"""
        self.spawn_program(*self.hosts[n].enter, self.program, "--data-dir", self.data / str(n), *options.split())

    def start(self) -> None:
        for n in self.hosts:
            self.spawn_member(n, "new")
        for n in self.hosts:
            await_start("a linearizable read", functools.partial(self.post, n, "kv/range", key="AA=="), poll_s=0.02)

    resume = start

    def add_replica(self) -> None:
        def has_keys() -> bool:
            return "kvs" in self.post(2, "kv/range", key="AA==", range_end="AA==", limit=1, serializable=True)

        self.hosts[2] = Host(ALIAS)
        self.post(1, "cluster/member/add", peerURLs=[f"http://{self.etcd_address(2, 2380)}"], isLearner=True)
        self.spawn_member(2, "existing")
        await_start("a first key", has_keys, poll_s=0.02)

    def create_bucket(self, name: str) -> None:
        """Keys need none."""

    def scatter(self, count: int, size: int, in_bulk: bool = False) -> Any:
        flags = f"-keys={count}", f"-size={size}", f"-duration={BULK_S}s"
        batches = ("-batch=128", "-clients=4") if in_bulk else ()
        return json.loads(self.run(self.build / "etcd_bench", *flags, *batches, "scatter", *self.serve_etcd()))

    def bench(self, workload: str, **options: int) -> Any:
        def drive(way: tuple[int, bool], **changes: int) -> Any:
            settings = options | changes | {"connections": min(way[0], options["clients"]), "leader": way[1]}
            flags = [f"--{name}={value}" for name, value in settings.items() if name != "spaces"]
            return json.loads(self.client("--what", workload, *flags))

        if not Etcd.best_way:
            Etcd.best_way = max(self.WAYS, key=lambda way: drive(way, seconds=1)["ops_per_second"])
        return drive(Etcd.best_way)


@dataclasses.dataclass(frozen=True)
class Contender:
    title: str
    kind: type[System]
    program: str  # in PATH, or else "shoal" for this build, or the option "baseline" or "older"


SYSTEMS = {
    "shoal": Contender("Shoal", Shoal, "shoal"),
    "minio": Contender("MinIO", Minio, "minio"),
    "minio-tls": Contender("MinIO, TLS", TlsMinio, "minio"),
    "coded": Contender("Shoal, coded", CodedShoal, "shoal"),
    "etcd": Contender("etcd", Etcd, "etcd"),
    "warm": Contender("Shoal, warm", WarmShoal, "shoal"),
    "zstd": Contender("Shoal, compressed", CompressedShoal, "shoal"),
    "encrypted": Contender("Shoal, encrypted", EncryptedShoal, "shoal"),
    "old": Contender("Baseline", Shoal, "baseline"),
    "old-coded": Contender("Baseline, coded", CodedShoal, "baseline"),
    "old-encrypted": Contender("Baseline, encrypted", EncryptedShoal, "baseline"),
    "older": Contender("Older baseline", Shoal, "older"),
    "rsync": Contender("rsync", Rsync, "rsync"),
    "garage": Contender("Garage", Garage, "garage"),
    "seaweedfs": Contender("SeaweedFS", Seaweed, "weed"),
}
