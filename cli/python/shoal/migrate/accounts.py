"""Reads MinIO's users, groups and service accounts, and imports their keys."""

import io
import json
import zipfile
from typing import Any

from .policies import Caller, statements_of
from .report import MigrationError, Report
from .servers import Server, shoal
from .state import State

EVERYTHING = [{"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::*"}]
NEVER = ("1970-", "0001-")  # MinIO's expiration of a key that does not expire


def _export(source: Server) -> dict[str, Any]:
    try:
        archive = zipfile.ZipFile(io.BytesIO(source.get("minio/admin/v3/export-iam")))
    except (MigrationError, zipfile.BadZipFile) as error:
        raise MigrationError(f"cannot read MinIO's users; check its URL and root user: {error}") from error
    return {path.stem: json.loads(path.read_bytes() or "{}") for path in zipfile.Path(archive, "iam-assets/").iterdir()}


def _statements_of_user(iam: dict[str, Any], user: str, report: Report) -> list[dict[str, Any]]:
    mappings = [iam["user_mappings"].get(user, {})]
    for name, group in iam["groups"].items():
        if user not in (group["members"] or ()):
            continue
        if group["status"] != "enabled":
            report.note(f"key {user}: its rights, all of which MinIO suspends while its group {name} is disabled")
            return []
        mappings.append(iam["group_mappings"].get(name, {}))
    names = {name.strip() for mapping in mappings for name in mapping.get("policy", "").split(",")}
    return [statement for name in sorted(names) for statement in statements_of(iam["policies"].get(name, {}))]


def read(source: Server, report: Report) -> list[Caller]:
    """Returns the keys that can be imported. The first is the root user."""
    iam, root = _export(source), source.root[0]
    if root in iam["users"] or root in iam["svcaccts"]:
        raise MigrationError(f"{root} is not MinIO's root user, and would gain all rights; set MINIO_ROOT_USER")
    users = {root: Caller(root, source.root, root, EVERYTHING)}
    for name, user in iam["users"].items():
        if user["status"] == "enabled":
            users[name] = Caller(name, (name, user["secretKey"]), name, _statements_of_user(iam, name, report))
        else:
            report.note(f"key {name}: it is disabled")
    for name in sorted({*iam.get("stsuser_mappings", ()), *iam["group_mappings"].keys() - iam["groups"].keys()}):
        report.note(f"the rights of {name}: Shoal has no LDAP or OpenID")

    callers = list(users.values())
    for name, account in iam["svcaccts"].items():
        parent, policy = users.get(account["parent"]), account.get("sessionPolicy") or {}
        if account["status"] not in ("on", "enabled"):
            report.note(f"key {name}: it is disabled")
        elif not parent:
            report.note(f"key {name}: its user {account['parent']} is disabled or external")
        elif account.get("expiration") and not account["expiration"].startswith(NEVER):
            report.note(f"key {name}: it expires, which Shoal's keys cannot")
        else:
            limit = statements_of(policy) if any(policy.values()) else None
            callers.append(Caller(name, (name, account["secretKey"]), parent.user, parent.statements, limit))
    return callers


def remove_keys(callers: list[Caller], command: list[str], state: State, report: Report, *, dry_run: bool) -> None:
    """Removes the keys that an earlier run has imported, and that are not among the callers."""
    invalid = state.facts("key").keys() - {caller.name for caller in callers}
    for key in json.loads(shoal(command, "key", "ls", "--json")):
        if key["access_key"] not in invalid:
            continue
        if not dry_run:
            shoal(command, "key", "rm", key["name"])
        outcome = "would be removed" if dry_run else "removed"
        report.line(f"key {key['access_key']}: {outcome}, because it is no longer valid in MinIO")


def import_keys(callers: list[Caller], command: list[str], state: State, report: Report) -> list[Caller]:
    """Returns the callers that now have a key, with their names in Shoal. Only the migration's own keys are changed."""
    present = {key["access_key"]: key for key in json.loads(shoal(command, "key", "ls", "--json"))}
    own, imported = state.facts("key"), []
    for key in present.values():
        if any(right["bucket"] == "*" for right in key["rights"]):
            report.line(f"warning: Shoal's key {key['name']} has a rule for all buckets, including the moved ones")

    for caller in callers:
        assert caller.key
        access_key, secret_key = caller.key
        options = ["--replace"] if access_key in own else []
        if access_key not in present:
            state.remember("key", access_key, "")
        try:
            key = json.loads(shoal(command, "key", "import", "--json", *options, "--", access_key, stdin=secret_key))
        except MigrationError as error:
            if caller is callers[0]:
                raise
            report.fail(f"key {access_key}: {error}")
            continue
        caller.name = key["name"]
        if caller.has_all_rights != key["create_buckets"] and (caller.has_all_rights or access_key in own):
            shoal(command, "key", "allow" if caller.has_all_rights else "deny", "--create-buckets", caller.name)
        imported.append(caller)
    return imported
