"""Opens a bucket to its callers, and compares their reads on both servers."""

import functools
import json
from collections import Counter
from collections.abc import Callable
from typing import Any, NamedTuple

from . import policies
from .policies import Caller, Rule, Statement
from .report import Report, progress
from .servers import ClientError, Server, in_parallel
from .settings import Bucket
from .state import State

POLICY_SIZE_MAX = 20 * 1024
FOLDERS_MAX = 20  # sampled in each class of objects


class Probe(NamedTuple):
    title: str
    operation: str
    old: dict[str, Any]  # the parameters for each server
    new: dict[str, Any]


@functools.lru_cache(maxsize=64)
def _client(server: Server, key: tuple[str, str] | None) -> Any:
    return server.client(key)


def _is_allowed(client: Any, bucket: str, operation: str, parameters: dict[str, Any]) -> bool:
    try:
        response = getattr(client, operation)(Bucket=bucket, **parameters)
    except ClientError as error:
        status: int = error.response["ResponseMetadata"]["HTTPStatusCode"]
        if status not in (403, 404, 416):  # 416: the object is empty
            raise
        return status != 403
    if "Body" in response:
        response["Body"].read()
    return True


class Access:
    """The constructor only translates."""

    def __init__(self, bucket: Bucket, keys: list[Caller], jobs: int, report: Report) -> None:
        self.bucket, self._jobs, self._report = bucket, jobs, report
        anonymous = policies.anonymous(bucket.policy, lambda text: report.note(f"{bucket.name}: {text}"))
        self._keys = {caller: self._translate(caller) for caller in keys}
        self._public = {anonymous: self._translate(anonymous)}
        self._probes: dict[str, Probe] = {}
        self._rules = set().union(*self._keys.values(), *self._public.values())
        if len(bucket.key_policy(policies.merge(self._keys, bucket.new_name))) > POLICY_SIZE_MAX:
            report.fail(f"{bucket.name}: the rights of its keys exceed 20 KiB; grant them with 'shoal key allow'")
            self._keys = {}
        if any(key == "aws:SourceIp" for rule in self._rules for _, key, _ in rule.conditions):
            report.line(f"warning: {bucket.name} tests addresses; behind a proxy, the gateway needs --trusted-proxy")

    def _translate(self, caller: Caller) -> set[Rule]:
        name = self.bucket.name
        return policies.rules_of(caller, name, lambda text: self._report.note(f"{name}: {caller.title}: {text}"))

    def summary(self) -> str:
        callers = (self._keys | self._public).items()
        titles = [caller.title for caller, rules in callers if any(rule.effect == "Allow" for rule in rules)]
        return ", ".join(["the root user", *titles])

    def choose_probes(self, state: State) -> None:
        """Samples each class of objects that the rules can distinguish. `state` has the bucket's listing."""
        rules = self._rules
        patterns = sorted({pattern for rule in rules for pattern in rule.keys} - {"*"})
        tested = [(key.partition("/")[2], value) for r in rules for _, key, values in r.conditions for value in values]
        seen, counts = set(), Counter[object]()
        self._add_listings("")
        for key, copy, is_current in state.listed_copies(self.bucket.new_name):
            folder, tags = key[: key.rfind("/") + 1], json.loads(copy.labels)[0]
            tagged = frozenset((k, v, policies.matches(v, tags[k])) for k, v in tested if k in tags)
            kind = is_current, tagged, tuple(policies.matches(pattern, key) for pattern in patterns)
            if (kind, folder) in seen or counts[kind] == FOLDERS_MAX:
                continue
            seen.add((kind, folder))
            counts[kind] += 1
            self._add_listings(folder)
            get = {"Key": key, "Range": "bytes=0-0"}
            if is_current:
                self._add(Probe(f"read {key}", "get_object", get, get))
            else:
                old, new = (get | {"VersionId": version} for version in (copy.old_id, copy.new_id))
                self._add(Probe(f"read an old version of {key}", "get_object", old, new))

    def _add(self, probe: Probe) -> None:
        self._probes[repr(probe)] = probe

    def _add_listings(self, folder: str) -> None:
        listing = {"Prefix": folder, "Delimiter": "/", "MaxKeys": 1}
        self._add(Probe(f"list '{folder}'", "list_objects_v2", listing, listing))
        self._add(Probe(f"list the versions in '{folder}'", "list_object_versions", listing, listing))

    def open_to_keys(self) -> None:
        self._open(self._keys, self.bucket.open_to_keys)

    def open_to_public(self) -> None:
        self._open(self._public, self.bucket.open_to_public)
        self._report.line(f"{self.bucket.name}: compared {len(self._probes)} reads by {len(self._keys) + 1} callers")

    def _open(self, rules: dict[Caller, set[Rule]], apply: Callable[[list[Statement]], None]) -> None:
        apply(policies.merge(rules, self.bucket.new_name))
        with progress(f"{self.bucket.name}: rights", len(rules), " callers") as bar:
            for caller in rules:
                if self._has_gained(caller):
                    rules[caller] = set()
                    apply(policies.merge(rules, self.bucket.new_name))
                    self._report.line(f"{self.bucket.name}: withdrew the copied rights of {caller.title}")
                bar.update()

    def _has_gained(self, caller: Caller) -> bool:
        bucket, gained = self.bucket, False
        old, new = _client(bucket.source, caller.key), _client(bucket.target, caller.key)

        def send(probe: Probe) -> tuple[str, bool, bool]:
            before = _is_allowed(old, bucket.name, probe.operation, probe.old)
            return probe.title, before, _is_allowed(new, bucket.new_name, probe.operation, probe.new)

        for title, before, after in sorted(in_parallel(self._jobs, send, self._probes.values())):
            if before != after:
                self._report.fail(f"{bucket.name}: {caller.title} may {title} only in {'Shoal' if after else 'MinIO'}")
                gained |= after
        return gained
