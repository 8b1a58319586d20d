"""The same five steps on a folder, through each interface. Each gets new content, and a bucket of its own."""

import filecmp
import functools
import json
import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

from systems import S3_PORT, EncryptedShoal, Failure, Minio, Shoal, System
from workload import GIB, KIB, MIB, Plan, Rows, random_tree, timed

TOP = Path(__file__).resolve().parents[3]
STEPS = "put", "get", "list", "copy", "remove"
REQUESTS_AT_ONCE = 16
WEB_PORT, FAR_S3_PORT = 19100, 19101
PEERS = {"commands": "S3", "S3": "S3", "fsspec": "fsspec"}  # the interface of MinIO that matches each


def small_files(plan: Plan) -> list[int]:
    return [4 * KIB] * plan.scaled(2000)


def photos(plan: Plan) -> list[int]:
    return [2 * MIB + n % 7 * 400_000 for n in range(plan.scaled(100))]


def large_file(plan: Plan) -> list[int]:
    return [plan.scaled(GIB // MIB) * MIB]


class Interface:
    """Directories and folders end in a slash."""

    def __init__(self, system: System, bucket: str) -> None:
        self.system, self.bucket = system, bucket
        self.prepare()

    def prepare(self) -> None:
        self.system.create_bucket(self.bucket)

    def command(self, step: str, *operands: str) -> tuple[object, ...]:
        raise NotImplementedError

    def seconds(self, step: str, *operands: str) -> float:
        return timed(functools.partial(self.system.run, *self.command(step, *operands)))


class Commands(Interface):
    def command(self, step: str, *operands: str) -> tuple[object, ...]:
        words = {"put": "put -r", "get": "get -r", "list": "ls -l", "copy": "cp -r", "remove": "rm -r"}[step]
        return self.system.program, *words.split(), *operands


class Library(Interface):
    def command(self, step: str, *operands: str) -> tuple[object, ...]:
        return self.system.build / "bench_library", step, *operands


class Python(Interface):
    library = "client"

    def seconds(self, step: str, *operands: str) -> float:
        script = Path(__file__).with_name("python_clients.py")
        return float(self.system.run(sys.executable, "-B", script, self.library, step, *operands))


class Fsspec(Python):
    library = "fsspec"


class S3fs(Python):
    library = "s3fs"


class Mc(Interface):
    def command(self, step: str, *operands: str) -> tuple[object, ...]:
        words = {"list": "ls", "remove": "rm --recursive --force"}.get(step, "cp --recursive")
        return "mc", "--quiet", *words.split(), *(name if name[0] == "/" else f"bench/{name}" for name in operands)


class Mount(Interface):
    def prepare(self) -> None:
        assert isinstance(self.system, Shoal)
        self.system.command("bucket", "create", self.bucket, "layout=fs", *self.system.bucket_settings)
        self.system.spawn_mount("mount", "-f", self.bucket, self.system.mount_point)

    def command(self, step: str, *operands: str) -> tuple[object, ...]:
        words = {"list": "ls -l", "remove": "rm -r"}.get(step, "cp -rT")
        top = self.system.mount_point
        return *words.split(), *(name if name[0] == "/" else top / name.partition("/")[2] for name in operands)

    def seconds(self, step: str, *operands: str) -> float:
        """No step is served from the kernel's caches."""
        os.sync()
        self.system.run("umount", self.system.mount_point)
        self.system.servers.pop().wait()
        self.system.spawn_mount("mount", "-f", self.bucket, self.system.mount_point)
        return super().seconds(step, *operands)


class Dashboard(Interface):
    """curl sends one request for each file, as the pages do."""

    def prepare(self) -> None:
        assert isinstance(self.system, Shoal)
        super().prepare()
        address = f"{self.system.hosts[1].address}:{WEB_PORT}"
        self.system.serve("web", "-d", self.system.data / "1", "--listen", address)
        self.api, self.names = f"http://{address}/api", list[str]()
        self.header = f"Authorization: Bearer {self.system.command('web', 'token').strip()}"

    def requests(self, step: str, source: str, target: str) -> Iterator[dict[str, str]]:
        if step == "list":
            for after in ["", *(f"&after={source}{name}" for name in self.names[999::1000])]:
                yield {"url": f"{self.api}/files?prefix={source}&limit=1000{after}"}
            return
        for name in self.names:
            yield {
                "put": {"url": f"{self.api}/content?name={target}{name}", "upload-file": source + name},
                "get": {"url": f"{self.api}/content?name={source}{name}", "output": target + name},
                "copy": {"url": f"{self.api}/copy", "data": json.dumps({"from": source + name, "to": target + name})},
                "remove": {"url": f"{self.api}/file?name={source}{name}", "request": "DELETE"},
            }[step]

    def command(self, step: str, *operands: str) -> tuple[object, ...]:
        if step == "put":
            self.names = sorted(os.listdir(operands[0]))
        blocks = [
            "".join(f"{key} = {json.dumps(value)}\n" for key, value in request.items())
            + f'header = "{self.header}"\nheader = "Expect:"\nfail\n'
            for request in self.requests(step, operands[0], operands[-1])
        ]
        config = self.system.folder / "curl.conf"
        config.write_text("next\n".join(blocks))
        at_once = "--parallel", "--parallel-immediate", "--parallel-max", 1 if step == "list" else REQUESTS_AT_ONCE
        return "curl", "--silent", "--show-error", "--fail-early", *at_once, "--config", config


def connect(system: System) -> dict[str, type[Interface]]:
    """Points all clients to the system, and returns its interfaces."""
    host, port = system.hosts[1].address, S3_PORT
    if isinstance(system, Shoal):
        port = FAR_S3_PORT
        system.serve("s3", "-d", system.data / "1", "--listen", f"{host}:{port}")
    system.env["S3_URL"] = f"http://{host}:{port}"
    system.env.update(MC_HOST_bench=f"http://{system.access_key}:{system.secret_key}@{host}:{port}", MC_UPDATE="off")
    if isinstance(system, Minio):
        return {"S3": Mc, "fsspec": S3fs}

    place = {"SHOAL_SWARM": "bench"} if system.setup.has_remote_client else {"SHOAL_DATA": str(system.data / "1")}
    system.env.update(place, PYTHONPATH=str(TOP / "cli/python"), SHOAL_LIBRARY=str(system.build / "libshoal.so.0"))
    with_keys: dict[str, type[Interface]] = {
        "commands": Commands,
        "libshoal": Library,
        "Python": Python,
        "fsspec": Fsspec,
    }
    if isinstance(system, EncryptedShoal):
        return with_keys
    return with_keys | {"S3": Mc, "mount": Mount, "dashboard": Dashboard}


def measure(system: System, plan: Plan, sizes: list[int]) -> Rows:
    for title, kind in connect(system).items():
        if plan.interfaces and title.lower() not in plan.interfaces:
            continue
        bucket = f"by-{title.lower()}"
        interface = kind(system, bucket)
        source, copy = random_tree(system.folder / "source", sizes), system.folder / "copy"
        copy.mkdir()
        first, second = f"{bucket}/first/", f"{bucket}/second/"
        operands = (f"{source}/", first), (first, f"{copy}/"), (first,), (first, second), (second,)
        for step, names in zip(STEPS, operands, strict=True):
            yield f"{title}: {step}, s", interface.seconds(step, *names)
        if len(filecmp.cmpfiles(source, copy, os.listdir(source), shallow=False)[0]) != len(sizes):
            raise Failure(f"the files that came back through {title} differ")
        shutil.rmtree(source)
        shutil.rmtree(copy)
