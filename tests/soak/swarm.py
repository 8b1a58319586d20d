"""Five machines, each with a network namespace, a disk and a node."""

import json
from pathlib import Path

import nodes
from processes import LIMIT_S, Daemon, require, retry, run

MIB = 1 << 20
DISKS_MIB = (768, 640, 512, 448, 384)
# A witness is idle beside three steady nodes, and nothing is erasure-coded while it votes. No layout covers both.
LAYOUTS = (
    ("steady", "steady", "steady", "steady", "part-time"),
    # The old versions of the last hour yield to no part-time node here, so those have larger disks than a steady one.
    ("steady", "part-time", "part-time", "steady", "witness"),
)
DEGRADED = 7


class Shoal:
    """Runs one program against one node or login."""

    def __init__(self, program, *target):
        self.program = program
        self.target = target

    def words(self, command, *args):
        return self.program, command, *self.target, *args

    def __call__(self, *args, **options):
        return run(*self.words(*args), **options)

    def json(self, command, *args, **options):
        return json.loads(self(command, "--json", *args, **options))

    def status(self):
        return self.json("status", accept=(0, DEGRADED))


class Machine:
    def __init__(self, number, program, clock):
        self.name = f"m{number}"
        self.address = f"10.0.0.{number}"
        self.disk = Path("disks", self.name).absolute()
        self.data = self.disk / "node"
        self.shoal = Shoal(program, "-d", self.data)
        self.role = "steady"
        self.node = None
        self.environment = clock.environment
        self.disk.mkdir(parents=True)
        run("mount", "-t", "tmpfs", "-o", f"size={DISKS_MIB[number - 1]}m", "tmpfs", self.disk)
        run("ip", "netns", "add", self.name)
        run("ip", "link", "add", self.name, "type", "veth", "peer", "name", "eth0", "netns", self.name)
        run("ip", "link", "set", self.name, "master", "lan", "up")
        run("ip", "-n", self.name, "address", "add", f"{self.address}/24", "dev", "eth0")
        for link in "lo", "eth0":
            run("ip", "-n", self.name, "link", "set", link, "up")

    def __str__(self):
        return self.name

    def inside(self, *words):
        return "nsenter", f"--net=/run/netns/{self.name}", *words

    def launch(self, *options):
        words = self.shoal.words("node", "--listen", f"{self.address}:7440", "--host", self.name, *options)
        self.node = Daemon(self.name, *self.inside("env", *self.environment, *words))
        return self.node

    def member(self):
        status = self.shoal.status()
        return next(member for member in status["members"] if member["node"] == status["self"])


class Swarm(nodes.Swarm):
    limit_s = LIMIT_S

    def __init__(self, program, arcs, clock):
        super().__init__(program, "disks", len(DISKS_MIB))
        run("ip", "link", "add", "lan", "type", "bridge")
        run("ip", "address", "add", "10.0.0.254/24", "dev", "lan")
        run("ip", "link", "set", "lan", "up")
        self.clock = clock
        self.machines = [Machine(number, program, clock) for number in range(1, len(DISKS_MIB) + 1)]
        # The first node is not restarted after the upgrade, so that a leak in it adds up.
        self.first, *self.others = self.machines
        self.layout = None
        self.found("--arcs", str(arcs))
        self.await_healthy()
        run(program, "login", "--as", "soak", stdin=self.first.shoal("invite", "--client", "--allow", "admin"))
        self.remote = Shoal(program, "-s", "soak")

    def data(self, n):
        return self.machines[n - 1].data

    def launch(self, n, *options):
        return self.machines[n - 1].launch(*options)

    def join(self, machine, *options):
        ticket = retry("a ticket", lambda: self.first.shoal("invite")).decode().strip()
        machine.launch("--join", ticket, *options).await_ready()

    def await_healthy(self, or_degraded=False):
        """Every node reaches all others, and every arc has a leader. A degraded swarm may still be moving data."""

        def check():
            for machine in self.machines:
                status = machine.shoal.status()
                reasons = [reason["what"] for reason in status["verdict"]["reasons"]]
                require(or_degraded or status["verdict"]["state"] == "ok", f"{machine} reports {reasons}")
                alive = [member for member in status["members"] if member["alive"] and member["state"] == "up"]
                require(len(alive) == len(self.machines), f"{machine} reaches {len(alive)} nodes")

        retry("the swarm is healthy", check)

    def await_dispensable(self, machine):
        """Returns the number of its node."""
        self.await_healthy()
        number = retry(f"the status of {machine}", machine.member)["node"]
        retry(f"{machine} may stop", lambda: machine.shoal("ok-to-stop", number))
        return number

    def upgrade(self, machine, program):
        self.await_dispensable(machine)
        machine.node.stop()
        machine.shoal.program = program
        machine.launch().await_ready()

    def await_finalized(self):
        def check():
            for machine in self.machines:
                state = machine.shoal.json("upgrade")["state"]
                require(state == "current", f"{machine} reports the state {state}")

        retry("the upgrade is finalized", check)

    def set_layout(self, layout):
        for machine, role in zip(self.machines, layout, strict=True):
            if machine.role != role:
                retry(f"{machine} becomes {role}", lambda m=machine, r=role: self.set_role(m, r))
        self.layout = layout

    def set_role(self, machine, role):
        self.first.shoal("set", machine.member()["node"], f"role={role}")
        machine.role = role
