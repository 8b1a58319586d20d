"""The checks of test_slow_every_command.sh.

A case is one line with one login and one kind of bucket. All names of a case contain its id, so one comparison of the
whole state at the end finds the cases that have changed something.
"""

import json
import os
import re
import shlex
import subprocess
import sys
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

SHOAL = os.environ["SHOAL"]
WORK = Path.cwd()
LIMIT = 120  # seconds, for one command
SANITIZER_STATUS = 99

KINDS = {"flat": "", "files": "layout=fs", "sealed": "--encrypt", "sse": "sse=required", "missing": None}
BUCKETS = ["plain", *(kind for kind in KINDS if kind != "missing")]


def prefixes(option: str, folder: str) -> str:
    return " ".join(f"--{option} {top}{folder}/" for top in ["", *(f"{bucket}/" for bucket in BUCKETS)])


# The options of 'invite --client'. A member has none. A keyless client has no key of an encrypted bucket.
LOGINS = {
    "member": None,
    "keyless-member": None,
    "admin": "--allow admin",
    "writer": "--allow write",
    "keyless-writer": "--allow write",
    "reader": "--allow read",
    "monitor": "--allow monitor",
    "revoked": "--allow write",
    "elsewhere": "--prefix elsewhere/",
    "both-folders": f"{prefixes('prefix', 'from')} {prefixes('prefix', 'to')}",
    "only-source": prefixes("prefix", "from"),
    "only-target": prefixes("prefix", "to"),
    "reads-source": f"{prefixes('prefix', 'from')} {prefixes('prefix', 'to')} {prefixes('write-prefix', 'to')}",
    "reads-target": f"{prefixes('prefix', 'from')} {prefixes('prefix', 'to')} {prefixes('write-prefix', 'from')}",
}

# {source} and the local directory "tree" have the files a, b and sub/c, and {target} is empty. Both are in the case's
# kind of bucket, and {plain_source} and {plain_target} are in an ordinary one. {create} creates the bucket {own} of
# that kind, and {client} is a client. A member first runs the steps before the last "; ".
BUCKET_LINES = """
put tree/a {target}/a
put tree/a tree/b {target}/
put -r tree {target}
get {source}/a new
get {source}/a {source}/b tree
get -r {source} new
cat {source}/a
sync --delete tree {source}
sync --back --delete tree {source}
sync --two-way tree {source}
sync --folders {source} {target}
sync --folders {plain_source} {target}
get -r {source} new; check --download new {source}
cp {source}/a {target}/a
cp {source}/a {source}/b {target}/
cp -r {source} {target}
cp -r {source} {plain_target}
cp -r {plain_source} {target}
mv {source}/a {target}/a
mv {source}/a {plain_target}/a
mv -r {source} {target}
mv -r {source} {plain_target}
mv -r {plain_source} {target}
compose {target}/a {source}/a {source}/b
ls -l {source}/
du {source}/
stat {source}/a
share {source}/a
rm {source}/a
rm -r {source}
rm -r --now {source}
undo {source}/a
rm -r {source}; undo -r {source}
txn transaction
lock --guard {source}/a to/{id} -- true
mount {source} empty
run --detach --pool {id} --in {source}/a --out {target}/a -- true
rm --now {source}/a; restore ../../backup {source}/a
restore --to-folder {target} ../../backup {plain_source}/a
bucket stat {bucket}
bucket key export {bucket}
{create}
{create}; bucket set {own} files=5
{create}; bucket rm {own}
{create}; notifications rm {own}
{create}; snapshot create {own} first
snapshot ls {bucket}
key new {id}; key allow --read {id} {source}/
"""
OTHER_LINES = """
invite --client --name {id}
client show reader
client set {client} --allow read
client revoke {client}
key new {id}
key new {id}; key show {id}
key new {id}; key rotate {id}
key new {id}; key allow --create-buckets {id}; key deny --create-buckets {id}
key new {id}; key rm {id}
bucket create {id} layout=fs; snapshot create {id} first; snapshot rm {id} first
bucket create {id} layout=fs; snapshot create {id} first; put tree/a {id}/; snapshot rollback {id} first
kv put to/{id} k v
kv put to/{id} k v; kv get to/{id} k
kv put to/{id} k v; kv ls to/{id}
kv put to/{id} k v; kv rm to/{id} k
kv put to/{id} k v; space stat to/{id}
kv put to/{id} k v; space set to/{id} size=1MiB
kv put to/{id} k v; space compact to/{id}
kv put to/{id} k v; space rm --all to/{id}
kv put to/{id} k v; backup --space to/{id} saved
counter add to/{id}
counter set to/{id} 2
counter add to/{id}; counter get to/{id}
lock to/{id} -- true
semaphore --limit 2 to/{id} -- true
elect to/{id} -- true
barrier --parties 1 to/{id}
queue push to/{id} v
queue push to/{id} v; queue ls to/{id}
queue push to/{id} v; queue pop to/{id}
queue push to/{id} v; queue take --ttl 1h to/{id}
service register {id} 127.0.0.1:1
service register {id} 127.0.0.1:1; service resolve {id}
service register {id} 127.0.0.1:1; service deregister {id} 127.0.0.1:1
job add j --pool {id} --cron @yearly -- true
job add j --pool {id} --cron @yearly -- true; job show j --pool {id}
job add j --pool {id} --cron @yearly -- true; job rm j --pool {id}
"""
ALWAYS_FAILING = {"{create}; notifications rm {own}"}  # Only an S3 client can create such rules.
# The other commands whose synopsis has one of these words.
NAME_WORDS = r"\b(NAME|FOLDER|BUCKET|PREFIX|SPACE)\b"
WITHOUT_STORED_NAME = {
    "agent": "an agent",
    "dns": "a domain",
    "etcd": "the space of a server, which runs until it is stopped",
    "login": "a login",
    "logout": "a login",
    "node": "a host",
    "reclaim": "a key in an old data directory",
    "s3": "a domain",
    "serve": "the buckets of a node that it runs",
    "set": "a node",
    "sse-key": "a key in a local file",
    "web": "a host",
}


def shoal(line: str, directory: Path = WORK, text: str = "") -> str:
    """Runs a command as a member with all keys. It must succeed."""
    result = subprocess.run(
        [SHOAL, *shlex.split(line)], cwd=directory, input=text, capture_output=True, text=True, timeout=LIMIT
    )
    assert result.returncode == 0, (line, result)
    return result.stdout


def log_in(name: str, options: str) -> str:
    return shoal("login --print", text=shoal(f"invite --client --name {name} {options}"))


def environment_of(login: str) -> dict[str, str]:
    environment = dict(os.environ)
    if options := LOGINS[login]:
        del environment["SHOAL_DATA"]
        environment["SHOAL_CREDENTIALS"] = log_in(login, options)
    if login.startswith("keyless"):
        del environment["SHOAL_S3_SSE_KEYS_FILE"]
        environment["XDG_CONFIG_HOME"] = str(WORK / "keyless")
    return environment


def write_tree(root: Path, text: str) -> None:
    (root / "sub").mkdir(parents=True, exist_ok=True)
    for path in "a", "b", "sub/c":
        (root / path).write_text(text)


@dataclass
class Case:
    id: str
    line: str
    login: str
    kind: str
    status: int = 0
    errors: str = ""

    @property
    def directory(self) -> Path:
        return WORK / "cases" / self.id

    def expand(self, text: str) -> str:
        bucket = self.id if self.kind == "missing" else self.kind
        return text.format(
            id=self.id,
            client=self.id,
            own=self.id,
            bucket=bucket,
            create=f"bucket create {self.id} {KINDS[self.kind] or ''}",
            source=f"{bucket}/from/{self.id}",
            target=f"{bucket}/to/{self.id}",
            plain_source=f"plain/from/{self.id}",
            plain_target=f"plain/to/{self.id}",
        )

    def write_sources(self, text: str) -> None:
        for word, bucket in ("{source}", self.kind), ("{plain_source}", "plain"):
            if word in self.line:
                write_tree(WORK / "sources" / bucket / self.id, text)

    def prepare(self) -> None:
        self.directory.mkdir(parents=True)
        if "tree" in self.line:
            write_tree(self.directory / "tree", "local")
        if self.line.startswith("mount"):
            (self.directory / "empty").mkdir()
        if self.line.startswith("txn"):
            steps = [{"put": "k", "value": "v"}, {"file": self.expand("{target}/a"), "text": "t"}]
            (self.directory / "transaction").write_text(json.dumps({"space": f"to/{self.id}", "then": steps}))
        if "{client}" in self.line:
            log_in(self.id, "")
        for step in self.line.split("; ")[:-1] if self.kind != "missing" else []:
            shoal(self.expand(step), self.directory)

    def run(self, environment: dict[str, str]) -> None:
        arguments = [SHOAL, *shlex.split(self.expand(self.line.split("; ")[-1]))]
        with (WORK / "cases" / f"{self.id}.errors").open("w+") as errors:  # A mount would keep a pipe open.
            streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "stderr": errors}
            try:
                self.status = subprocess.call(
                    arguments, cwd=self.directory, env=environment, start_new_session=True, timeout=LIMIT, **streams
                )
            finally:
                if os.path.ismount(self.directory / "empty"):
                    subprocess.run(["fusermount3", "-uz", self.directory / "empty"], check=True)
            errors.seek(0)
            self.errors = errors.read()

    def __str__(self) -> str:
        return f"{self.login}, {self.kind}: {self.expand(self.line)}: status {self.status}\n{self.errors}"


def is_distinct(login: str, kind: str) -> bool:
    """A key matters only where files are encrypted, and no prefix covers a missing bucket."""
    if login.startswith("keyless"):
        return kind in ("sealed", "sse")
    return kind != "missing" or "--prefix plain/" not in (LOGINS[login] or "")


def all_cases() -> list[Case]:
    rows = [(line, kind) for line in BUCKET_LINES.strip().splitlines() for kind in KINDS]
    rows += [(line, "flat") for line in OTHER_LINES.strip().splitlines()]
    cells = [(line, login, kind) for line, kind in rows for login in LOGINS if is_distinct(login, kind)]
    return [Case(f"case{number:04}", *cell) for number, cell in enumerate(cells)]


def state() -> set[str]:
    listings = [f"ls -r --versions --json {bucket}/" for bucket in BUCKETS]
    listings += ["bucket ls --json", "space ls --json", "key ls --json", "client ls --json", "invite --list --json"]
    rows = {json.dumps(row) for line in listings for row in json.loads(shoal(line))}
    for bucket in json.loads(shoal("bucket ls --json")):
        if bucket.get("layout") == "fs":
            rows.add(bucket["name"] + shoal(f"snapshot ls {bucket['name']}"))
    for path in (WORK / "cases").glob("*/**/*"):
        rows.add(f"{path} {path.read_bytes() if path.is_file() else None!r}")
    return rows


def check_that_no_command_is_forgotten() -> None:
    commands = re.findall(r"^  shoal (\S+)", shoal("help"), re.MULTILINE)
    synopses = {command: shoal(f"help {command}").split("\n\n")[1] for command in commands}
    with_names = {command for command, synopsis in synopses.items() if re.search(NAME_WORDS, synopsis)}
    tested = {line.split("; ")[-1].split()[0] for line in (BUCKET_LINES + OTHER_LINES).splitlines() if line}
    assert with_names - tested == WITHOUT_STORED_NAME.keys(), (with_names - tested) ^ WITHOUT_STORED_NAME.keys()


def prepare_swarm(cases: list[Case]) -> None:
    shoal("sse-key add keys first")
    os.environ["SHOAL_S3_SSE_KEYS_FILE"] = str(WORK / "keys")
    os.environ["SHOAL_JOB_KEY"] = str(WORK / "job.key")
    shoal("job key")
    for bucket in BUCKETS:
        shoal(f"bucket create {bucket} {KINDS.get(bucket, '')}")
    for text in "old", "current":
        for case in cases:
            if text == "current" or re.search("undo|restore", case.line):
                case.write_sources(text)
        for bucket in BUCKETS:
            if (WORK / "sources" / bucket).exists():
                shoal(f"put -r sources/{bucket} {bucket}/from")
        if text == "old":
            shoal("backup backup")


def is_expected_change(case: Case, row: str) -> bool:
    # A two-way sync may fetch files although it cannot store any, and it records its failure for 'sync --status'.
    if "--two-way" not in case.line:
        return False
    return row.startswith(str(case.directory)) or '/.shoal-sync"' in row


def find_faults(cases: list[Case], changes: set[str]) -> list[str]:
    changes_of = defaultdict(list)
    for row in sorted(changes):
        for case_id in set(re.findall(r"case\d{4}", row)):
            changes_of[case_id].append(row)
    working = {case.line for case in cases if case.status == 0} | ALWAYS_FAILING
    faults = []
    for case in cases:
        changed = [row for row in changes_of[case.id] if not is_expected_change(case, row)]
        if not 0 <= case.status < SANITIZER_STATUS:
            faults.append(f"crashed: {case}")
        elif case.status != 0 and changed:
            faults.append(f"failed after a change: {case}{changed}")
        elif case.line not in working and case.login == "member":
            faults.append(f"never succeeded: {case}")
    return faults


def main() -> None:
    check_that_no_command_is_forgotten()
    cases = all_cases()
    prepare_swarm(cases)
    environments = {login: environment_of(login) for login in LOGINS}
    shoal("client revoke revoked")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(Case.prepare, cases))
        before = state()
        list(pool.map(lambda case: case.run(environments[case.login]), cases))
    faults = find_faults(cases, before ^ state())
    for case in cases:
        if case.line.startswith("service register"):  # Its background process would outlive the swarm.
            subprocess.run([SHOAL, "service", "deregister", case.id, "127.0.0.1:1"], capture_output=True, timeout=LIMIT)
    print(*faults, f"{len(cases)} cases, of which {sum(case.status != 0 for case in cases)} were refused", sep="\n")
    sys.exit(1 if faults else 0)


if __name__ == "__main__":
    main()
