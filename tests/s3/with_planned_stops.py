"""A planned stop costs no request (I24). No client retries, and the proxies have the manual's configurations.

test_slow_planned_stops.sh provides a private network, in which ports are fixed, and a private /etc/shoal."""

import collections
import contextlib
import copy
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import LIMIT_S, SHOAL, Gateway, Process, Swarm, nodes, read_response, wait_for

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "web"))
from dashboard import Dashboard, new_client

assert os.environ.get("SHOAL_TEST_ISOLATED")
ROUNDS = int(os.environ.get("ROUNDS", "1"))
WORK = pathlib.Path(os.environ["WORK"])
PAGE = pathlib.Path(__file__).resolve().parents[2] / "cli/manual/s3-gateway.md"
MANUAL = PAGE.read_text().split("\n## Several gateways\n")[1]
DISKS = pathlib.Path("/etc/shoal/disks")
PROXY_PORTS = {"nginx": 8443, "haproxy": 8444}
DATA = random.Random(1).randbytes(5 << 20)
NUMBERS = itertools.count(1)


@pytest.fixture
def stack(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("SHOAL_DATA", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    DISKS.mkdir()
    with contextlib.ExitStack() as cleanups:
        cleanups.callback(shutil.rmtree, DISKS)
        yield cleanups


def new_swarm(stack, node_count, as_disks=False):
    swarm = stack.enter_context(Swarm(WORK / f"stops{next(NUMBERS)}", node_count))
    for n in swarm.nodes if as_disks else ():
        (DISKS / f"d{len(os.listdir(DISKS))}").symlink_to(swarm.data(n))
    return swarm


class Server(Gateway):
    """An S3 or etcd gateway that returns at the same port. `where` chooses its nodes."""

    def __init__(self, swarm, kind, n, where):
        self.port, self.health_path, options = {
            "s3": (3900 + n, "/_shoal/health", ["--threads", 2, "--trusted-proxy", "127.0.0.1/32"]),
            "etcd": (2379 + n, "/readyz", ["--space", "etcd"]),
        }[kind]
        self.key, self.certificate, self.host = swarm.main, None, f"127.0.0.1:{self.port}"
        self.url = f"http://{self.host}"
        self.command = swarm.data(f"{kind}{n}"), kind, *where, "--listen", self.host, *options
        self.start()
        swarm.gateways.append(self)

    def start(self):
        Process.__init__(self, *self.command)
        self.await_health(200)

    def await_health(self, status):
        def has_status():
            return self.raw("GET", self.health_path, key=None).status == status

        wait_for(f"{self.name} reports {status}", has_status, tolerate=ConnectionRefusedError)


def start_proxy(stack, swarm, name, gateway):
    """Returns a gateway whose requests pass through the proxy."""
    port, key = PROXY_PORTS[name], swarm.certificate.with_suffix(".key")
    (block,) = re.findall(rf"^```{name}\n(.*?)^```", MANUAL, re.MULTILINE | re.DOTALL)
    block = re.sub(r"10\.0\.0\.(\d):3900", r"127.0.0.1:390\1", block).replace("443", str(port))
    for file in ("s3.pem", "fullchain.pem", "privkey.pem"):
        pathlib.Path(file).write_text(swarm.certificate.read_text() + key.read_text())
    options = ["-db", "-n", "256", "-f"]
    if name == "nginx":
        paths = "".join(f"{kind}_temp_path temp;" for kind in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"])
        main = "daemon off; master_process off; pid pid; error_log stderr; events {}"
        block = f"{main} http {{ access_log off; {paths}\n{block} }}"
        options = ["-e", "stderr", "-p", os.getcwd(), "-c"]
    pathlib.Path(f"{name}.conf").write_text(block)
    stack.callback(nodes.Daemon(swarm.data(name), name, *options, f"{name}.conf").kill)

    proxy = copy.copy(gateway)
    proxy.port, proxy.certificate, proxy.host = port, str(swarm.certificate), f"127.0.0.1:{port}"
    proxy.url = f"https://{proxy.host}"
    wait_for(f"{name} serves", lambda: proxy.raw("GET", "/").status == 200, tolerate=OSError)
    return proxy


# ---- the load


def put_and_get(s3, bucket, key, n):
    body = DATA[n % 1000 :][: (100, 70_000, 1_200_000, 100)[n % 4]]
    s3.put_object(Bucket=bucket, Key=key, Body=body)
    assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == body


def commit(s3, bucket, key, n):
    s3.put_object(Bucket=bucket, Key=f"{key}/{n}", Body=DATA[: 200_000 if n % 5 == 0 else 100], IfNoneMatch="*")


def upload_parts(s3, bucket, key, n):
    where = {"Bucket": bucket, "Key": key}
    upload = {**where, "UploadId": s3.create_multipart_upload(**where)["UploadId"]}
    bodies = [DATA, b"end"] if n % 8 == 0 else [DATA[:100_000]]
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
        for number, body in enumerate(bodies, 1)
    ]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    assert s3.get_object(**where)["Body"].read() == b"".join(bodies)


def use_mount(folder, n):
    """This process must have no file there: a child would close it, and so wait for the node that it is to become."""
    script = 'cd "$0"; printf x >>log; sync log; set -C; cat >new; mv new last; cat last log'
    content = DATA[n % 1000 :][:50_000]
    output = subprocess.check_output(["sh", "-ec", script, folder], input=content, timeout=LIMIT_S)
    assert output == content + b"x" * (n + 1)


class Load:
    def __init__(self):
        self.counts, self.workers = collections.Counter(), {}
        self.ending, self.pool = threading.Event(), ThreadPoolExecutor(16)

    def add(self, name, pause_s, step, *args):
        def work():
            while not self.ending.wait(pause_s):
                step(*args, self.counts[name])
                self.counts[name] += 1

        self.counts[name] = 0
        self.workers[name] = self.pool.submit(work)

    def await_progress(self, but=None):
        """Each worker begins and finishes a step."""
        before = self.counts.copy()

        def has_progressed():
            for worker in self.workers.values():
                if worker.done():
                    worker.result()
            return all(self.counts[name] >= before[name] + 2 for name in self.workers if name != but)

        wait_for("every client makes progress", has_progressed)

    def close(self):
        self.ending.set()
        self.pool.shutdown()
        for worker in self.workers.values():
            worker.result()


def start_mount(stack, swarm, where, name):
    folder = pathlib.Path(name).absolute()
    folder.mkdir()
    stack.callback(subprocess.run, ["fusermount3", "-uzq", folder], check=False)
    stack.callback(nodes.Daemon(swarm.data(name), SHOAL, "mount", *where, "--foreground", "mounted", folder).kill)
    wait_for("the mount", folder.is_mount)
    return folder


def await_etcd_commit(client, _):
    size = client.out.stat().st_size
    wait_for("etcd's client commits", lambda: client.out.stat().st_size > size or not client.is_running())
    assert client.is_running(), client.out.read_text()[-500:] + client.log_end()


def stop_node(swarm, n):
    wait_for("the node may stop", lambda: swarm.run("ok-to-stop", str(n), node=n).returncode == 0)
    swarm.nodes[n].stop()


@pytest.mark.parametrize("layout", ["sockets", "login", "disks"])
def test_restarts_under_load(stack, layout):
    swarm = new_swarm(stack, 6 if layout == "disks" else 3, as_disks=layout == "disks")
    login = new_client("gateway", "--allow", "admin", "-d", swarm.data(1)) if layout == "login" else ()
    where = {n: ("-d", swarm.data(n)) if layout == "sockets" else login for n in (1, 2, 3)}
    servers = [Server(swarm, kind, n, where[n]) for kind in ("s3", "etcd") for n in where]
    clients = {name: start_proxy(stack, swarm, name, servers[0]).client() for name in PROXY_PORTS}
    clients["nginx"].create_bucket(Bucket="load")
    clients["nginx"].put_bucket_versioning(Bucket="load", VersioningConfiguration={"Status": "Enabled"})
    endpoints = ",".join(server.host for server in servers[3:])
    etcd = nodes.Daemon(swarm.data("client"), WORK / "etcd.test", "-test.run", "PlannedStops", "-gateways", endpoints)
    stack.callback(etcd.kill)

    load = stack.enter_context(contextlib.closing(Load()))
    load.add("etcd", 0.1, await_etcd_commit, etcd)
    swarm.shoal("bucket", "create", "mounted", "layout=fs")
    load.add("mount", 0.2, use_mount, start_mount(stack, swarm, where[1], "mount"))
    for proxy, s3 in clients.items():
        for step, pause_s in ((put_and_get, 0.2), (commit, 0.1), (upload_parts, 0.4)):
            load.add(f"{proxy}/{step.__name__}", pause_s, step, s3, "load", f"{proxy}/{step.__name__}")

    for _ in range(ROUNDS):
        for n in swarm.nodes:
            load.await_progress()
            stop_node(swarm, n)
            load.await_progress(but="mount" if (layout, n) == ("sockets", 1) else None)
            swarm.start(n)
            for server in servers:
                server.await_health(200)
        for server in servers:
            server.stop()
            server.start()
    load.await_progress()
    load.close()
    etcd.stop()

    for name in load.counts.keys() - {"etcd", "mount"}:
        pages = clients["nginx"].get_paginator("list_object_versions").paginate(Bucket="load", Prefix=name)
        assert sum(len(page["Versions"]) for page in pages) == load.counts[name]
    assert not any("not finished in time" in node.log.read_text() for node in swarm.nodes.values())
    print(f"\n{layout}, {ROUNDS} rounds:", {**load.counts, "etcd": int(etcd.out.read_text().split()[-2])})


# ---- single requests


@pytest.mark.parametrize("name", PROXY_PORTS)
def test_a_proxy_passes_names_headers_and_tls_and_fails_without_a_node(stack, name):
    swarm = new_swarm(stack, 1)
    gateway = Server(swarm, "s3", 2, ("-d", swarm.data(1)))
    proxy = start_proxy(stack, swarm, name, gateway)
    headers, target = {"x-amz-meta-a_b": "1", "content-disposition": "x" * 5000}, "/names/a//b/./c%20%2B%25"
    condition = {"Bool": {"aws:SecureTransport": "true"}, "NumericGreaterThan": {"s3:TlsVersion": "1.1"}}
    condition["IpAddress"] = {"aws:SourceIp": "127.0.0.1/32"}
    rule = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "*", "Condition": condition}
    assert proxy.raw("PUT", "/names").status == proxy.raw("PUT", target, headers, b"text").status == 200
    proxy.client().put_bucket_policy(Bucket="names", Policy=json.dumps({"Statement": [rule]}))
    response = proxy.raw("GET", target, {"X-Forwarded-Proto": "http"}, key=None)
    assert response.body == b"text"
    assert {header: response.headers[header] for header in headers} == headers
    swarm.nodes[1].stop()
    assert proxy.raw("PUT", target, body=b"text").status == 503


@pytest.mark.parametrize("settings", ["layout=flat", "layout=fs"])
def test_the_only_node_finishes_an_upload_and_later_requests_wait_for_it(stack, settings):
    swarm = new_swarm(stack, 1)
    swarm.shoal("bucket", "create", "only", settings)
    swarm.shoal("key", "allow", "main", "only", "--read", "--write")
    gateway = Server(swarm, "s3", 1, ("-d", swarm.data(1)))
    early, late = stack.enter_context(gateway.connect()), stack.enter_context(gateway.connect())
    early.sendall(gateway.head("PUT", "/only/early", {"if-none-match": "*"}, DATA) + DATA[:-1])
    swarm.nodes[1].process.terminate()
    gateway.await_health(503)
    swarm.shoal("put", "-", "only/bystander", stdin=b"text")
    early.sendall(DATA[-1:])
    assert read_response(early).status == 200
    assert swarm.nodes[1].process.wait(LIMIT_S) == 0

    assert gateway.raw("GET", "/only/early").error == (503, "ServiceUnavailable")
    late.sendall(gateway.head("PUT", "/only/late", body=b"late") + b"late")
    swarm.start(1)
    assert read_response(late).status == 200
    assert gateway.raw("GET", "/only/bystander").body == b"text"
    assert gateway.raw("GET", "/only/early").body == DATA


def test_a_gateway_never_moves_to_another_swarm_of_its_machine(stack):
    own, other = new_swarm(stack, 1, as_disks=True), new_swarm(stack, 1, as_disks=True)
    gateway = Server(own, "s3", 1, ())
    own.nodes[1].stop()
    gateway.await_health(503)
    assert gateway.raw("GET", "/", key=other.main).status == 503
    own.start(1)
    gateway.await_health(200)
    assert gateway.raw("GET", "/", key=other.main).status == 403


@pytest.mark.parametrize("node_count", [1, 3])
def test_a_session_of_the_dashboard_outlasts_its_node_with_the_same_rights(stack, node_count):
    swarm = new_swarm(stack, node_count, as_disks=True)
    swarm.shoal("put", "-", "open/f", stdin=b"text")
    web = Dashboard()
    stack.callback(web.stop)
    admin, reader = web.browser(), web.browser(new_client("reader", "--allow", "read", "--prefix", "open/"))

    def check(_):
        admin.ok("PUT /api/content", b"secret", name="closed/f")
        assert reader.send("GET /api/content", {"name": "open/f"}).body == b"text"
        assert reader.send("GET /api/content", {"name": "closed/f"}).status == 403

    load = stack.enter_context(contextlib.closing(Load()))
    load.add("dashboard", 0.02, check)
    if node_count > 1:
        assert web.nobody.open(web.link(("--offline", "-d", swarm.data(3)))).status == 401
    for n in swarm.nodes:
        load.await_progress()
        swarm.nodes[n].stop()
        if node_count > 1:
            load.await_progress()
            web.browser(("--offline",))
        swarm.start(n)
        wait_for("the swarm is healthy", swarm.is_healthy)
    load.await_progress()
