"""The faults. Each is a function of the swarm and a random generator, and has ended when it returns.

The draws do not depend on timing, so a seed always gives the same faults in the same order.
"""

import os
import shutil
import signal

from processes import Failure, daemons, pause, report, retry, run
from swarm import LAYOUTS, MIB


def names(machines):
    return ", ".join(sorted(map(str, machines)))


def duration_s(random):
    """The longer ones outlast the timeouts of leases and locks."""
    return random.choice((1, 3, 6, 12))


def kill(swarm, random):
    victims, seconds = random.sample(swarm.others, random.choice((1, 1, 2, 4))), duration_s(random)
    report(f"kill {names(victims)} for {seconds} s")
    for machine in victims:
        machine.node.kill()
    pause(seconds)
    for node in [machine.launch() for machine in victims]:
        node.await_ready()


def freeze(swarm, random):
    victims, seconds = random.sample(swarm.machines, random.choice((1, 1, 2))), duration_s(random)
    report(f"freeze {names(victims)} for {seconds} s")
    for machine in victims:
        machine.node.process.send_signal(signal.SIGSTOP)
    pause(seconds)
    for machine in victims:
        machine.node.process.send_signal(signal.SIGCONT)


def drop_packets(receivers, senders):
    addresses = ", ".join(machine.address for machine in senders)
    rules = (
        f"table ip soak {{ chain input {{ type filter hook input priority 0; ip saddr {{ {addresses} }} drop; }}; }}"
    )
    for machine in receivers:
        run(*machine.inside("nft", rules))


def partition(swarm, random):
    """Clients still reach both sides. A machine on neither side reaches all others."""
    machines, seconds = random.sample(swarm.machines, len(swarm.machines)), duration_s(random)
    left_count, right_count = random.choice(((1, 4), (2, 3), (2, 2), (1, 1)))
    left, right = machines[:left_count], machines[-right_count:]
    report(f"partition {names(left)} from {names(right)} for {seconds} s")
    drop_packets(left, right)
    drop_packets(right, left)
    pause(seconds)
    for machine in left + right:
        run(*machine.inside("nft", "delete table ip soak"))


def fill(swarm, random):
    """Another program fills a disk. The manual allows a node to exit when it loses its reserve in this way."""
    machine, left_mib, seconds = random.choice(swarm.others), random.choice((0, 3, 24)), 3 + duration_s(random)
    report(f"fill the disk of {machine} for {seconds} s, leaving {left_mib} MiB")
    ballast = machine.disk / "ballast"
    daemons.remove(machine.node)
    with ballast.open("wb", buffering=0) as file:
        while shutil.disk_usage(machine.disk).free > left_mib * MIB:
            try:
                file.write(bytes(MIB))
            except OSError:
                break
    pause(seconds)
    os.remove(ballast)
    pause(1)
    if machine.node.is_running():
        daemons.append(machine.node)
        return
    if machine.node.process.returncode < 0 or "disk full" not in machine.node.last_line():
        raise Failure(f"{machine} has crashed on a full disk: {machine.node.last_line()}")
    report(f"{machine} has exited, and starts again: {machine.node.last_line()}")
    machine.launch().await_ready()


def replace(swarm, random):
    machine = random.choice(swarm.others)
    number = swarm.await_dispensable(machine)
    report(f"replace {machine} ({machine.role}) with an empty machine")
    machine.node.kill()
    shutil.rmtree(machine.data)
    retry(f"node {number} is removed", lambda: swarm.first.shoal("remove", number))
    swarm.join(machine, "--role", machine.role)


def change_roles(swarm, _):
    layout = next(layout for layout in LAYOUTS if layout != swarm.layout)
    report(f"change the roles to {', '.join(layout)}")
    swarm.set_layout(layout)


FAULTS = kill, freeze, partition, fill, replace, change_roles


def plan(random):
    """An endless series of rounds, each with every fault once."""
    while True:
        yield from random.sample(FAULTS, len(FAULTS))
