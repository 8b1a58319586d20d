"""Translates MinIO's policies into statements for one bucket of Shoal. It does no IO.

A policy is split into rules for one action each, which are merged again at the end. Where no exact translation exists,
an Allow is left out and a Deny is widened, so a caller can only lose rights.
"""

import dataclasses
import json
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

Statement = dict[str, Any]
Note = Callable[[str], None]

ARN = "arn:aws:s3:::"
USER = "${aws:username}"
OBJECT_ACTIONS = """
    AbortMultipartUpload BypassGovernanceRetention DeleteObject DeleteObjectTagging DeleteObjectVersion
    DeleteObjectVersionTagging GetObject GetObjectAttributes GetObjectLegalHold GetObjectRetention GetObjectTagging
    GetObjectVersion GetObjectVersionAttributes GetObjectVersionTagging ListMultipartUploadParts PutObject
    PutObjectLegalHold PutObjectRetention PutObjectTagging PutObjectVersionTagging""".split()
BUCKET_ACTIONS = """
    DeleteBucket DeleteBucketPolicy GetBucketCors GetBucketLocation GetBucketNotification
    GetBucketObjectLockConfiguration GetBucketPolicy GetBucketPolicyStatus GetBucketTagging GetBucketVersioning
    GetEncryptionConfiguration GetLifecycleConfiguration ListBucket ListBucketMultipartUploads ListBucketVersions
    PutBucketCors PutBucketNotification PutBucketObjectLockConfiguration PutBucketPolicy PutBucketTagging
    PutBucketVersioning PutEncryptionConfiguration PutLifecycleConfiguration""".split()
# MinIO checks another action for these.
CHECKED_AS = {
    "DeleteObjectVersion": "DeleteObject",
    "DeleteObjectVersionTagging": "DeleteObjectTagging",
    "GetObjectVersion": "GetObject",
    "GetObjectVersionTagging": "GetObjectTagging",
    "PutObjectVersionTagging": "PutObjectTagging",
}
# The condition keys that mean the same in both servers, and patterns of the actions that have them.
CONDITION_KEYS = {
    "aws:currenttime aws:epochtime aws:referer aws:securetransport aws:sourceip aws:useragent": "*",
    "s3:authtype s3:signatureversion s3:x-amz-content-sha256": "*",
    "s3:prefix s3:delimiter": "ListBucket*",
    "s3:max-keys": "ListBucket ListBucketVersions",
    "s3:existingobjecttag": "GetObject* *Object*Tagging",
    "s3:requestobjecttag s3:requestobjecttagkeys": "PutObject*",
    "s3:x-amz-metadata-directive s3:x-amz-server-side-encryption s3:x-amz-storage-class": "PutObject",
    "s3:x-amz-server-side-encryption-customer-algorithm": "PutObject GetObject GetObjectVersion",
}
ACTIONS_OF_KEY = {key: actions.split() for keys, actions in CONDITION_KEYS.items() for key in keys.split()}


@dataclasses.dataclass(eq=False)
class Caller:
    name: str  # the access key, and after the import the key's name in Shoal
    key: tuple[str, str] | None = dataclasses.field(repr=False)  # None for an anonymous caller
    user: str  # for a service account, its parent
    statements: list[Statement]
    limit: list[Statement] | None = None  # the own policy of a service account, which must allow a request too

    @property
    def title(self) -> str:
        return f"key {self.name}" if self.key else "an anonymous caller"

    @property
    def has_all_rights(self) -> bool:
        return _allows_all(self.statements) and (self.limit is None or _allows_all(self.limit))


class Rule(NamedTuple):
    effect: str
    action: str
    keys: tuple[str, ...]  # patterns; ("*",) for an action on the bucket
    negated: bool  # the rule is for all other keys
    conditions: frozenset[tuple[str, str, tuple[str, ...]]]  # operator, key and values


class Untranslatable(Exception):
    pass


def _listed(value: Any) -> list[Any]:
    if value is None:
        return []
    return value if isinstance(value, list) else [value]


def statements_of(policy: dict[str, Any]) -> list[Statement]:
    return _listed(policy.get("Statement"))


def anonymous(policy: dict[str, Any], note: Note) -> Caller:
    statements = []
    for statement in statements_of(policy):
        principal = statement["Principal"]
        if principal == "*" or "*" in _listed(principal.get("AWS")):
            statements.append(statement)
        else:
            note(f"the bucket policy's statement for {json.dumps(principal)}, which has no effect in MinIO")
    return Caller("*", None, "", statements)


def _allows_all(statements: list[Statement]) -> bool:
    if any(s["Effect"] == "Deny" for s in statements):
        return False
    plain = [s for s in statements if not s.get("Condition") and not s.get("NotAction")]
    return any("s3:*" in _listed(s.get("Action")) and ARN + "*" in _listed(s.get("Resource")) for s in plain)


def rights_beyond(caller: Caller, buckets: list[str]) -> list[str]:
    """The caller's rights that do not concern one of these buckets."""
    found = set()
    for statement in caller.statements if caller.limit is None else caller.limit:
        if statement["Effect"] != "Allow":
            continue
        found |= {action.split(":")[0] + " actions" for action in _listed(statement.get("Action"))} - {"s3 actions"}
        names = {resource.removeprefix(ARN).split("/")[0] for resource in _listed(statement.get("Resource"))}
        found |= {f"later buckets named {name}" for name in names - set(buckets)}
    return sorted(found)


def _rests(pattern: str, start: str) -> set[str]:
    """The patterns of which the rest of a text with this start must match one."""
    rests = {pattern}
    for character in start:
        fixed = (rest.lstrip("*") for rest in rests)
        rests = {rest for rest in rests if rest[:1] == "*"} | {
            rest[1:] for rest in fixed if rest[:1] in (character, "?")
        }
    return rests


def matches(pattern: str, text: str) -> bool:
    return any(not rest.strip("*") for rest in _rests(pattern, text))


def _names_action(statement: Statement, action: str) -> bool:
    def names(member: str) -> bool:
        patterns = _listed(statement.get(member))
        implied = action == "GetObject" and "s3:GetObjectVersion" in patterns
        return implied or any(matches(pattern, f"s3:{action}") for pattern in patterns)

    return (names("Action") or not statement.get("Action")) and not names("NotAction")


def _covers_action(statement: Statement, action: str) -> bool:
    checked = [CHECKED_AS.get(action, action)]
    if action == "ListBucketVersions":
        checked.append("ListBucket")
    if action == "DeleteObjectVersion" and statement["Effect"] == "Deny":
        checked.append(action)
    return any(_names_action(statement, name) for name in checked)


def _denies_one_listing(statement: Statement) -> bool:
    """MinIO lists versions if the policy as a whole allows either action."""
    is_partial = _names_action(statement, "ListBucket") != _names_action(statement, "ListBucketVersions")
    return statement["Effect"] == "Deny" and is_partial


def _expand(value: object, caller: Caller) -> str:
    text = value if isinstance(value, str) else json.dumps(value)
    if caller.key:
        text = text.replace(USER, caller.user).replace("${aws:userid}", caller.user)
    if "${" in text:
        raise Untranslatable(f"the variable in {text}")
    return text


def _scope(statement: Statement, action: str, caller: Caller, bucket: str) -> tuple[tuple[str, ...], bool]:
    """Returns the `keys` and `negated` of a rule. There are no keys if the statement does not concern the bucket."""
    negated = not statement.get("Resource")
    resources = [arn.removeprefix(ARN) for arn in _listed(statement.get("NotResource" if negated else "Resource"))]
    patterns = [_expand(p, caller) for p in resources if _rests(p.split("${")[0] + "*", bucket + "/")]
    keys = {rest for pattern in patterns for rest in _rests(pattern, bucket + "/") if rest}
    if action in BUCKET_ACTIONS:
        # Unlike AWS, MinIO lets BUCKET/* in a user's policy match the bucket itself.
        name = bucket + "/" if caller.key else bucket
        keys = {"*" for pattern in patterns if pattern == bucket or matches(pattern, name)}
    if keys and "*" not in keys:
        return tuple(sorted(keys)), negated
    return ("*",) if resources and bool(keys) != negated else (), False


def _holds_without_key(operator: str, values: tuple[str, ...]) -> bool:
    if operator == "Null":
        return "true" in values
    if operator.startswith("For"):
        raise Untranslatable(f"the operator {operator} for an action that lacks its key")
    return operator.startswith("StringNot")


def _tag_key(key: str, action: str) -> str:
    """MinIO has one set of tags for all these keys: those of a put, and otherwise those of the object."""
    if action.startswith("PutObject"):
        return key.replace("s3:ExistingObjectTag/", "s3:RequestObjectTag/")
    if key == "s3:RequestObjectTagKeys" and any(matches(p, action) for p in ACTIONS_OF_KEY["s3:existingobjecttag"]):
        raise Untranslatable(f"the condition on {key} outside a put")
    return key.replace("s3:RequestObjectTag/", "s3:ExistingObjectTag/")


def _with_conditions(rule: Rule, statement: Statement, caller: Caller) -> Rule | None:
    """Returns None if the conditions never hold for the rule's action."""
    conditions = set()
    for operator, tests in (statement.get("Condition") or {}).items():
        for key, given in tests.items():
            values = tuple(sorted(_expand(value, caller) for value in _listed(given)))
            key = _tag_key(key, rule.action)
            actions = ACTIONS_OF_KEY.get(key.lower().split("/")[0])
            # MinIO negates a qualified operator as a whole, and its NumericNot and DateNot fail for a missing key.
            differs = "Not" in operator and not operator.startswith(("StringNot", "NotIp"))
            if not actions or differs or "Binary" in operator:
                raise Untranslatable(f"the condition {operator} on {key}")
            if any(matches(pattern, rule.action) for pattern in actions):
                conditions.add((operator, key, values))
            elif not _holds_without_key(operator, values):
                return None
    return rule._replace(conditions=frozenset(conditions))


def _split(statements: list[Statement], caller: Caller, bucket: str, note: Note) -> Iterator[Rule]:
    for statement in statements:
        for action in OBJECT_ACTIONS + BUCKET_ACTIONS:
            if not _covers_action(statement, action):
                continue
            rule = Rule(statement["Effect"], action, ("*",), False, frozenset())
            try:
                keys, negated = _scope(statement, action, caller, bucket)
                rule = rule._replace(keys=keys, negated=negated)
                if keys and (exact := _with_conditions(rule, statement, caller)):
                    yield exact
                    if action == "ListBucketVersions" and _denies_one_listing(statement):
                        note("listing versions despite a Deny of either ListBucket or ListBucketVersions")
            except Untranslatable as part:
                if rule.effect == "Deny":
                    note(f"{part}; its Deny applies without conditions")
                    yield rule
                else:
                    note(f"an Allow with {part}")


def _common_pattern(a: str, b: str) -> str | None:
    starts = [pattern.replace("?", "*").split("*")[0] for pattern in (a, b)]
    for outer, inner, start in ((a, b, starts[0]), (b, a, starts[1])):
        if outer == inner or (outer == start + "*" and inner.startswith(start)):
            return inner
        if outer == start:
            return outer if matches(inner, outer) else None
    if starts[0].startswith(starts[1]) or starts[1].startswith(starts[0]):
        raise Untranslatable(f"the keys that match both {a} and {b}")
    return None


def _intersect(a: Rule, b: Rule) -> Rule:
    conditions = a.conditions | b.conditions
    if len({condition[:2] for condition in conditions}) < len(conditions):
        raise Untranslatable("different conditions on one key")
    for outer, inner in ((a, b), (b, a)):
        if outer.keys == ("*",) or outer == inner:
            return inner._replace(conditions=conditions)
    if a.negated or b.negated:
        raise Untranslatable("NotResource")
    keys = {common for x in a.keys for y in b.keys if (common := _common_pattern(x, y))}
    return a._replace(keys=tuple(sorted(keys)), conditions=conditions)


def rules_of(caller: Caller, bucket: str, note: Note) -> set[Rule]:
    rules = set(_split(caller.statements, caller, bucket, note))
    if caller.limit is None:
        return rules
    limits = set(_split(caller.limit, caller, bucket, note))
    result = {rule for rule in rules | limits if rule.effect == "Deny"}
    for a, b in [(a, b) for a in rules - result for b in limits - result if a.action == b.action]:
        try:
            result.add(_intersect(a, b))
        except Untranslatable as part:
            note(f"an Allow of both the service account and its user, with {part}")
    return {rule for rule in result if rule.keys}


def _body(rule: Rule, caller: Caller, bucket: str) -> Statement:
    """The variable for the key's name lets all users of a policy for home folders share its statements."""

    def general(pattern: str) -> str:
        return "/".join(USER if caller.key and part == caller.name else part for part in pattern.split("/"))

    resources = [f"{ARN}{bucket}/{general(key)}" for key in rule.keys]
    body: Statement = {"Effect": rule.effect}
    body["NotResource" if rule.negated else "Resource"] = resources if rule.action in OBJECT_ACTIONS else [ARN + bucket]
    for operator, key, values in sorted(rule.conditions):
        body.setdefault("Condition", {}).setdefault(operator, {})[key] = [
            general(value) if key == "s3:prefix" else value for value in values
        ]
    return body


def merge(rules: dict[Caller, set[Rule]], bucket: str) -> list[Statement]:
    """Returns few statements for these rules, because a policy has at most 20 KiB."""
    principals = defaultdict(list)
    for caller, own in rules.items():
        actions = defaultdict(set)
        for rule in own:
            actions[json.dumps(_body(rule, caller, bucket))].add(rule.action)
        for body, names in actions.items():
            is_all = names in (set(OBJECT_ACTIONS), set(BUCKET_ACTIONS)) and "NotResource" not in json.loads(body)
            principals[body, ("*",) if is_all else tuple(sorted(names))].append(caller.name)
    return [
        json.loads(body) | {"Principal": {"AWS": sorted(callers)}, "Action": [f"s3:{name}" for name in listed]}
        for (body, listed), callers in sorted(principals.items())
    ]
