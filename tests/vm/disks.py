"""The layout of servers.md on block devices: three hosts of two disks, in one machine. rack3 has no SSD."""

import json

import package
from checks import Ledger, await_ok, from_manual, ok, through_shoal
from guest import Guest

DISKS = ["d1", "d2", "d3", "d4", "d5", "d6"]
MEMBERS = [f"guest-{disk}" for disk in DISKS]
ARCHIVE = through_shoal("archive")


def format_and_mount(guest: Guest, device: str, name: str) -> None:
    mkfs = "mkfs.xfs -f" if name in ["d2", "d6"] else "mkfs.ext4 -F"
    guest.sh(f"{mkfs} -q -L {name} /dev/disk/by-id/virtio-{device}; udevadm settle; mount /mnt/{name}")


def running(guest: Guest) -> list[str]:
    states = guest.attempt("systemctl is-active " + " ".join(f"shoal@{disk}" for disk in DISKS)).stdout.split()
    return [disk for disk, state in zip(DISKS, states, strict=True) if state == "active"]


def number_of(guest: Guest, disk: str) -> int:
    members = json.loads(guest.sh("shoal status --json"))["members"]
    (number,) = (member["node"] for member in members if member["name"] == f"guest-{disk}")
    return number


def await_shards(guest: Guest, directory: str) -> None:
    """Each disk has a quarter of the large file."""
    guest.eventually(f"test $(du --summarize --block-size 1 {directory} | cut -f 1) -ge 2000000")


def set_up(guest: Guest) -> None:
    package.install(guest)
    for name in ["ssd", *DISKS]:
        guest.sh(f"mkdir -p /mnt/{name}; echo 'LABEL={name} /mnt/{name} auto nofail 0 2' >>/etc/fstab")
        format_and_mount(guest, name, name)
    guest.sh(from_manual("servers.md", "sudo shoal setup --replicas") + " --arcs 8")
    ticket = guest.sh(from_manual("servers.md", "sudo shoal invite"))
    join = from_manual("servers.md", "sudo shoal setup --join").replace("/d1", "/d3").replace("/d2", "/d4")
    guest.sh(join.replace("TICKET", ticket))
    guest.sh(f"sudo shoal setup --join {ticket} --host rack3 --disk /mnt/d5 --disk /mnt/d6")
    guest.sh(from_manual("servers.md", "sudo shoal bucket create"))


def replace_beside_ssd(guest: Guest) -> None:
    replace = from_manual("servers.md", "sudo shoal setup --disk /mnt/d1 --ssd")
    guest.sh(from_manual("servers.md", "sudo systemctl stop"))
    guest.refuses(replace, "no disk is mounted there")
    format_and_mount(guest, "spare", "d1")
    guest.refuses(replace.removesuffix("--replace"), "add --replace")
    guest.sh(replace)
    await_shards(guest, "/mnt/d1/shoal-chunks")


def replace_with_node(guest: Guest) -> None:
    guest.sh("sudo systemctl stop shoal@d5; sudo umount /mnt/d5")
    format_and_mount(guest, "d5", "d5")
    guest.refuses("sudo shoal setup --disk /mnt/d5", "'shoal remove', and add --replace")
    guest.sh("shoal remove guest-d5")
    guest.sh("sudo shoal setup --disk /mnt/d5 --replace")
    await_shards(guest, "/mnt/d5/shoal/chunks")


def test_disks(guest: Guest) -> None:
    set_up(guest)
    swarm = await_ok(guest)
    assert swarm[1] == MEMBERS
    ok("setup --disk starts a node on each of six disks")
    files = Ledger(guest)
    files.store_each_size(ARCHIVE)
    files.store(ARCHIVE, 8_000_000)
    for directory in ["/mnt/d1/shoal-chunks", "/mnt/d2/shoal-chunks", "/mnt/d5/shoal/chunks", "/mnt/d6/shoal/chunks"]:
        await_shards(guest, directory)
    assert guest.sh("cd /mnt/ssd; echo shoal-*") == "shoal-d1 shoal-d2 shoal-d3 shoal-d4"
    numbers = {disk: number_of(guest, disk) for disk in ["d1", "d5"]}
    ok("the chunks are on ext4 and XFS, and the data directories on the SSD")

    guest.shut_down()
    guest.boot()
    assert running(guest) == DISKS and await_ok(guest) == swarm
    files.verify(ARCHIVE)
    ok("after a reboot, all nodes start")

    guest.cut_power()
    guest.boot(missing_disk="d1")
    assert running(guest) == DISKS[1:] and guest.sh("ls -A /mnt/d1") == ""
    guest.eventually(f"(shoal status || test $? = 7) | grep 'node {numbers['d1']} .*unreachable'")
    files.store(ARCHIVE, 1_500_000)
    files.verify(ARCHIVE)
    ok("a disk is missing after a power cut: its node stays down, status names it, and the others serve")

    replace_beside_ssd(guest)
    assert await_ok(guest) == swarm and number_of(guest, "d1") == numbers["d1"]
    ok("--replace refills a new disk beside the SSD, and the node keeps its identity")
    replace_with_node(guest)
    assert await_ok(guest) == swarm and number_of(guest, "d5") != numbers["d5"]
    ok("without an SSD, --replace joins a new node of the same name")

    guest.eventually("shoal ok-to-stop --host rack2")
    guest.sh("systemctl stop shoal@d3 shoal@d4")
    files.verify(ARCHIVE)
    ok("with a host stopped, both new disks take part in serving all files")
    package.purge(guest)
    guest.sh("umount /mnt/*; sed -i /nofail/d /etc/fstab; wipefs --all /dev/disk/by-id/virtio-spare")
