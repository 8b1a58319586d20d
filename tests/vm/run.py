"""Tests the Debian package under systemd, the image under Docker and the chart under Kubernetes. See README.md."""

import argparse
import pathlib
import shutil
import time
from collections.abc import Callable
from typing import Any

import chart
import chart_settings
import checks
import cluster
import compose
import container
import disks
import package
from guest import Guest, enter_private_network, run

PACKAGING = checks.TOP / "cli/packaging"
TESTS = {
    "disks": disks.test_disks,
    "service": package.test_service,
    "upgrade": package.test_upgrade,
    "container": container.test_container,
    "container-upgrade": container.test_container_upgrade,
    "one-node": compose.test_one_node,
    "three-nodes": compose.test_three_nodes,
    "compose-upgrade": compose.test_compose_upgrade,
}
# These run last, because the guest remains a machine of the cluster.
CLUSTER_TESTS = {"chart": chart.test_chart, "chart-settings": chart_settings.test_settings}


def collect_inputs(new: pathlib.Path, old: pathlib.Path, inputs: pathlib.Path) -> None:
    shutil.copytree(PACKAGING / "compose", inputs / "compose", ignore=shutil.ignore_patterns(".env"))
    shutil.copy(new, inputs)
    shutil.copy(old, inputs / "old.deb")

    # The Dockerfile's first stage needs a network, so the host stages the image's files in its place.
    for age, deb in [("new", new), ("old", old)]:
        run("sh", PACKAGING / "stage_image.sh", deb, inputs / "image")
        run("tar", "--create", "--remove-files", "--file", inputs / f"{age}-image.tar", "-C", inputs, "image")
    last_stage = (PACKAGING / "Dockerfile").read_text().split("\nFROM ")[-1]
    (inputs / "Dockerfile").write_text(f"FROM staged AS build\nFROM {last_stage}")


def create_guest(args: argparse.Namespace) -> Guest:
    work = args.work.resolve()
    system, folder = work / "debian", work / "run"
    if not system.exists():
        work.mkdir(parents=True, exist_ok=True)
        run("sh", checks.TOP / "tests/vm/prepare.sh", system)
    shutil.rmtree(folder, ignore_errors=True)
    collect_inputs(args.new, args.old, folder / "inputs")
    if CLUSTER_TESTS.keys() & args.only:
        shutil.copytree(args.old_chart, folder / "old-chart")
        cluster.add_inputs(folder / "inputs")
    enter_private_network()
    return Guest(system, folder / "inputs", folder, use_kvm=not args.no_kvm)


def run_tests(tests: dict[str, Callable[[Any], None]], names: list[str], subject: object, started: float) -> None:
    for name in filter(tests.get, names):
        print(f"--- {name}, at {time.monotonic() - started:.0f} s", flush=True)
        tests[name](subject)


def main() -> None:
    names = [*TESTS, *CLUSTER_TESTS]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("new", type=pathlib.Path, help="the package to test, under the name that the build gives it")
    parser.add_argument("old", type=pathlib.Path, help="the package of the last release")
    parser.add_argument("old_chart", type=pathlib.Path, help="the chart of the last release")
    parser.add_argument("--only", nargs="+", choices=names, default=names, help="run only these tests")
    parser.add_argument("--work", type=pathlib.Path, default=checks.TOP / "build/vm", help="keep the disks here")
    parser.add_argument("--no-kvm", action="store_true", help="emulate the processor, also if /dev/kvm opens")
    args = parser.parse_args()
    started = time.monotonic()
    guest = create_guest(args)
    print(f"The transcript is in {guest.transcript.name}.")
    try:
        if TESTS.keys() & args.only:
            guest.boot()
            run_tests(TESTS, args.only, guest, started)
            guest.shut_down()
        if CLUSTER_TESTS.keys() & args.only:
            with cluster.Cluster(guest) as kubernetes:
                kubernetes.start()
                run_tests(CLUSTER_TESTS, args.only, kubernetes, started)
    finally:
        guest.cut_power()
    print(f"PASS: {len(checks.passed)} checks in {time.monotonic() - started:.0f} s")


if __name__ == "__main__":
    main()
