"""A slow transfer delays the exit of its node, and costs the other clients nothing (I24). Neither does a drain.

Each node has its own gateways and holders of leases, which know no other node. test_planned_exits.sh provides a
private network, in which ports are fixed, and the key for jobs."""

import contextlib
import http.client
import json
import subprocess
import time

import pytest
from harness import LIMIT_S, SHOAL, Swarm, nodes, read_response, wait_for
from with_planned_stops import (
    DATA,
    PROXY_PORTS,
    ROUNDS,
    WORK,
    Load,
    Server,
    commit,
    put_and_get,
    start_mount,
    start_proxy,
    use_mount,
)

SERVED = 3  # This node runs under 'shoal serve'.
PROBES_PORT = 3913
LEASE_S = 15


@pytest.fixture
def stack(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    with contextlib.ExitStack() as cleanups:
        yield cleanups


class ServedSwarm(Swarm):
    def launch(self, n, *options):
        if n != SERVED:
            return super().launch(n, *options)
        ports = {"listen": 7400, "s3-listen": 3900 + n, "etcd-listen": 2379 + n, "probe-listen": PROBES_PORT}
        addresses = [f"--{option}=127.0.0.1:{port}" for option, port in ports.items()]
        gateways = "--web-listen=off", "--s3-threads=2", "--s3-trusted-proxy=127.0.0.1/32", "--etcd-space=etcd"
        return nodes.Daemon(self.data(n), SHOAL, "serve", "-d", self.data(n), *addresses, *gateways, *options)


class ServedServer(Server):
    """A gateway that 'shoal serve' starts and stops."""

    name = "a gateway of serve"

    def start(self):
        self.await_health(200)

    def stop(self):
        pass

    kill = stop


def readiness():
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PROBES_PORT, timeout=LIMIT_S)) as connection:
        connection.request("GET", "/readyz")
        return connection.getresponse().status


def call_etcd(gateway, path, **request):
    """Returns None if the gateway is unavailable."""
    with contextlib.suppress(OSError, http.client.HTTPException):
        response = gateway.raw("POST", f"/v3/{path}", body=json.dumps(request).encode(), key=None)
        return json.loads(response.body) if response.status == 200 else None


class Machine:
    """A node with its gateways, and one program of each kind that lives on a lease."""

    def __init__(self, stack, swarm, n):
        self.swarm, self.n, self.where = swarm, n, ("-d", swarm.data(n))
        server = ServedServer if n == SERVED else Server
        self.s3, self.etcd = server(swarm, "s3", n, self.where), server(swarm, "etcd", n, self.where)
        self.folder = start_mount(stack, swarm, self.where, f"mounted{n}")
        self.programs = stack.enter_context(contextlib.ExitStack())
        self.holders = []

    def shoal(self, *args, **options):
        return self.swarm.shoal(*args, node=self.n, **options)

    def start(self, title, *command):
        holder = nodes.Daemon(self.swarm.data(f"{title}{self.n}"), *command)
        self.programs.callback(holder.process.wait, LIMIT_S)
        self.programs.callback(holder.process.terminate)
        self.holders.append(holder)
        return holder

    def hold(self, title, *command):
        holder = self.start(title, *command, "sh", "-c", "echo ready:; exec sleep infinity")
        holder.await_ready()

    def take_leases(self):
        name, shoal = f"n{self.n}", (SHOAL, *self.where)
        agent = "--user", "nobody", "--trust", WORK / "trust", "--dir", WORK / name, "--drain-time", "1s"
        self.start("agent", *shoal, "agent", "--name", name, *agent).await_ready()
        self.hold("job", *shoal, "run", "--on", name, "--")
        self.hold("lock", *shoal, "lock", name, "--")
        self.hold("election", *shoal, "elect", name, "--")
        self.hold("semaphore", *shoal, "semaphore", "--limit", "2", name, "--")
        self.hold("flock", "flock", "--no-fork", self.folder / name)
        self.start("service", *shoal, "service", "register", "--foreground", name, "127.0.0.1:80")
        self.service_lease = wait_for("the service is registered", self.read_service_lease)
        assert call_etcd(self.etcd, "lease/grant", ID=self.n, TTL=LEASE_S)
        assert call_etcd(self.etcd, "kv/put", key=self.etcd_key, lease=self.n)

    @property
    def etcd_key(self):
        return f"key{self.n}"  # Four letters and digits are valid base64.

    def read_service_lease(self):
        result = self.swarm.run("kv", "get", "--json", f"service/n{self.n}", "127.0.0.1:80", node=self.n)
        row = json.loads(result.stdout) if result.returncode == 0 else {}
        return row.get("lease")

    def renew_etcd_lease(self, _):
        call_etcd(self.etcd, "lease/keepalive", ID=self.n)

    def check_leases(self, other):
        for holder in self.holders:
            if not holder.is_running():
                raise holder.exit_failure()
        assert self.read_service_lease() == self.service_lease
        assert "kvs" in wait_for("etcd responds", lambda: call_etcd(self.etcd, "kv/range", key=self.etcd_key))
        attempt = "flock", "--nonblock", "--conflict-exit-code=75", other.folder / f"n{self.n}", "true"
        assert subprocess.run(attempt, timeout=LIMIT_S, check=False).returncode == 75

    def count_signals(self):
        return self.swarm.nodes[self.n].log.read_text().count("received a signal")


@contextlib.contextmanager
def slow_upload(gateway):
    """The last byte is sent at the end of the block."""
    body = DATA[:200_000]
    with gateway.connect() as connection:
        connection.sendall(gateway.head("PUT", "/load/slow", {"expect": "100-continue"}, body))
        assert connection.recv(1000).startswith(b"HTTP/1.1 100 ")
        connection.sendall(body[:-1])
        yield
        connection.sendall(body[-1:])
        assert read_response(connection).status == 200


@contextlib.contextmanager
def slow_download(machine):
    """It needs about a minute, and is abandoned at the end of the block."""
    command = SHOAL, *machine.where, "get", "load/large", "-"
    with subprocess.Popen(command, stdout=subprocess.PIPE) as get, contextlib.closing(Load()) as reader:
        reader.add("download", 0.1, lambda _: get.stdout.read(100_000))
        reader.await_progress()
        yield
        get.kill()


def restart(machine, load):
    swarm, n = machine.swarm, machine.n
    node, signals = swarm.nodes[n], machine.count_signals()
    wait_for("the node may stop", lambda: swarm.run("ok-to-stop", str(n), node=n).returncode == 0)
    with slow_download(machine):
        with slow_upload(machine.s3):
            node.process.terminate()
            load.await_progress()
        wait_for("the node has the signal", lambda: machine.count_signals() > signals)
        expiry = time.monotonic() + LEASE_S
        machine.shoal("put", "-", "load/bystander", stdin=b"text")
        assert call_etcd(machine.etcd, "kv/put", key="none")
        wait_for("the stop outlasts a lease", lambda: time.monotonic() > expiry)
        assert node.is_running()
    assert node.process.wait(LIMIT_S) == 0
    swarm.start(n)
    machine.s3.await_health(200)
    machine.etcd.await_health(200)


def drain(machine, load):
    swarm = machine.swarm
    with slow_upload(machine.s3):
        command = nodes.Daemon(swarm.data("drain"), SHOAL, *machine.where, "drain")
        machine.s3.await_health(503)
        wait_for("the orchestrator gets notice", lambda: readiness() == 503)
        load.await_progress()
    assert command.process.wait(LIMIT_S) == 0, command.log_end()
    assert swarm.nodes[machine.n].process.wait(LIMIT_S) == 0
    load.await_progress()


def test_restarts_and_a_drain_beside_slow_transfers(stack):
    swarm = stack.enter_context(ServedSwarm(WORK / "exits", 3))
    swarm.shoal("bucket", "create", "mounted", "layout=fs")
    machines = [Machine(stack, swarm, n) for n in swarm.nodes]
    clients = {name: start_proxy(stack, swarm, name, machines[0].s3).client() for name in PROXY_PORTS}
    clients["nginx"].create_bucket(Bucket="load")
    swarm.shoal("put", "-", "load/large", stdin=DATA * 12)

    load = stack.enter_context(contextlib.closing(Load()))
    for machine in machines:
        machine.take_leases()
        load.add(f"etcd{machine.n}", 0.5, machine.renew_etcd_lease)
    load.add("mount", 0.5, use_mount, machines[0].folder)
    for proxy, s3 in clients.items():
        for step in (put_and_get, commit):
            load.add(f"{proxy}/{step.__name__}", 0.3, step, s3, "load", f"{proxy}/{step.__name__}")

    def check_leases(*machines):
        for i, machine in enumerate(machines):
            machine.check_leases(machines[i - 1])

    for _ in range(ROUNDS):
        for machine in machines:
            restart(machine, load)
            check_leases(*machines)
    leaver = machines.pop(SERVED - 1)
    leaver.programs.close()
    drain(leaver, load)
    check_leases(*machines)
    load.close()
    print(f"\n{ROUNDS} rounds and a drain:", dict(load.counts))
