"""Rights do not pass on with the name of a key or a bucket, and a public ACL needs a decision of the bucket's owner."""

import concurrent.futures
import json
import os
import pathlib
import subprocess
import sys

import pytest

from harness import LIMIT_S, SHOAL, Key, error_of, wait_for
from policies import ARN, policy

DENIED = 403, "AccessDenied"
CONFIG = "s3-system/config"


def reads(gateway, key, bucket, name="k"):
    status = gateway.raw("GET", f"/{bucket}/{name}", key=key).status
    assert status in (200, 403)
    return status == 200


def may_get(bucket, pattern="*", effect="Allow", **members):
    return {"Effect": effect, "Action": "s3:GetObject", "Resource": f"{ARN}{bucket}/{pattern}", **members}


def shown(swarm, name):
    return json.loads(swarm.shoal("key", "show", "--json", name))


def imported(swarm, key):
    swarm.shoal("key", "import", "--name", key.name, key.access_key, stdin=key.secret_key.encode())
    return key


def replaced(swarm, gateway, old, how="new"):
    swarm.shoal("key", "rm", old.name)
    if how == "new":
        key = swarm.new_key(old.name)
    else:
        key = imported(swarm, Key(old.name, old.access_key + how, "another-secret"))
    swarm.shoal("key", "allow", "--create-buckets", key.name)
    gateway.client(key).create_bucket(Bucket=f"{key.access_key.lower()}-own")
    return key


@pytest.fixture
def alice(swarm, bucket):
    return swarm.new_key(f"alice-{bucket}", "--create-buckets")


# ---- the name of a key ----


@pytest.mark.parametrize("how", ["new", "2", ""], ids=["new", "another access key", "another secret"])
def test_a_new_key_does_not_own_the_buckets_of_its_name(swarm, gateway, alice, how):
    name = alice.name
    gateway.client(alice).create_bucket(Bucket=name)
    gateway.client(alice).put_object(Bucket=name, Key="k")
    upload = gateway.client(alice).create_multipart_upload(Bucket=name, Key="big")["UploadId"]
    session = gateway.assume_role(alice)

    key = replaced(swarm, gateway, alice, how)
    new = gateway.client(key)
    assert not reads(gateway, key, name) and not reads(gateway, session, name)
    assert error_of(new.list_parts, Bucket=name, Key="big", UploadId=upload) == DENIED
    assert error_of(new.create_bucket, Bucket=name) == (409, "BucketAlreadyExists")
    (own,) = [b["Name"] for b in new.list_buckets()["Buckets"]]
    new.put_object(Bucket=own, Key="k", ExpectedBucketOwner=name)
    assert reads(gateway, key, own) and new.get_bucket_acl(Bucket=own)["Owner"]["ID"] == name

    swarm.shoal("key", "allow", "--owner", name, name)
    new.put_object_acl(Bucket=name, Key="k", ACL="authenticated-read")
    assert reads(gateway, key, name) and new.get_bucket_acl(Bucket=name)["Owner"]["ID"] == f"{name}@removed"
    assert f" by {name}@removed\n" in swarm.shoal("bucket", "stat", name)
    assert json.loads(swarm.shoal("bucket", "stat", "--json", own))["owner"] == name
    owners = {b["name"]: b.get("owner") for b in json.loads(swarm.shoal("bucket", "ls", "--json"))}
    assert (owners[name], owners[own]) == (f"{name}@removed", name)
    assert not reads(gateway, replaced(swarm, gateway, key), own)


def test_the_same_credentials_undo_a_removal(swarm, gateway, alice):
    key = replaced(swarm, gateway, alice)
    own = f"{key.access_key.lower()}-own"
    gateway.client(key).put_object(Bucket=own, Key="k")
    swarm.shoal("key", "rm", key.name)
    assert reads(gateway, imported(swarm, key), own)


def test_acl_grants_stay_with_the_removed_key(swarm, gateway, s3, bucket, alice):
    s3.put_object(Bucket=bucket, Key="k", GrantRead=f"id={alice.name}")
    s3.put_bucket_acl(Bucket=bucket, GrantFullControl=f"id={alice.name}")
    gateway.client(alice).put_object(Bucket=bucket, Key="hers")
    assert reads(gateway, alice, bucket) and reads(gateway, alice, bucket, "hers")

    key = replaced(swarm, gateway, alice)
    assert not reads(gateway, key, bucket) and not reads(gateway, key, bucket, "hers")
    assert error_of(gateway.client(key).list_objects_v2, Bucket=bucket) == DENIED
    acl = {part: s3.get_object_acl(Bucket=bucket, Key="k")[part] for part in ("Owner", "Grants")}
    assert error_of(s3.put_object_acl, Bucket=bucket, Key="k", AccessControlPolicy=acl) == (400, "InvalidArgument")

    s3.put_object_acl(Bucket=bucket, Key="k", GrantRead=f"id={alice.name}")
    assert reads(gateway, key, bucket)
    assert [grant["Grantee"]["ID"] for grant in s3.get_object_acl(Bucket=bucket, Key="k")["Grants"]] == [alice.name]


GRANTS = {
    "name": lambda b, n: [may_get(b, Principal={"AWS": n})],
    "user": lambda b, n: [may_get(b, Principal={"AWS": [f"arn:aws:iam::1:user/{n}"]})],
    "root": lambda b, n: [may_get(b, Principal={"CanonicalUser": f"arn:aws:iam::{n}:root"})],
    "condition": lambda b, n: [may_get(b, Principal="*", Condition={"StringEquals": {"aws:username": n}})],
    "not principal": lambda b, n: [may_get(b, Principal="*"), may_get(b, effect="Deny", NotPrincipal={"AWS": n})],
    "negated condition": lambda b, n: [
        may_get(b, Principal="*"),
        may_get(
            b, effect="Deny", Principal="*", Condition={"ArnNotEquals": {"aws:PrincipalArn": f"arn:aws:iam::1:user/{n}"}}
        ),
    ],
}


@pytest.mark.parametrize("form", GRANTS)
def test_a_policy_grants_a_new_key_nothing_until_it_names_that_key(swarm, gateway, s3, bucket, alice, form):
    document = policy(*GRANTS[form](bucket, alice.name))
    s3.put_object(Bucket=bucket, Key="k")
    s3.put_bucket_policy(Bucket=bucket, Policy=document)
    assert reads(gateway, alice, bucket)

    key = replaced(swarm, gateway, alice)
    assert not reads(gateway, key, bucket)
    s3.put_bucket_policy(Bucket=bucket, Policy=s3.get_bucket_policy(Bucket=bucket)["Policy"])
    assert not reads(gateway, key, bucket)
    s3.put_bucket_policy(Bucket=bucket, Policy=document)
    assert reads(gateway, key, bucket)
    assert json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"]) == json.loads(document)


def test_denials_apply_to_every_key_of_a_name_and_home_folders_to_one(swarm, gateway, s3, bucket, alice):
    statements = [
        may_get(bucket, "shared/*", Principal="*"),
        may_get(bucket, "home/${aws:username}/*", Principal="*"),
        may_get(bucket, "shared/a", "Deny", Principal={"AWS": alice.name}),
        may_get(bucket, "shared/b", "Deny", Principal="*", Condition={"StringEquals": {"aws:userid": alice.name}}),
    ]
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(*statements))
    key = replaced(swarm, gateway, alice)
    allowed = ["shared/c", f"home/{shown(swarm, key.name)['id']}/k"]
    for name in ["shared/a", "shared/b", f"home/{alice.name}/k", *allowed]:
        s3.put_object(Bucket=bucket, Key=name)
        assert reads(gateway, key, bucket, name.replace("@", "%40")) == (name in allowed)


def test_a_policy_may_name_a_key_before_it_exists(swarm, gateway, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k")
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(may_get(bucket, Principal={"AWS": f"later-{bucket}"})))
    assert reads(gateway, swarm.new_key(f"later-{bucket}"), bucket)


# ---- the name of a bucket ----


@pytest.mark.parametrize("remover", ["s3", "command"])
def test_rights_end_with_their_bucket(swarm, gateway, s3, other, bucket, alice, remover):
    reader = swarm.new_key(f"reader-{bucket}")
    swarm.shoal("key", "allow", "--owner", alice.name, bucket)
    swarm.shoal("key", "allow", "--read", reader.name, f"{bucket}/k")
    swarm.shoal("key", "allow", "--read", reader.name, f"{bucket}-other")
    swarm.shoal("key", "deny", reader.name, f"{bucket}/private/")
    s3.put_object(Bucket=bucket, Key="k")
    assert error_of(s3.delete_bucket, Bucket=bucket) == (409, "BucketNotEmpty")
    assert reads(gateway, reader, bucket) and reads(gateway, alice, bucket)

    swarm.shoal("rm", "--now", f"{bucket}/k")
    if remover == "s3":
        s3.delete_bucket(Bucket=bucket)
    else:
        swarm.shoal("bucket", "rm", bucket)
        wait_for("the gateway sees the removal", lambda: gateway.raw("HEAD", f"/{bucket}").status == 404)
    other.create_bucket(Bucket=bucket)
    other.put_object(Bucket=bucket, Key="k")
    assert not reads(gateway, reader, bucket) and not reads(gateway, alice, bucket)
    assert error_of(gateway.client(alice).delete_bucket_policy, Bucket=bucket) == DENIED
    rules = [(rule["bucket"], rule["prefix"], rule["allow"]) for rule in shown(swarm, reader.name)["rights"]]
    assert rules == [(f"{bucket}-other", "", ["read"]), (bucket, "private/", [])]


def test_an_owner_creates_its_bucket_again_and_a_grant_may_precede_it(swarm, gateway, bucket):
    name = f"{bucket}-ci"
    owner, reader = swarm.new_key(f"owner-{bucket}"), swarm.new_key(f"reader-{bucket}")
    swarm.shoal("key", "allow", "--owner", owner.name, name)
    client = gateway.client(owner)
    for _ in range(2):
        client.create_bucket(Bucket=name)
        client.delete_bucket(Bucket=name)
    assert f"create on {name}" in swarm.shoal("key", "show", owner.name)
    assert error_of(client.create_bucket, Bucket=f"{name}2") == DENIED

    swarm.shoal("key", "allow", "--read", reader.name, name)
    client.create_bucket(Bucket=name)
    client.put_object(Bucket=name, Key="k")
    assert reads(gateway, reader, name)
    client.delete_object(Bucket=name, Key="k")
    client.delete_bucket(Bucket=name)
    swarm.shoal("key", "deny", owner.name, name)
    assert error_of(client.create_bucket, Bucket=name) == DENIED


def in_library(swarm, call):
    """The library changes only a bucket's record, and no key."""
    top = pathlib.Path(__file__).resolve().parents[2]
    library = pathlib.Path(SHOAL).with_name("libshoal.so.0")
    variables = {"PYTHONPATH": str(top / "cli/python"), "SHOAL_LIBRARY": str(library), "SHOAL_DATA": str(swarm.data(1))}
    source = f"import shoal; shoal.connect().{call}"
    subprocess.run([sys.executable, "-c", source], env={**os.environ, **variables}, check=True, timeout=LIMIT_S)


@pytest.mark.skipif(bool(os.environ.get("SANITIZE")), reason="Python cannot load a library with a sanitizer")
@pytest.mark.parametrize("creator", ["s3", "command", "library", "put", "put after a grant"])
@pytest.mark.parametrize("origin", ["created", "awaited", "filled"])
def test_rights_that_outlast_their_bucket_do_not_reach_the_next(swarm, gateway, other, bucket, alice, origin, creator):
    name = f"{bucket}-gone"
    reader = swarm.new_key(f"reader-{name}", "--create-buckets")
    gateway.client(reader).create_bucket(Bucket=f"{name}-loot")
    if origin == "created":
        swarm.shoal("bucket", "create", name)
    elif origin == "filled":
        swarm.shoal("put", "-", f"{name}/first")
    swarm.shoal("key", "allow", "--read", reader.name, name)
    if origin == "awaited":
        other.create_bucket(Bucket=name)
    elif origin == "filled":
        swarm.shoal("rm", "--now", f"{name}/first")
    in_library(swarm, f"remove_bucket('{name}')")
    assert shown(swarm, reader.name)["rights"]
    wait_for("the bucket is gone", lambda: gateway.raw("HEAD", f"/{name}").status == 404)

    if creator == "s3":
        gateway.client(alice).create_bucket(Bucket=name)
    elif creator == "command":
        swarm.shoal("bucket", "create", name)
    elif creator == "library":
        in_library(swarm, f"create_bucket('{name}')")
    elif creator == "put after a grant":
        swarm.shoal("key", "allow", "--read", alice.name, name)
    swarm.shoal("put", "-", f"{name}/k")
    client = gateway.client(reader)
    assert [b["Name"] for b in client.list_buckets()["Buckets"]] == [f"{name}-loot"]
    if origin == "created":  # The first request that meets the new bucket may have it as its source.
        assert error_of(client.copy_object, Bucket=f"{name}-loot", Key="k", CopySource=f"{name}/k") == DENIED
    assert not reads(gateway, reader, name) and shown(swarm, reader.name)["rights"] == []
    assert reads(gateway, alice, name) == (creator in ("s3", "put after a grant"))


def test_a_bucket_with_grants_outlasts_its_last_file(swarm, gateway, other, bucket):
    name = f"{bucket}-spool"
    reader = swarm.new_key(f"reader-{name}")
    swarm.shoal("put", "-", f"{name}/first")
    swarm.shoal("key", "allow", "--read", reader.name, name)
    swarm.shoal("rm", "--now", f"{name}/first")
    assert error_of(other.create_bucket, Bucket=name) == (409, "BucketAlreadyExists")
    swarm.shoal("put", "-", f"{name}/k")
    assert reads(gateway, reader, name)


@pytest.mark.parametrize("creator", ["s3", "command", "put"])
def test_grants_wait_for_their_bucket(swarm, gateway, other, bucket, creator):
    name = f"{bucket}-later"
    readers = [swarm.new_key(f"reader{n}-{bucket}") for n in range(2)]
    for reader in readers:
        swarm.shoal("key", "allow", "--read", reader.name, name)
    if creator == "s3":
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda _: other.create_bucket(Bucket=name), range(4)))
    elif creator == "command":
        swarm.shoal("bucket", "create", name)
    swarm.shoal("put", "-", f"{name}/k")
    assert all(reads(gateway, reader, name) for reader in readers)
    assert int(swarm.shoal("kv", "get", CONFIG, f"granted/{name}")) > 0


# ---- public ACLs ----


@pytest.mark.parametrize("creator", ["s3", "command", "put"])
def test_a_new_bucket_ignores_public_acls_until_its_block_is_lifted(swarm, gateway, s3, other_key, bucket, creator):
    name = f"{bucket}-new"
    if creator == "s3":
        s3.create_bucket(Bucket=name, ACL="public-read")
    elif creator == "command":
        swarm.shoal("bucket", "create", name)
    else:
        swarm.shoal("put", "-", f"{name}/first")
    swarm.shoal("key", "allow", "--owner", "main", name)
    s3.put_object(Bucket=name, Key="k", ACL="public-read")
    s3.put_object(Bucket=name, Key="keys", ACL="authenticated-read")
    assert not reads(gateway, None, name) and not reads(gateway, other_key, name, "keys")
    assert gateway.raw("GET", f"/{name}", key=None).error == DENIED
    block = s3.get_public_access_block(Bucket=name)["PublicAccessBlockConfiguration"]
    assert [flag for flag in block if block[flag]] == ["IgnorePublicAcls"]
    assert f"{name}/k" not in swarm.shoal("key", "review")

    s3.delete_public_access_block(Bucket=name)
    assert reads(gateway, None, name) and reads(gateway, other_key, name, "keys")
    assert error_of(s3.get_public_access_block, Bucket=name) == (404, "NoSuchPublicAccessBlockConfiguration")
    review = swarm.shoal("key", "review")
    assert f"{name}/k" in review and f"shoal bucket set {name} public=no" in review

    swarm.shoal("bucket", "set", name, "public=no")
    wait_for("the file is private", lambda: not reads(gateway, None, name))
    assert f"{name}/k" not in swarm.shoal("key", "review")
    swarm.shoal("bucket", "set", name, "public=yes")
    wait_for("the bucket is public", lambda: reads(gateway, None, name, "keys"))


def test_public_no_keeps_the_other_flags_of_a_block(swarm, gateway, s3, bucket):
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"BlockPublicPolicy": True})
    s3.put_object(Bucket=bucket, Key="k", ACL="public-read")
    assert reads(gateway, None, bucket)
    swarm.shoal("bucket", "set", bucket, "public=no")
    wait_for("the file is private", lambda: not reads(gateway, None, bucket))
    block = s3.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"]
    assert sorted(flag for flag in block if block[flag]) == ["BlockPublicPolicy", "IgnorePublicAcls"]
