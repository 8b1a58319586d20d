"""The parts that all tests share: the manual's commands, a ledger of files, and the count of passed checks."""

import dataclasses
import json
import pathlib
import re

from guest import Guest

TOP = pathlib.Path(__file__).resolve().parents[2]
ACCESS_KEY, SECRET_KEY = "admin", "choose-a-long-secret"  # as in containers.md
CURL = "curl --silent --show-error --fail-with-body"

passed: list[str] = []


def ok(what: str) -> None:
    passed.append(what)
    print(f"ok    {what}", flush=True)


def from_manual(page: str, start: str) -> str:
    """Returns the first command of a page's examples that begins with `start`."""
    text = re.sub(r"^( *)\$ ", r"\1", (TOP / "cli/manual" / page).read_text(), flags=re.MULTILINE)
    blocks = re.findall(r"```(?:sh|console)\n(.*?)```", text, re.DOTALL)
    commands = re.findall(r"^ *([^\n]*<<END\n.*?\nEND|(?:[\\|]\n|[^\n])+)", "".join(blocks), re.DOTALL | re.MULTILINE)
    found = [command for command in commands if command.startswith(start)]
    assert found, f"{page} has no example that begins with '{start}'"
    return found[0]


@dataclasses.dataclass
class Route:
    """Commands that store the file /tmp/new as $name, and that print the stored file $name."""

    put: str
    get: str


def through_shoal(bucket: str) -> Route:
    return Route(f"shoal put /tmp/new {bucket}/$name", f"shoal cat {bucket}/$name")


def through_s3(port: int = 3900, secret: str = SECRET_KEY) -> Route:
    signature = f"--aws-sigv4 aws:amz:us-east-1:s3 --user {ACCESS_KEY}:{secret} -H x-amz-content-sha256:UNSIGNED-PAYLOAD"
    get = f"{CURL} {signature} http://127.0.0.1:{port}/photos/$name"
    return Route(f"{get} --upload-file /tmp/new", get)


class Ledger:
    """The digests of all acknowledged files. They are on the host, so no fault of the guest affects them."""

    def __init__(self, guest: Guest) -> None:
        self.guest = guest
        self.digests: dict[str, str] = {}

    def store(self, route: Route, size_bytes: int, name: str = "") -> None:
        name = name or f"file-{len(self.digests)}"
        script = f"name={name}; head -c {size_bytes} /dev/urandom >/tmp/new; {route.put} >&2; md5sum </tmp/new"
        self.digests[name] = self.guest.sh(script)

    def store_each_size(self, route: Route) -> None:
        """A file within the metadata, one of a single chunk, and one of two."""
        for size_bytes in [100, 70_000, 1_500_000]:
            self.store(route, size_bytes)

    def verify(self, route: Route) -> None:
        assert self.digests
        found = self.guest.sh(f"for name in {' '.join(self.digests)}; do {route.get} | md5sum; done")
        assert found.splitlines() == list(self.digests.values()), f"{route.get} returns other content"


def await_ok(guest: Guest, shoal: str = "shoal") -> tuple[str, list[str]]:
    """Waits for the status ok, and returns the swarm's identity and the sorted names of its members."""
    status = json.loads(guest.eventually(f"{shoal} status --json --all"))
    assert status["verdict"]["state"] == "ok", status["verdict"]
    return status["swarm"], sorted(member["name"] for member in status["members"] if member["state"] != "gone")


def await_upgrade(guest: Guest, state: str, shoal: str = "shoal") -> int:
    """Waits for a state of `shoal upgrade`, and returns the active protocol version."""
    return json.loads(guest.eventually(f"""{shoal} upgrade --json | grep -E '"state": *"({state})"'"""))["active"]


def check_dashboard(guest: Guest, login_command: str) -> None:
    dashboard, browser = "http://127.0.0.1:3901", f"{CURL} --cookie /tmp/cookies --cookie-jar /tmp/cookies"
    guest.refuses(f"{CURL} {dashboard}/api/overview", "401")
    (link,) = re.findall(r"http://\S+", guest.sh(login_command))
    assert "<html" in guest.sh(f"{browser} '{link}' >&2; {browser} {dashboard}")
    assert json.loads(guest.sh(f"{browser} {dashboard}/api/overview"))
