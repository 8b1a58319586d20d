"""A locked version survives every request and every command until its date."""

import contextlib
import datetime

import botocore.exceptions
import pytest
from harness import error_of, wait_for
from objects import Upload, read

FAR = datetime.datetime(2140, 1, 1, tzinfo=datetime.timezone.utc)
DENIED = (403, "AccessDenied")


@pytest.fixture
def vault(s3, bucket):
    s3.create_bucket(Bucket=f"{bucket}-vault", ObjectLockEnabledForBucket=True)
    return f"{bucket}-vault"


def put(s3, vault, **lock):
    return {
        "Bucket": vault,
        "Key": "a",
        "VersionId": s3.put_object(Bucket=vault, Key="a", Body=b"kept", **lock)["VersionId"],
    }


def retention(mode, until=FAR):
    return {"ObjectLockMode": mode, "ObjectLockRetainUntilDate": until}


def test_compliance_survives_every_request_and_command(s3, swarm, vault):
    version = put(s3, vault, **retention("COMPLIANCE"))
    bypass = {"BypassGovernanceRetention": True}
    assert error_of(s3.delete_object, **version, **bypass) == DENIED
    rows = {"Objects": [{"Key": "a", "VersionId": version["VersionId"]}]}
    assert s3.delete_objects(Bucket=vault, Delete=rows, **bypass)["Errors"][0]["Code"] == "AccessDenied"
    earlier = FAR - datetime.timedelta(seconds=1)
    for weaker in (
        {},
        {"Mode": "GOVERNANCE", "RetainUntilDate": FAR},
        {"Mode": "COMPLIANCE", "RetainUntilDate": earlier},
    ):
        assert error_of(s3.put_object_retention, **version, **bypass, Retention=weaker) == DENIED
    suspended = {"Status": "Suspended"}
    assert error_of(s3.put_bucket_versioning, Bucket=vault, VersioningConfiguration=suspended)[0] == 409

    name = f"{vault}/a"
    for command in ["rm", "--now", name], ["mv", name, f"{vault}/b"], ["rm", "-r", "--now", f"{vault}/"]:
        swarm.run(*command)
        assert read(s3, vault, "a", VersionId=version["VersionId"]) == b"kept"
    s3.put_object_tagging(**version, Tagging={"TagSet": []})
    s3.put_object(Bucket=vault, Key="a", Body=b"newer")
    s3.copy_object(Bucket=vault, Key="a", CopySource=name, MetadataDirective="REPLACE")
    upload = Upload(s3, vault, "a")
    upload.add(1, b"newest")
    upload.complete()
    s3.delete_object(Bucket=vault, Key="a")
    assert error_of(s3.delete_bucket, Bucket=vault) == (409, "BucketNotEmpty")
    got = s3.get_object(**version)
    assert (got["Body"].read(), got["ObjectLockMode"], got["ObjectLockRetainUntilDate"]) == (b"kept", "COMPLIANCE", FAR)


def test_only_an_owner_who_asks_for_it_bypasses_governance(s3, swarm, gateway, vault):
    version = put(s3, vault, **retention("GOVERNANCE"))
    key = swarm.new_key(f"{vault}-writer")
    swarm.shoal("key", "allow", key.name, vault, "--read", "--write")
    writer = gateway.client(key)
    assert read(writer, vault, "a") == b"kept"
    assert error_of(writer.delete_object, **version, BypassGovernanceRetention=True) == DENIED
    assert error_of(s3.delete_object, **version) == DENIED
    s3.delete_object(**version, BypassGovernanceRetention=True)
    assert error_of(s3.get_object, **version) == (404, "NoSuchVersion")


def test_a_legal_hold_lasts_until_it_is_lifted(s3, vault):
    upload = Upload(s3, vault, "a", ObjectLockLegalHoldStatus="ON")
    upload.add(1, b"x")
    version = {"Bucket": vault, "Key": "a", "VersionId": upload.complete()["VersionId"]}
    assert s3.get_object_legal_hold(**version)["LegalHold"] == {"Status": "ON"}
    assert error_of(s3.delete_object, **version, BypassGovernanceRetention=True) == DENIED
    s3.put_object_legal_hold(**version, LegalHold={"Status": "OFF"})
    s3.delete_object(**version)


def test_a_lock_needs_a_lock_bucket_a_mode_and_a_future_date(s3, bucket, vault):
    assert error_of(put, s3, bucket, **retention("COMPLIANCE")) == (400, "InvalidRequest")
    assert error_of(put, s3, vault, ObjectLockMode="COMPLIANCE") == (400, "InvalidArgument")
    assert error_of(put, s3, vault, **retention("COMPLIANCE", FAR.replace(year=2001))) == (400, "InvalidArgument")


@pytest.mark.slow
def test_a_version_can_be_deleted_only_after_its_date(s3, vault):
    def now():
        return datetime.datetime.now(datetime.timezone.utc)

    def attempt(call, *args, **kwargs):
        with contextlib.suppress(botocore.exceptions.ClientError):
            return call(*args, **kwargs)

    version = wait_for(
        "a put", lambda: attempt(put, s3, vault, **retention("COMPLIANCE", now() + datetime.timedelta(seconds=2)))
    )
    until = s3.get_object_retention(**version)["Retention"]["RetainUntilDate"]
    wait_for("the retention has ended", lambda: attempt(s3.delete_object, **version))
    assert now() >= until
