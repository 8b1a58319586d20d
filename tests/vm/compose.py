"""The Compose files under Docker."""

import itertools

from checks import Ledger, await_ok, await_upgrade, check_dashboard, from_manual, ok, through_s3
from container import PAGE, await_healthy, use_image
from guest import Guest

FOLDER = "/root/compose"


class Project:
    """The containers of one Compose file, with the manual's .env, and the files that they have acknowledged."""

    def __init__(self, guest: Guest, file: str, name: str, ports: dict[str, int]) -> None:
        self.guest, self.file, self.name, self.ports = guest, file, name, ports
        self.files, self.swarm = Ledger(guest), ""
        self.turns, self.sizes = itertools.cycle(ports), itertools.cycle([1_500_000, 100, 70_000, 70_000])
        guest.sh(f"cp -rT compose {FOLDER}; cd {FOLDER}\n" + from_manual(PAGE, "cat >.env"))
        # An emulated processor needs minutes to replicate the default of 1,024 arcs.
        guest.sh(f"sed -i '/SHOAL_BUCKETS:/{{p; s/SHOAL_.*/SHOAL_ARCS: 8/}}' {FOLDER}/{file}")
        secret = guest.sh(f"sed -n s/^SHOAL_SECRET_KEY=//p {FOLDER}/.env")
        self.routes = {service: through_s3(port, secret) for service, port in ports.items()}

    def compose(self, arguments: str) -> str:
        return self.guest.sh(f"cd {FOLDER}; docker compose -f {self.file} {arguments}")

    def container(self, service: str) -> str:
        return f"{self.name}-{service}-1"

    def shoal(self, service: str) -> str:
        return f"docker exec {self.container(service)} shoal"

    def addresses(self) -> list[str]:
        template = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"
        return self.guest.sh(f"docker inspect --format '{template}' {' '.join(map(self.container, self.ports))}").split()

    def verify(self, what: str) -> None:
        """All containers are healthy members of the first swarm, and each serves all files and a new one."""
        await_healthy(self.guest, *map(self.container, self.ports))
        service = next(self.turns)
        swarm, members = await_ok(self.guest, self.shoal(service))
        self.swarm = self.swarm or swarm
        assert (swarm, members) == (self.swarm, list(self.ports)), f"{service} is in the swarm {swarm} of {members}"
        self.files.store(self.routes[service], next(self.sizes))
        for route in self.routes.values():
            self.files.verify(route)
        ok(f"{self.file}: {what}")


def three_nodes(guest: Guest) -> Project:
    return Project(guest, "three-nodes.yaml", "shoal-swarm", {"shoal1": 3900, "shoal2": 3910, "shoal3": 3920})


def start_as_in_manual(guest: Guest) -> None:
    guest.sh(f"cd {FOLDER}; " + from_manual(PAGE, "docker compose -f three-nodes.yaml up"))


def check_gateways(guest: Guest, p: Project) -> None:
    guest.sh(f"printf 'SHOAL_DNS_LISTEN=[::]:8600\\nSHOAL_ETCD_LISTEN=[::]:2379\\n' >>{FOLDER}/.env")
    p.compose("stop")
    guest.refuses(f"cd {FOLDER}; docker compose -f {p.file} run --rm shoal", "--client-ca")
    ok("the etcd gateway does not start without certificates")

    guest.sh(f"echo SHOAL_ETCD_INSECURE=true >>{FOLDER}/.env")
    p.compose("up -d")
    p.verify("a new container, with DNS and etcd")
    (address,) = p.addresses()
    guest.sh(p.shoal("shoal") + """ kv put service/web 10.0.0.1:80 '{"state":"passing"}'""")
    for transport in ["+notcp", "+tcp"]:
        guest.eventually(f"dig @{address} -p 8600 +short {transport} web.service.shoal | grep -x 10.0.0.1")
    ok("the DNS gateway serves UDP and TCP")
    etcdctl = f"etcdctl --endpoints http://{address}:2379"
    assert guest.sh(f"{etcdctl} put colour blue; {etcdctl} get colour").split() == ["OK", "colour", "blue"]
    ok("the etcd gateway serves without certificates on request")


def test_one_node(guest: Guest) -> None:
    use_image(guest, "new")
    p = Project(guest, "one-node.yaml", "shoal", {"shoal": 3900})
    p.compose("up -d --wait")
    p.verify("an empty volume")
    check_dashboard(guest, p.shoal("shoal") + " web login")
    ok("a login link opens the dashboard")
    check_gateways(guest, p)
    p.compose("down --volumes")


def start_in_turn(guest: Guest, p: Project, order: list[str]) -> None:
    """Each container starts after the previous one has found that names are missing."""
    p.compose("create")
    for service in order[:-1]:
        guest.sh(f"docker start {p.container(service)}")
        guest.eventually(f"docker logs {p.container(service)} 2>&1 | grep 'waiting.*{order[-1]}'")
        assert guest.attempt(p.shoal(service) + " serve check").status == 1
    guest.sh(f"docker start {p.container(order[-1])}")


def restart_with_new_addresses(guest: Guest, p: Project, stop: str) -> None:
    """Docker assigns the lowest free address, so each container gets the address of another."""
    before = p.addresses()
    first, *others = (p.container(service) for _, service in sorted(zip(before, p.ports, strict=True)))
    p.compose(stop)
    guest.sh(f"for name in {' '.join(others)} {first}; do docker start $name; done")
    assert all(old != new for old, new in zip(before, p.addresses(), strict=True))
    p.verify(f"all restart with each other's addresses after '{stop}'")


def lose_volume(guest: Guest, p: Project, service: str) -> None:
    p.compose(f"kill {service}")
    survivor = next(route for name, route in p.routes.items() if name != service)
    p.files.store(survivor, 70_000)
    p.files.verify(survivor)
    ok(f"the others serve while {service} is killed")
    guest.sh(f"docker rm {p.container(service)}; docker volume rm {p.name}_data{service[-1]}")
    start_as_in_manual(guest)
    p.verify(f"{service} has lost its volume")


def test_three_nodes(guest: Guest) -> None:
    use_image(guest, "new")
    # The health checks of three containers can take a whole emulated processor, and then time out.
    guest.shut_down()
    guest.boot(slow_clock=True)
    p = three_nodes(guest)
    start_in_turn(guest, p, ["shoal3", "shoal1", "shoal2"])
    p.verify("the containers start one after another")
    guest.sh(f"cd {FOLDER}; " + from_manual(PAGE, "docker compose -f three-nodes.yaml exec"))
    client = f"docker run --rm --network {p.name}_default --entrypoint busybox shoal"
    assert guest.sh(f"{client} wget -q -O - http://shoal:3900/_shoal/health") == "ok"
    ok("another container reaches S3 by the name shoal")

    for stop in ["stop", "kill"]:
        restart_with_new_addresses(guest, p, stop)
    for service in p.ports:
        lose_volume(guest, p, service)

    guest.sh("sync")  # Docker does not flush the description of a new container.
    p.files.store_each_size(p.routes["shoal1"])
    guest.cut_power()
    guest.boot(slow_clock=True)
    p.verify("Docker restarts all after a power cut")
    p.compose("down --volumes")


def test_compose_upgrade(guest: Guest) -> None:
    use_image(guest, "old")
    p = three_nodes(guest)
    start_as_in_manual(guest)
    p.verify("containers of the old image start together")
    old_protocol = await_upgrade(guest, "current", p.shoal("shoal1"))
    use_image(guest, "new")
    for service in p.ports:
        assert await_upgrade(guest, "current|waiting", p.shoal("shoal1")) == old_protocol
        p.compose(f"up -d --wait {service}")
        p.verify(f"{service} runs the new image")
    assert await_upgrade(guest, "current", p.shoal("shoal1")) > old_protocol
    p.files.verify(p.routes["shoal1"])
    ok("the swarm finalizes the upgrade by itself")
    p.compose("down --volumes")
