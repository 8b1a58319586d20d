"""Server-side encryption, with the client's key (SSE-C) and with the gateway's (SSE-S3), through S3 and commands."""

import codecs
import contextlib
import http.client
import io
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import urllib.request
import zipfile
from collections.abc import Iterator
from typing import Any

import pytest
from harness import SHOAL, Gateway, Process, Swarm, error_of, wait_for
from objects import CHECKSUMS, MIB, Upload, base64_of, content, crc32, etag_of, read
from test_signatures import post

SEGMENT = 64 * 1024
KEY, OTHER_KEY = ({"SSECustomerAlgorithm": "AES256", "SSECustomerKey": letter * 32} for letter in "ab")
SSE = {"ServerSideEncryption": "AES256"}
ENCRYPTED = ["c", "s3", "copy"]
NUMBERS = itertools.count(1)
REFUSAL = b"read it through an S3 gateway"
CONFIG = "s3-system/config"
NOT_IMPLEMENTED = (501, "NotImplemented")


@pytest.fixture(scope="module")
def small() -> Iterator[Swarm]:
    """Some tests back up or search all data, which the shared swarm has too much of."""
    with Swarm(pathlib.Path(os.environ["WORK"]) / "encrypting") as started:
        yield started


@pytest.fixture(scope="module")
def key_file(small: Swarm, tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    path = tmp_path_factory.mktemp("sse") / "keys"
    small.shoal("sse-key", "add", path, "first")
    return path


@pytest.fixture(scope="module")
def keyed_gateway(small: Swarm, key_file: pathlib.Path) -> Gateway:
    return small.start_gateway("--sse-keys-file", key_file, "--website-domain", "web.test")


@pytest.fixture(scope="module")
def keyed(keyed_gateway: Gateway) -> Any:
    return keyed_gateway.client()


@pytest.fixture(scope="module")
def keyless(small: Swarm) -> Any:
    return small.start_gateway().client()


@pytest.fixture
def safe(keyed: Any) -> str:
    """A bucket of the small swarm."""
    name = f"safe-{next(NUMBERS)}"
    keyed.create_bucket(Bucket=name)
    return name


@pytest.fixture(scope="module", params=["flat", "fs"])
def mixed(request: pytest.FixtureRequest, small: Swarm, keyed: Any) -> str:
    """A bucket with the objects ENCRYPTED and "plain", and some folders."""
    name = f"mixed-{request.param}"
    small.shoal("bucket", "create", name, f"layout={request.param}")
    small.shoal("key", "allow", "main", name, "--owner")
    keyed.put_object(Bucket=name, Key="c", Body=b"data", **KEY)
    keyed.put_object(Bucket=name, Key="s3", Body=content(MIB), **SSE)
    keyed.put_object(Bucket=name, Key="plain", Body=b"data")
    keyed.put_object(Bucket=name, Key="folder/", **SSE)
    keyed.put_object(Bucket=name, Key="empty/")
    keyed.copy_object(Bucket=name, Key="folder/copy/", CopySource=f"{name}/empty/", **SSE)
    small.shoal("cp", f"{name}/s3", f"{name}/copy")
    return name


def by_default(algorithm: str = "AES256", **more: str) -> dict[str, Any]:
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": algorithm, **more}, "BucketKeyEnabled": False}
    return {"ServerSideEncryptionConfiguration": {"Rules": [rule]}}


def of_source(key):
    return {"CopySource" + name: value for name, value in key.items()}


@pytest.mark.parametrize("size", [0, 1, SEGMENT, SEGMENT + 1, 3 * SEGMENT, 3 * SEGMENT + 1])
def test_content_survives_at_every_size(s3, bucket, size):
    data = content(size)
    s3.put_object(Bucket=bucket, Key="a", Body=data, **KEY)
    got = s3.get_object(Bucket=bucket, Key="a", ChecksumMode="ENABLED", **KEY)
    assert (got["Body"].read(), got["ChecksumCRC32"]) == (data, base64_of(crc32(data)))
    assert s3.list_objects_v2(Bucket=bucket)["Contents"][0]["Size"] == size


def test_nothing_is_readable_without_the_key(s3, swarm, bucket):
    data = b"the plain text"
    assert s3.put_object(Bucket=bucket, Key="a", Body=data, **KEY)["ETag"] != etag_of(data)
    assert error_of(read, s3, bucket, "a") == (400, "InvalidRequest")
    assert error_of(read, s3, bucket, "a", **OTHER_KEY) == (400, "InvalidArgument")
    assert error_of(s3.copy_object, Bucket=bucket, Key="b", CopySource=f"{bucket}/a") == (400, "InvalidRequest")
    stored = swarm.run("get", "--raw", f"{bucket}/a", "-").stdout
    assert len(stored) > len(data) and data not in stored


def test_the_longest_checksum_survives_encryption(s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=b"data", ChecksumAlgorithm="SHA512", **KEY)
    head = s3.head_object(Bucket=bucket, Key="a", ChecksumMode="ENABLED", **KEY)
    assert head["ChecksumSHA512"] == base64_of(CHECKSUMS["SHA512"](b"data"))


def test_ranges_cross_segments_and_parts(s3, bucket):
    parts = [content(5 * MIB + 77, 1), content(SEGMENT + 5, 2)]
    whole, border = b"".join(parts), len(parts[0])
    upload = Upload(s3, bucket, "a", common=KEY, ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")
    assert error_of(s3.upload_part, **{**upload.address, **OTHER_KEY}, PartNumber=1) == (400, "InvalidArgument")
    upload.add(3, parts[0])
    upload.add(9, parts[1])
    assert upload.complete()["ChecksumCRC32"] == base64_of(crc32(whole))
    assert read(s3, bucket, "a", **KEY) == whole
    assert read(s3, bucket, "a", PartNumber=2, **KEY) == parts[1]
    edges = [0, SEGMENT - 1, SEGMENT, border - 1, border, border + SEGMENT, len(whole) - 1]
    for first, last in [*zip(edges, edges), *zip(edges, edges[1:]), (border - 100, len(whole) + 5)]:
        assert read(s3, bucket, "a", Range=f"bytes={first}-{last}", **KEY) == whole[first : last + 1]


@pytest.mark.parametrize(("source", "target"), [({}, KEY), (KEY, {}), (KEY, KEY), (KEY, OTHER_KEY)])
def test_a_copy_changes_the_key(s3, bucket, source, target):
    data = content(MIB + 3)
    s3.put_object(Bucket=bucket, Key="a", Body=data, **source)
    s3.copy_object(Bucket=bucket, Key="b", CopySource=f"{bucket}/a", **of_source(source), **target)
    assert read(s3, bucket, "b", ChecksumMode="ENABLED", **target) == data
    upload = Upload(s3, bucket, "c", common=target)
    upload.copy(1, f"{bucket}/a", CopySourceRange="bytes=70000-200000", **of_source(source))
    upload.complete()
    assert read(s3, bucket, "c", **target) == data[70000:200001]


@pytest.mark.parametrize("size", [0, 1, SEGMENT, 3 * SEGMENT + 1])
def test_sse_s3_keeps_the_etag_checksum_and_versions(keyed: Any, safe: str, size: int) -> None:
    data = content(size)
    keyed.put_bucket_versioning(Bucket=safe, VersioningConfiguration={"Status": "Enabled"})
    put = keyed.put_object(Bucket=safe, Key="a", Body=data, **SSE)
    assert (put["ETag"], put["ServerSideEncryption"]) == (etag_of(data), "AES256")
    keyed.put_object_tagging(Bucket=safe, Key="a", Tagging={"TagSet": [{"Key": "t", "Value": "1"}]})
    assert "ServerSideEncryption" not in keyed.put_object(Bucket=safe, Key="a", Body=b"plain")
    got = keyed.get_object(Bucket=safe, Key="a", VersionId=put["VersionId"], ChecksumMode="ENABLED")
    assert (got["Body"].read(), got["ChecksumCRC32"]) == (data, base64_of(crc32(data)))
    assert got["ServerSideEncryption"] == "AES256"
    assert error_of(read, keyed, safe, "a", VersionId=put["VersionId"], **KEY) == (400, "InvalidRequest")


def test_sse_s3_uploads_and_copies(keyed: Any, safe: str) -> None:
    first = content(5 * MIB + 77)
    keyed.put_object(Bucket=safe, Key="source", Body=first[:200_000], **SSE)
    upload = Upload(keyed, safe, "a", ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT", **SSE)
    assert upload.add(1, first)["ServerSideEncryption"] == "AES256"
    upload.copy(2, f"{safe}/source", CopySourceRange="bytes=70000-199999")
    assert keyed.list_parts(**upload.address)["Parts"][0]["ChecksumCRC32"] == base64_of(crc32(first))
    whole = first + first[70_000:200_000]
    for done in upload.complete(), upload.complete():
        assert (done["ServerSideEncryption"], done["ChecksumCRC32"]) == ("AES256", base64_of(crc32(whole)))
    assert read(keyed, safe, "a", Range=f"bytes={5 * MIB}-") == whole[5 * MIB :]
    for source, target in [({}, SSE), ({}, KEY), (KEY, SSE), ({}, {}), ({}, SSE)]:
        copy = {"CopySource": f"{safe}/a", "MetadataDirective": "REPLACE", **of_source(source), **target}
        keyed.copy_object(Bucket=safe, Key="a", **copy)
        got = keyed.get_object(Bucket=safe, Key="a", **(KEY if target is KEY else {}))
        assert (got["Body"].read(), "ServerSideEncryption" in got) == (whole, target is SSE)


@pytest.mark.parametrize("last", [b"", b"x"])
def test_sse_s3_completes_a_short_part(keyed: Any, safe: str, last: bytes) -> None:
    upload = Upload(keyed, safe, "a", **SSE)
    upload.add(1, last)
    upload.complete()
    assert read(keyed, safe, "a") == last


def test_a_default_encrypts_every_new_object(keyless: Any, keyed: Any, small: Swarm, safe: str) -> None:
    marker = b"a marker in the content of " + safe.encode()
    keyed.put_object(Bucket=safe, Key="old", Body=b"old")
    assert error_of(keyless.put_bucket_encryption, Bucket=safe, **by_default()) == NOT_IMPLEMENTED
    keyed.put_bucket_encryption(Bucket=safe, **by_default())
    assert by_default().items() <= keyed.get_bucket_encryption(Bucket=safe).items()
    keyed.put_object(Bucket=safe, Key="small", Body=marker)
    keyed.put_object(Bucket=safe, Key="large", Body=content(MIB) + marker)
    upload = Upload(keyed, safe, "parts")
    upload.add(1, marker)
    upload.complete()
    keyed.copy_object(Bucket=safe, Key="old", CopySource=f"{safe}/old")
    for key in "small", "large", "parts", "old":
        assert keyed.head_object(Bucket=safe, Key=key)["ServerSideEncryption"] == "AES256"
    assert "ServerSideEncryption" not in keyed.put_object(Bucket=safe, Key="own", Body=marker, **KEY)

    wait_for("the other gateway has the default", lambda: has_default(keyless, safe))
    assert error_of(keyless.put_object, Bucket=safe, Key="small", Body=marker) == NOT_IMPLEMENTED
    keyed.delete_bucket_encryption(Bucket=safe)
    assert "ServerSideEncryption" not in keyed.put_object(Bucket=safe, Key="plain", Body=marker.upper())
    files = [*small.data(1).rglob("*"), *(process.log for process in [*small.nodes.values(), *small.gateways])]
    found = [(marker in data, marker.upper() in data) for data in (f.read_bytes() for f in files if f.is_file())]
    assert (False, True) in found and not any(encrypted for encrypted, _ in found)


def has_default(s3: Any, bucket: str) -> bool:
    try:
        return bool(s3.get_bucket_encryption(Bucket=bucket))
    except s3.exceptions.ClientError:
        return False


def test_other_encryption_is_refused(keyed: Any, safe: str) -> None:
    for request, error in [
        ({"ServerSideEncryption": "aws:kms"}, NOT_IMPLEMENTED),
        ({"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "k"}, NOT_IMPLEMENTED),
        ({"ServerSideEncryption": "AES128"}, (400, "InvalidArgument")),
        ({**SSE, "SSEKMSKeyId": "k"}, (400, "InvalidArgument")),
        ({**SSE, **KEY}, (400, "InvalidArgument")),
    ]:
        assert error_of(keyed.put_object, Bucket=safe, Key="a", **request) == error, request
    assert error_of(keyed.put_bucket_encryption, Bucket=safe, **by_default("aws:kms")) == NOT_IMPLEMENTED
    assert error_of(keyed.put_bucket_encryption, Bucket=safe, **by_default(KMSMasterKeyID="k"))[0] == 400
    assert not has_default(keyed, safe) and "Contents" not in keyed.list_objects_v2(Bucket=safe)


def test_a_form_and_a_website_use_sse_s3(keyed: Any, keyed_gateway: Gateway, safe: str) -> None:
    keyed.delete_public_access_block(Bucket=safe)
    fields = {"x-amz-server-side-encryption": "AES256", "acl": "public-read"}
    form = keyed.generate_presigned_post(safe, "index.html", fields, [{name: fields[name]} for name in fields])
    assert post(keyed_gateway, safe, form["fields"], b"page").headers["x-amz-server-side-encryption"] == "AES256"
    keyed.put_bucket_website(Bucket=safe, WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    assert keyed_gateway.raw("GET", "/", {"host": f"{safe}.web.test"}, key=None).body == b"page"


def test_no_command_returns_ciphertext(keyed: Any, small: Swarm, mixed: str, tmp_path: pathlib.Path) -> None:
    out, backup = tmp_path / "out", tmp_path / "backup"
    out.mkdir()
    for name in (f"{mixed}/{key}" for key in ENCRYPTED):
        for command in ["get", "--resume", name, out], ["cat", name], ["compose", f"{mixed}/joined", name, f"{mixed}/plain"]:
            result = small.run(*command)
            assert (result.returncode, result.stdout, REFUSAL in result.stderr) == (1, b"", True), command
    assert small.run("sync", "--back", out, f"{mixed}/").returncode == 1
    small.shoal("backup", backup)
    assert small.run("restore", "--to", out / "restored", backup, f"{mixed}/").returncode == 1
    assert sorted(f.name for f in out.rglob("*") if f.is_file()) == ["plain", "plain"]
    assert len(list(out.rglob("folder/copy"))) == 2
    small.shoal("rm", "--now", f"{mixed}/copy")
    small.shoal("restore", backup, f"{mixed}/copy")
    assert read(keyed, mixed, "copy") == content(MIB)


def test_ciphertext_replaces_no_local_file(small: Swarm, mixed: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "c").write_bytes(b"good")
    for command in ["sync", "--back", "--only", "c", tmp_path, f"{mixed}/"], ["get", f"{mixed}/c", tmp_path / "c"]:
        result = small.run(*command)
        assert (result.returncode, REFUSAL in result.stderr, (tmp_path / "c").read_bytes()) == (1, True, b"good")


def test_only_raw_bytes_have_the_size_of_the_ciphertext(small: Swarm, mixed: str) -> None:
    listed = {f["name"]: f["size"] for f in json.loads(small.shoal("ls", "-r", "--json", f"{mixed}/"))}
    for key, size, raw_size, sse in ("c", 4, 32, "SSE-C"), ("s3", MIB, MIB + 16 * 28, "SSE-S3"), ("plain", 4, 4, None):
        name = f"{mixed}/{key}"
        stat = json.loads(small.shoal("stat", "--json", name))
        assert (listed[name], stat["size"], stat.get("encryption")) == (size, size, sse)
        assert len(small.run("get", "--raw", name, "-").stdout) == raw_size


def test_the_dashboard_returns_no_ciphertext(small: Swarm, mixed: str, tmp_path: pathlib.Path) -> None:
    headers = {"Authorization": "Bearer " + small.shoal("web", "token").strip()}
    web = Process(tmp_path / "web", "web", "-d", small.data(1), "--listen", "127.0.0.1:0")
    try:
        for name in (f"{mixed}/{key}" for key in ENCRYPTED):
            for request in ("GET", f"/api/content?name={name}"), ("POST", "/api/share", json.dumps({"name": name})):
                with contextlib.closing(http.client.HTTPConnection("127.0.0.1", web.port)) as connection:
                    connection.request(*request, headers=headers)
                    response = connection.getresponse()
                    assert (response.status, REFUSAL in response.read()) == (403, True), request
    finally:
        web.stop()


@pytest.mark.slow
@pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK) or not shutil.which("fusermount3"), reason="needs FUSE")
def test_a_mount_returns_no_ciphertext(keyed: Any, small: Swarm, mixed: str, tmp_path: pathlib.Path) -> None:
    writes = mixed == "mixed-fs"
    with subprocess.Popen([SHOAL, "mount", "-d", small.data(1), "-f" if writes else "-fr", mixed, tmp_path]) as mount:
        try:
            wait_for("the mount", lambda: tmp_path.is_mount() or mount.poll() is not None)
            if not tmp_path.is_mount():
                pytest.skip("FUSE mounts are not allowed here")
            assert (tmp_path / "plain").read_bytes() == b"data"
            for key in ENCRYPTED:
                with pytest.raises(PermissionError):
                    (tmp_path / key).read_bytes()
            if writes:
                for size in 1, 2 * MIB:
                    with pytest.raises(OSError, match="Invalid argument"):
                        os.truncate(tmp_path / "s3", size)
                assert read(keyed, mixed, "s3") == content(MIB)
                keyed.put_object(Bucket=mixed, Key="emptied", Body=b"data", **SSE)
                os.truncate(tmp_path / "emptied", 0)
                assert (tmp_path / "emptied").read_bytes() == b""
                (tmp_path / "emptied").unlink()
        finally:
            mount.terminate()


def test_a_key_file_is_private(small: Swarm, key_file: pathlib.Path, safe: str) -> None:
    before = key_file.read_bytes()
    for verb, name in ("add", "first"), ("use", "missing"):
        assert small.run("sse-key", verb, key_file, name).returncode == 1
    assert (key_file.read_bytes(), key_file.stat().st_mode & 0o777) == (before, 0o600)
    for number, start in enumerate([b"A=1\nSHOAL_S3_SSE_KEYS=", b"export SHOAL_S3_SSE_KEYS='shoal-sse-use:first,"]):
        (key_file.parent / f"{number}.keys").write_bytes(start + before)
    (key_file.parent / "template").write_text("SHOAL_S3_SSE_KEYS=shoal-sse-key:NAME:DIGITS\n" * 2)
    small.run("put", "-r", key_file.parent, f"{safe}/")
    listed = json.loads(small.shoal("ls", "-r", "--json", f"{safe}/"))
    assert [f["name"].rpartition("/")[2] for f in listed] == ["template"]


def test_rewrap_refuses_a_login_with_prefixes(small: Swarm, key_file: pathlib.Path, safe: str) -> None:
    ticket = small.shoal("invite", "--client", "--prefix", f"{safe}/").encode()
    login = subprocess.run([SHOAL, "login", "--print"], input=ticket, capture_output=True, check=True)
    env = {"SHOAL_CREDENTIALS": login.stdout.decode().strip()}
    result = subprocess.run([SHOAL, "sse-key", "rewrap", key_file], env=env, capture_output=True, check=False)
    assert (result.returncode, b"limited to prefixes" in result.stderr) == (1, True)


def test_a_master_key_is_retired(keyless: Any, small: Swarm, tmp_path: pathlib.Path, safe: str) -> None:
    path = tmp_path / "keys"
    small.shoal("sse-key", "add", path, "old")
    old_line = path.read_text()
    gateway = small.start_gateway("--sse-keys-file", path)
    client = gateway.client()

    def reload(text: str) -> None:
        path.write_text(text)
        logged = gateway.log.read_text()
        gateway.process.send_signal(signal.SIGHUP)
        wait_for("the gateway has read its keys", lambda: gateway.log.read_text() != logged)

    def left_behind() -> list[str]:
        lines = small.run("sse-key", "rewrap", path).stderr.decode().splitlines()
        return sorted(line.split(f"{safe}/")[1].split(",")[0] for line in lines if f" {safe}/" in line)

    for _ in range(2):
        client.put_object(Bucket=safe, Key="undo", Body=b"0", **SSE)
    client.put_bucket_versioning(Bucket=safe, VersioningConfiguration={"Status": "Enabled"})
    versions = [client.put_object(Bucket=safe, Key="a", Body=body, **SSE)["VersionId"] for body in (b"1", b"2")]
    upload = Upload(client, safe, "open", **SSE)
    upload.add(1, b"3")
    assert error_of(read, keyless, safe, "a") == (503, "ServiceUnavailable")

    small.shoal("sse-key", "add", path, "new")
    small.shoal("sse-key", "use", path, "new")
    both = path.read_text()
    reload(both)
    assert left_behind() == ["open"]
    upload.complete()
    reload(both.replace(old_line, ""))
    reload("not a key")
    assert [read(client, safe, "a", VersionId=version) for version in versions] == [b"1", b"2"]
    assert (read(client, safe, "open"), read(client, safe, "undo")) == (b"3", b"0")
    reload(small.shoal("sse-key", "add", "-", "new"))
    assert error_of(read, client, safe, "a") == (500, "InternalError")
    assert left_behind() == ["a", "a", "open", "undo", "undo"]


def test_a_restore_reports_another_master_key(tmp_path: pathlib.Path) -> None:
    path, backup, names = tmp_path / "keys", tmp_path / "backup", ["flat/a", "tree/a"]
    env = {"SHOAL_S3_SSE_KEYS_FILE": str(path)}
    with Swarm(pathlib.Path(os.environ["WORK"]) / "restore") as swarm:
        swarm.shoal("sse-key", "add", path, "saved")
        saved_line = path.read_text()
        swarm.shoal("bucket", "create", "flat", "sse=default")
        swarm.shoal("bucket", "create", "tree", "sse=default", "layout=fs")
        for name in names:
            swarm.shoal("put", "-", name, stdin=b"text", env=env)
        swarm.shoal("backup", backup)
        assert b"master key" not in swarm.run("restore", backup, *names).stderr

        swarm.shoal("sse-key", "add", path, "lost")
        swarm.shoal("sse-key", "use", path, "lost")
        assert [b"repeat this command" in swarm.run("sse-key", "rewrap", path).stderr for _ in range(2)] == [True, False]
        path.write_text(saved_line)
        for name in names:
            assert f"{name} has 'lost', and 'saved' in the snapshot" in swarm.run("restore", backup, name).stderr.decode()
            swarm.shoal("rm", name)
            swarm.shoal("restore", backup, name)
            assert swarm.shoal("cat", name, env=env) == "text"


def test_two_master_keys_of_one_name_are_joined(tmp_path: pathlib.Path) -> None:
    live, copy, backup = tmp_path / "live", tmp_path / "copy", tmp_path / "backup"
    env = {"SHOAL_S3_SSE_KEYS_FILE": str(live)}
    with Swarm(pathlib.Path(os.environ["WORK"]) / "joining") as swarm:
        bucket = new_bucket(swarm, "sse=default")
        names = [f"{bucket}/live", f"{bucket}/copy"]
        for path, name in zip((live, copy), names, strict=True):
            swarm.shoal("sse-key", "add", path, "autumn")
            swarm.shoal("put", "-", name, stdin=path.name.encode(), env={"SHOAL_S3_SSE_KEYS_FILE": str(path)})
        swarm.shoal("backup", backup)
        gateway = swarm.start_gateway("--sse-keys-file", live)
        client, remedy = gateway.client(), "append that key's line"
        assert error_of(read, client, bucket, "copy") == (500, "InternalError")
        assert remedy in gateway.log.read_text()
        for command in ["cat", names[1]], ["sse-key", "rewrap", live], ["restore", "--to", tmp_path / "no", backup]:
            assert remedy in swarm.run(*command, env=env).stderr.decode()

        joined = live.read_text() + copy.read_text()
        live.write_text(joined)
        gateway.process.send_signal(signal.SIGHUP)
        wait_for("the gateway has read its keys", lambda: "reloaded" in gateway.log.read_text())
        assert [read(client, bucket, key) for key in ("live", "copy")] == [b"live", b"copy"]
        assert swarm.shoal("cat", *names, env=env) == "livecopy"
        swarm.shoal("restore", "--to", tmp_path / "out", backup, env=env)
        assert [(tmp_path / "out" / name).read_text() for name in names] == ["live", "copy"]

        for command in ["add", live, "autumn"], ["use", live, "autumn"], ["rewrap", live]:
            result = swarm.run("sse-key", *command)
            assert (result.returncode, b"with a new name" in result.stderr, live.read_text()) == (1, True, joined)
        swarm.shoal("sse-key", "add", live, "winter")
        swarm.shoal("sse-key", "use", live, "winter")
        assert swarm.shoal("sse-key", "rewrap", live).startswith("2 rewrapped with winter")
        live.write_text(live.read_text().replace(joined, ""))
        assert swarm.shoal("cat", *names, env=env) == "livecopy"


def test_no_bucket_or_object_stops_a_rewrap(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "keys"
    with Swarm(pathlib.Path(os.environ["WORK"]) / "rewrapping") as swarm:
        swarm.shoal("sse-key", "add", path, "old")
        client = swarm.start_gateway("--sse-keys-file", path).client()
        monkeypatch.setenv("SHOAL_BUCKET_KEYS", str(tmp_path / "buckets"))
        swarm.shoal("bucket", "create", "--encrypt", "middle")
        swarm.shoal("put", "-", "middle/a")
        for name in "first", "rear":
            client.create_bucket(Bucket=name)
            client.put_object(Bucket=name, Key="a", Body=b"data", **SSE)
        path.write_bytes(codecs.BOM_UTF8 + path.read_bytes().replace(b"\n", b"\r\n"))
        swarm.shoal("sse-key", "add", path, "new")
        swarm.shoal("sse-key", "use", path, "new")

        ticket = swarm.shoal("invite", "--client", "--allow", "read").encode()
        login = subprocess.run([SHOAL, "login", "--print"], input=ticket, capture_output=True, check=True)
        env = {"SHOAL_CREDENTIALS": login.stdout.decode().strip()}
        denied = subprocess.run([SHOAL, "sse-key", "rewrap", path], env=env, capture_output=True, check=False)
        assert (denied.returncode, b"2 keep another" in denied.stdout) == (1, True), denied.stderr

        assert swarm.shoal("sse-key", "rewrap", path).startswith("2 rewrapped with new")
        swarm.shoal("bucket", "key", "forget", "middle")
        assert "2 had that key" in swarm.shoal("sse-key", "rewrap", path)


def as_saved(text: str) -> list[bytes]:
    """The text as editors and secret stores leave it."""
    windows = text.replace("\n", "\r\n")
    edited = [windows, text.rstrip(), "# a note\n\n" + text.replace("\n", "  \n")]
    return [*(each.encode() for each in edited), windows.encode("utf-8-sig"), windows.encode("utf-16")]


def test_a_bucket_key_file_may_be_edited(swarm: Swarm, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SHOAL_BUCKET_KEYS", str(tmp_path))
    recovery, path = swarm.shoal("bucket", "create", "--encrypt", "sealed"), tmp_path / "sealed.key"
    swarm.shoal("put", "-", "sealed/a", stdin=b"data")
    assert json.loads(swarm.shoal("stat", "--json", "sealed/a"))["encryption"] == "client"
    for saved in as_saved(path.read_text()) + as_saved(recovery):
        path.write_bytes(saved)
        assert swarm.shoal("cat", "sealed/a") == "data", saved
    for mode, status in (0o440, 0), (0o604, 1), (0o660, 1):
        path.chmod(mode)
        assert swarm.run("cat", "sealed/a").returncode == status


@pytest.fixture
def keys(key_file):
    """The environment of a command that has the master keys."""
    return {"SHOAL_S3_SSE_KEYS_FILE": str(key_file)}


def new_bucket(swarm, *settings):
    name = f"safe-{next(NUMBERS)}"
    swarm.shoal("bucket", "create", name, *settings)
    swarm.shoal("key", "allow", "main", name, "--owner")
    return name


def stat_of(swarm, name):
    return json.loads(swarm.shoal("stat", "--json", name))


def mode_of(swarm, bucket):
    return json.loads(swarm.shoal("bucket", "stat", "--json", bucket))["sse"]


def listing_of(swarm, bucket):
    return [f for f in json.loads(swarm.shoal("ls", "-r", "--json", f"{bucket}/")) if not f["name"].endswith("/")]


def upload_in_parts(client, bucket, key):
    parts = [content(5 * MIB + 77, 1), content(SEGMENT + 5, 2)]
    upload = Upload(client, bucket, key, **SSE)
    upload.add(3, parts[0])
    upload.add(9, parts[1])
    upload.complete()
    return b"".join(parts)


@pytest.mark.parametrize("settings", [["sse=required"], ["sse=default", "layout=fs"]])
def test_commands_and_gateways_read_each_other(keyed, small, keys, settings):
    bucket = new_bucket(small, *settings)
    for size in 0, 1, SEGMENT, SEGMENT + 1, 2 * MIB + 3:
        data, name = content(size), f"{bucket}/{size}"
        put = small.run("put", "--json", "--meta", "content-type=a/b", "-", name, stdin=data, env=keys)
        assert (put.stderr, json.loads(put.stdout)["size"]) == (b"", size)
        got = keyed.get_object(Bucket=bucket, Key=str(size))
        assert (got["Body"].read(), got["ServerSideEncryption"], got["ContentType"]) == (data, "AES256", "a/b")
        keyed.put_object(Bucket=bucket, Key="put", Body=data)
        keyed.copy_object(Bucket=bucket, Key="copy", CopySource=name)
        result = small.run("cat", name, f"{bucket}/put", f"{bucket}/copy", env=keys)
        assert (result.stderr, result.stdout) == (b"", 3 * data)


@pytest.mark.parametrize("layout", ["flat", "fs"])
def test_a_command_reads_ranges_and_resumes(keyed, small, keys, layout, tmp_path):
    bucket = new_bucket(small, f"layout={layout}")
    whole, name, border = upload_in_parts(keyed, bucket, "a"), f"{bucket}/a", 5 * MIB + 77
    edges = [0, 1, SEGMENT, border - 1, border, border + SEGMENT, len(whole), len(whole) + 5]
    for first, end in [*itertools.pairwise(edges), (0, len(whole)), (border - 9, border + 9)]:
        result = small.run("get", f"--range={first}-{end - 1}", name, "-", env=keys)
        assert (result.stderr, result.stdout) == (b"", whole[first:end])
    assert b"past the end" in small.run("get", f"--range={len(whole) + 1}-", name, "-", env=keys).stderr
    partial = tmp_path / f"a.{stat_of(small, name)['version'][:8]}.shoal-part"
    for start, status in (b"other", 1), (whole[: border + 3], 0):
        partial.write_bytes(start)
        assert small.run("get", "--resume", name, tmp_path / "a", env=keys).returncode == status
    assert (tmp_path / "a").read_bytes() == whole


def test_a_command_needs_the_right_master_key(small, mixed, key_file, keys, tmp_path):
    path, name = tmp_path / "keys", f"{mixed}/s3"
    env, before = {"SHOAL_S3_SSE_KEYS_FILE": str(path)}, stat_of(small, name)["version"]
    assert b"cannot read the file" in small.run("put", "-", name, stdin=b"data", env=env).stderr
    assert (stat_of(small, name)["version"], small.shoal("cat", f"{mixed}/plain", env=env)) == (before, "data")
    for key, cause in ("first", b"another master key named 'first'"), ("other", b"'first', which this client lacks"):
        result = small.run("cat", name, env={"SHOAL_S3_SSE_KEYS": small.shoal("sse-key", "add", "-", key)})
        assert (result.returncode, result.stdout, cause in result.stderr) == (1, b"", True)
    assert b"SSE-C key" in small.run("cat", f"{mixed}/c", env=keys).stderr
    for saved in as_saved(key_file.read_text()):
        path.unlink(missing_ok=True)
        path.write_bytes(saved)
        path.chmod(0o440)
        assert small.run("cat", name, env=env).stdout == content(MIB), saved


def test_folders_and_links_of_a_tree_need_no_key(small, keys, tmp_path):
    bucket = new_bucket(small, "sse=default", "layout=fs")
    (tmp_path / "link").symlink_to("target")
    small.shoal("sync", tmp_path, f"{bucket}/top/", env=keys)
    assert small.run("cat", f"{bucket}/top/link").stdout == b"target"
    (tmp_path / "new").mkdir()
    (tmp_path / "new/link").symlink_to("target")
    small.shoal("sync", tmp_path, f"{bucket}/top/")


@pytest.mark.parametrize("mode", ["default", "required"])
def test_an_empty_file_is_no_plain_text(small, tmp_path, mode):
    bucket = new_bucket(small, f"sse={mode}")
    (tmp_path / "empty").touch()
    assert small.run("put", tmp_path / "empty", f"{bucket}/empty").returncode == 0


@pytest.mark.parametrize("layout", ["flat", "fs"])
def test_sync_compares_the_plain_text(keyed, small, keys, layout, tmp_path):
    bucket, here, there = new_bucket(small, "sse=default", f"layout={layout}"), tmp_path / "here", tmp_path / "there"
    (here / "folder").mkdir(parents=True)
    (here / "own").write_bytes(b"own")
    (here / "hard").hardlink_to(here / "own")
    (here / "link").symlink_to("own")
    warnings = small.run("sync", here, f"{bucket}/", env=keys).stderr.splitlines()
    assert [b"copies of hard links" in line for line in warnings] == ([True] if layout == "fs" else [])
    keyed.put_object(Bucket=bucket, Key="a", Body=b"data")
    (here / "a").write_bytes(b"data")
    (here / "parts").write_bytes(upload_in_parts(keyed, bucket, "parts"))
    for key in "parts", "own":
        keyed.copy_object(Bucket=bucket, Key=f"{key}-copy", CopySource=f"{bucket}/{key}", MetadataDirective="REPLACE")
        shutil.copy(here / key, here / f"{key}-copy")
    before = listing_of(small, bucket)
    for env, flags in itertools.product([None, keys], [[], ["--checksum"], ["--back", "--checksum"]]):
        small.shoal("sync", *flags, here, f"{bucket}/", env=env)
    assert listing_of(small, bucket) == before

    (here / "a").write_bytes(b"date")
    small.shoal("sync", "--checksum", here, f"{bucket}/", env=keys)
    assert (read(keyed, bucket, "a"), stat_of(small, f"{bucket}/a")["encryption"]) == (b"date", "SSE-S3")
    small.shoal("sync", "--back", there, f"{bucket}/", env=keys)
    subprocess.run(["diff", "-r", "--no-dereference", here, there], check=True)
    assert (there / "hard").samefile(there / "own")


@pytest.mark.parametrize("layout", ["flat", "fs"])
def test_plain_text_replaces_no_object(keyed, small, keys, layout, tmp_path):
    bucket = new_bucket(small, f"layout={layout}")
    name, plain, folder = f"{bucket}/to/a", f"{bucket}/from/a", f"{bucket}/to/"
    (tmp_path / "to").mkdir()
    (tmp_path / "to/a").write_bytes(b"plain")
    small.shoal("put", tmp_path / "to/a", plain)
    steps = json.dumps({"then": [{"file": name, "text": "plain"}]}).encode()
    commands = [
        ["put", tmp_path / "to/a", name],
        ["put", "-r", f"{tmp_path}/to/.", folder],
        ["sync", tmp_path / "to", folder],
        ["compose", name, plain],
        *([["txn"]] if layout == "flat" else []),
        ["cp", "-r", f"{bucket}/from/", folder],
        ["cp", plain, name],
        ["mv", plain, name],
    ]
    for encryption in KEY, SSE:
        keyed.put_object(Bucket=bucket, Key="to/a", Body=b"hides", **encryption)
        before = listing_of(small, bucket)
        for command in commands:
            result = small.run(*command, stdin=steps)
            assert (result.returncode, b"plain text would replace" in result.stderr) == (1, True), command
        assert listing_of(small, bucket) == before
    small.shoal(*commands[0], env=keys)
    assert (read(keyed, bucket, "to/a"), stat_of(small, name)["encryption"]) == (b"plain", "SSE-S3")


@pytest.mark.parametrize("layout", ["flat", "fs"])
def test_a_default_refuses_plain_text(small: Swarm, keys: dict, layout: str, tmp_path: pathlib.Path) -> None:
    bucket, secret, here = new_bucket(small, "sse=default", f"layout={layout}"), os.urandom(16).hex(), tmp_path / "here"
    here.mkdir()
    (here / "small").write_text(secret)
    (here / "large").write_text(secret * 100000)
    steps = json.dumps({"then": [{"file": f"{bucket}/txn", "text": secret}]}).encode()
    commands = {
        "small": ["put", here / "small", f"{bucket}/small"],
        "large": ["put", here / "large", f"{bucket}/large"],
        "pipe": ["put", "-", f"{bucket}/pipe"],
        "put/small": ["put", "-r", f"{here}/.", f"{bucket}/put/"],
        "sync/large": ["sync", here, f"{bucket}/sync/"],
        **({"txn": ["txn"], "both/small": ["sync", "--two-way", here, f"{bucket}/both/"]} if layout == "flat" else {}),
    }
    for key, command in commands.items():
        result = small.run(*command, stdin=steps)
        assert result.returncode != 0 and b"refuses plain text; set SHOAL_S3_SSE_KEYS_FILE" in result.stderr, command
        assert small.run("stat", f"{bucket}/{key}").returncode == 3
        small.shoal(*command, stdin=steps, env=keys)
        assert stat_of(small, f"{bucket}/{key}")["encryption"] == "SSE-S3"
    assert not is_on_disk(small, secret.encode())


@pytest.mark.parametrize("layout", ["flat", "fs"])
def test_a_node_copies_no_plain_text_into_a_default(small: Swarm, keys: dict, layout: str) -> None:
    bucket, outside = new_bucket(small, "sse=default", f"layout={layout}"), f"{new_bucket(small)}/from/"
    source, target = f"{outside}a", f"{bucket}/a"
    small.shoal("put", "-", source, stdin=b"plain")
    commands = [["cp", source, target], ["mv", source, target], ["compose", target, source]]
    commands += [[verb, "-r", outside, f"{bucket}/"] for verb in ("cp", "mv")]
    for command, env in itertools.product(commands, [None, keys]):
        result = small.run(*command, env=env)
        assert (result.returncode, b"'shoal cat SOURCE... | shoal put - NAME'" in result.stderr) == (1, True), command
    assert b"plain text; set SHOAL_S3" in small.run("sync", "--folders", outside, f"{bucket}/synced/").stderr
    assert listing_of(small, bucket) == []
    small.shoal("sync", "--folders", outside, f"{bucket}/synced/", env=keys)
    assert stat_of(small, f"{bucket}/synced/a")["encryption"] == "SSE-S3"
    small.shoal("put", "-", target, stdin=small.shoal("cat", source).encode(), env=keys)
    small.shoal("cp", target, f"{outside}encrypted")
    small.shoal("mv", f"{outside}encrypted", f"{bucket}/back")
    assert small.shoal("cat", f"{bucket}/back", env=keys) == "plain"


@pytest.mark.parametrize("layout", ["flat", "fs"])
def test_files_from_before_a_default_stay_usable(small: Swarm, keys: dict, layout: str, tmp_path: pathlib.Path) -> None:
    bucket, here, backup = new_bucket(small, f"layout={layout}"), tmp_path / "here", tmp_path / "backup"
    here.mkdir()
    (here / "a").write_bytes(b"plain")
    small.shoal("sync", here, f"{bucket}/")
    small.shoal("bucket", "set", bucket, "sse=default")
    small.shoal("sync", here, f"{bucket}/")
    small.shoal("backup", backup)
    small.shoal("cp", f"{bucket}/a", f"{bucket}/b")
    small.shoal("mv", f"{bucket}/b", f"{bucket}/c")
    small.shoal("rm", f"{bucket}/a")
    small.shoal("restore", backup, f"{bucket}/a")
    assert small.shoal("cat", f"{bucket}/a", f"{bucket}/c") == "plainplain"

    copy = ["restore", "--to-folder", f"{bucket}/copy/", backup, f"{bucket}/a"]
    assert b"refuses plain text" in small.run(*copy).stderr
    small.shoal(*copy, env=keys)
    assert stat_of(small, f"{bucket}/copy/{bucket}/a")["encryption"] == "SSE-S3"


def test_master_keys_may_be_pasted(small: Swarm, key_file: pathlib.Path, keys: dict) -> None:
    name, text = f"{new_bucket(small, 'sse=default')}/a", key_file.read_text().strip()
    small.shoal("put", "-", name, stdin=b"text", env=keys)
    for form in '"{}" ', "\u201c{}\u201d\r", "\ufeff{}\u00a0", "# keys\r{}\u200b":
        assert small.shoal("cat", name, env={"SHOAL_S3_SSE_KEYS": form.format(text)}) == "text"
    assert b"ends with a blank" in small.run("cat", name, env={"SHOAL_S3_SSE_KEYS_FILE": f"{key_file} "}).stderr


@pytest.mark.slow
@pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK) or not shutil.which("fusermount3"), reason="needs FUSE")
@pytest.mark.parametrize("layout", ["flat", "fs"])
def test_a_mount_only_reads(small, keys, layout, tmp_path):
    bucket, data = new_bucket(small, "sse=default", f"layout={layout}"), content(2 * MIB + 3)
    small.shoal("put", "-", f"{bucket}/a", stdin=data, env=keys)
    if layout == "fs":
        assert b"add --read-only" in small.run("mount", bucket, tmp_path, env=keys).stderr
    command = [SHOAL, "mount", "-d", small.data(1), "-f", "--read-only", bucket, tmp_path]
    with subprocess.Popen(command, env={**os.environ, **keys}) as mount:
        try:
            wait_for("the mount", lambda: tmp_path.is_mount() or mount.poll() is not None)
            if not tmp_path.is_mount():
                pytest.skip("FUSE mounts are not allowed here")
            assert layout == "fs" or (tmp_path / "a").read_bytes() == data
        finally:
            mount.terminate()


@pytest.mark.slow
@pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK) or not shutil.which("fusermount3"), reason="needs FUSE")
def test_a_running_mount_stops_writing(small: Swarm, tmp_path: pathlib.Path) -> None:
    bucket, secret = new_bucket(small, "layout=fs"), os.urandom(16).hex().encode()
    with subprocess.Popen([SHOAL, "mount", "-d", small.data(1), "-f", bucket, tmp_path]) as mount:
        try:
            wait_for("the mount", lambda: tmp_path.is_mount() or mount.poll() is not None)
            if not tmp_path.is_mount():
                pytest.skip("needs the permission to mount")
            (tmp_path / "old").write_bytes(b"old")
            small.shoal("bucket", "set", bucket, "sse=default")
            for name, mode, count in ("new", "wb", 1), ("old", "wb", 1), ("old", "ab", 1), ("old", "ab", MIB // 8):
                with pytest.raises(PermissionError), (tmp_path / name).open(mode) as file:
                    file.write(secret * count)
            assert not is_on_disk(small, secret)
            (tmp_path / "old").rename(tmp_path / "renamed")
            assert small.shoal("cat", f"{bucket}/renamed") == "old"
            small.shoal("bucket", "set", bucket, "sse=off")
            (tmp_path / "new").write_bytes(b"new")
            assert small.shoal("cat", f"{bucket}/new") == "new"
        finally:
            mount.terminate()


def default_rows(swarm, bucket):
    """Gateways of release 0.4.0 know only these."""
    return re.findall(rf"bucket/{bucket}/\d+/encryption", swarm.shoal("kv", "ls", CONFIG))


def test_commands_and_s3_set_the_same_default(keyed, small, safe):
    for mode in "default", "off", "required":
        small.shoal("bucket", "set", safe, f"sse={mode}")
        assert (mode_of(small, safe), bool(default_rows(small, safe))) == (mode, mode != "off")
        wait_for("the gateway has the mode", lambda mode=mode: has_default(keyed, safe) == (mode != "off"))
    keyed.put_bucket_encryption(Bucket=safe, **by_default())
    assert error_of(keyed.delete_bucket_encryption, Bucket=safe) == (403, "AccessDenied")
    assert small.run("put", "-", f"{safe}/a", stdin=b"plain").returncode == 1
    small.shoal("bucket", "set", safe, "sse=default")
    keyed.delete_bucket_encryption(Bucket=safe)
    assert (mode_of(small, safe), default_rows(small, safe), has_default(keyed, safe)) == ("off", [], False)
    for settings in ["sse=on"], ["sse=off", "sse=default"], ["sse=required", "layout=fs"], ["sse=default", "--encrypt"]:
        assert small.run("bucket", "create", "refused", *settings).returncode != 0
    assert "refused" not in small.shoal("bucket", "ls")


def test_a_default_of_release_0_4_moves_into_the_record(keyed, small, keys, safe):
    def put_encrypts():
        name = f"{safe}/{next(NUMBERS)}"
        put = small.run("put", "-", name, stdin=b"data", env=keys)
        if b"refuses plain text" in put.stderr:  # The default has arrived during this put.
            return False
        assert put.returncode == 0, put.stderr
        return "encryption" in stat_of(small, name)

    keyed.put_bucket_encryption(Bucket=safe, **by_default())
    assert put_encrypts()
    [row] = default_rows(small, safe)
    document = small.shoal("kv", "get", CONFIG, row)
    keyed.delete_bucket_encryption(Bucket=safe)
    small.shoal("kv", "put", CONFIG, row, document)
    wait_for("the record has the default", put_encrypts)
    small.shoal("kv", "rm", CONFIG, row)
    assert keyed.put_object(Bucket=safe, Key="a", Body=b"data")["ServerSideEncryption"] == "AES256"


@pytest.mark.parametrize("setting", ["layout=flat", "layout=fs", "sse=required"])
def test_sync_through_a_login_keeps_all_but_access(
    small: Swarm, keyed_gateway: Gateway, key_file: pathlib.Path, safe: str, tmp_path: pathlib.Path, setting: str
) -> None:
    """With --to-swarm the content passes through the command, although this login leads to the same swarm."""
    keyed, copy, env = keyed_gateway.client(), f"{safe}-copy", {"XDG_CONFIG_HOME": str(tmp_path)}
    if setting == "sse=required":
        env["SHOAL_S3_SSE_KEYS_FILE"] = str(key_file)
    ticket = small.shoal("invite", "--client", "--name", copy).encode()
    subprocess.run([SHOAL, "login", "--as", "far"], input=ticket, env={**os.environ, **env}, check=True)
    small.shoal("bucket", "create", copy, setting)
    small.shoal("key", "allow", "main", copy, "--owner")

    def sync() -> int:
        return json.loads(small.shoal("sync", "--json", "--to-swarm", "far", safe, copy, env=env))["copied"]

    keyed.put_object(Bucket=safe, Key="page", Body=b"text", ACL="public-read", ContentType="text/css", Tagging="a=b")
    keyed.put_object(Bucket=safe, Key="c", Body=b"data", **KEY)
    keyed.put_object(Bucket=safe, Key="s3", Body=content(MIB), **SSE)
    upload = {"Bucket": safe, "Key": "parts"}
    upload["UploadId"] = keyed.create_multipart_upload(**upload)["UploadId"]
    part = {"PartNumber": 1, "ETag": keyed.upload_part(**upload, PartNumber=1, Body=content(MIB))["ETag"]}
    etag = keyed.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})["ETag"]
    assert (sync(), sync()) == (4, 0)

    assert read(keyed, copy, "c", **KEY) == b"data"
    assert read(keyed, copy, "s3") == read(keyed, copy, "parts") == content(MIB)
    assert keyed.head_object(Bucket=copy, Key="parts")["ETag"] == etag
    assert keyed.head_object(Bucket=copy, Key="page")["ContentType"] == "text/css"
    keyed.delete_public_access_block(Bucket=copy)
    assert error_of(keyed_gateway.client(None).get_object, Bucket=copy, Key="page") == (403, "AccessDenied")
    tags = [{"Key": "a", "Value": "c"}]
    keyed.put_object_tagging(Bucket=safe, Key="page", Tagging={"TagSet": tags})
    assert (sync(), sync()) == (1, 0)
    assert keyed.get_object_tagging(Bucket=copy, Key="page")["TagSet"] == tags


def is_on_disk(swarm: Swarm, text: bytes) -> bool:
    return any(text in path.read_bytes() for path in swarm.data(1).rglob("*") if path.is_file())


@pytest.mark.parametrize("mode", ["default", "required"])
def test_a_transaction_encrypts_as_a_put_does(small: Swarm, keyed: Any, keys: dict, mode: str) -> None:
    bucket, secret = new_bucket(small, f"sse={mode}"), os.urandom(16).hex()
    texts = {str(n): secret * n for n in range(40)} | {"largest": "x" * (32768 - 28)}
    steps = [{"file": f"{bucket}/{key}", "text": text} for key, text in texts.items()]
    steps += [{"file": "ordinary/file", "text": "plain"}, {"space": bucket, "add": "commits", "by": 1}]
    for _ in range(2):
        result = small.run("txn", "--id", "once", stdin=json.dumps({"then": steps}).encode(), env=keys)
        assert (result.returncode, result.stderr) == (0, b"")
    assert small.shoal("kv", "get", bucket, "commits").strip() == "1"
    assert {key: read(keyed, bucket, key).decode() for key in texts} == texts
    assert small.shoal("cat", "ordinary/file") == "plain"

    step = {"file": f"{bucket}/large", "text": secret * 1024}
    assert b"28 bytes" in small.run("txn", stdin=json.dumps({"then": [step]}).encode(), env=keys).stderr
    assert not is_on_disk(small, secret.encode())
    keyless = small.run("txn", stdin=json.dumps({"then": [step]}).encode())
    assert (keyless.returncode, b"SHOAL_S3_SSE_KEYS_FILE" in keyless.stderr) == (1, True)


def test_a_gateway_uploads_parts_where_plain_text_is_refused(small: Swarm, keyed: Any) -> None:
    name = {"Bucket": new_bucket(small, "sse=required"), "Key": "parts"}
    name["UploadId"] = keyed.create_multipart_upload(**name)["UploadId"]
    etag = keyed.upload_part(**name, PartNumber=1, Body=content(2 * MIB))["ETag"]
    keyed.complete_multipart_upload(**name, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert stat_of(small, f"{name['Bucket']}/parts")["encryption"] == "SSE-S3"


@contextlib.contextmanager
def dashboard(swarm: Swarm, folder: pathlib.Path, login: str, *options: str) -> Iterator[Any]:
    """Yields a function that sends a request as the node's owner or as a client, and returns the status and the body."""
    if login == "owner":
        token = swarm.shoal("web", "token")
    else:
        ticket = swarm.shoal("invite", "--client", "--name", f"web-{next(NUMBERS)}", "--allow", "write")
        credentials = subprocess.check_output([SHOAL, "login", "--print"], input=ticket, text=True).strip()
        token = subprocess.check_output([SHOAL, "web", "token"], env={"SHOAL_CREDENTIALS": credentials}, text=True)
    web = Process(folder / "web", "web", "-d", swarm.data(1), "--listen", "127.0.0.1:0", *options)

    def request(method: str, route: str, body: bytes | None = None, **headers: str) -> tuple[int, bytes]:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", web.port)) as connection:
            path = route if route[0] == "/" else f"/api/{route}"
            connection.request(method, path, body, {"Authorization": f"Bearer {token.strip()}", **headers})
            response = connection.getresponse()
            return response.status, response.read()

    try:
        yield request
    finally:
        web.stop()


def test_the_dashboard_only_encrypts_for_a_client(
    small: Swarm, keyed: Any, key_file: pathlib.Path, tmp_path: pathlib.Path, monkeypatch: Any
) -> None:
    bucket, secret = new_bucket(small, "sse=default"), os.urandom(32)
    monkeypatch.setenv("SHOAL_S3_SSE_KEYS_FILE", str(key_file))
    with dashboard(small, tmp_path, "client") as request:
        for body in secret, secret * 40000:
            assert request("PUT", f"content?name={bucket}/a", body)[0] == 200
            assert (read(keyed, bucket, "a"), stat_of(small, f"{bucket}/a").get("encryption")) == (body, "SSE-S3")
        status, refusal = request("GET", f"content?name={bucket}/a")
        assert status == 403 and b"--sse-for-clients" in refusal
        assert request("POST", "share", json.dumps({"name": f"{bucket}/a"}).encode())[0] == 403
        with contextlib.suppress(http.client.IncompleteRead):
            assert secret not in request("GET", f"zip?prefix={bucket}/")[1]
    assert not is_on_disk(small, secret)


@pytest.mark.parametrize(("login", "layout"), [("owner", "flat"), ("owner", "fs"), ("client --sse-for-clients", "flat")])
def test_the_dashboard_decrypts_what_it_has_encrypted(
    small: Swarm, key_file: pathlib.Path, tmp_path: pathlib.Path, monkeypatch: Any, login: str, layout: str
) -> None:
    bucket, secret = new_bucket(small, "sse=default", f"layout={layout}"), os.urandom(32)
    route = f"content?name={bucket}/a"
    monkeypatch.setenv("SHOAL_S3_SSE_KEYS_FILE", str(key_file))
    with dashboard(small, tmp_path, *login.split()) as request:
        for body in b"", secret, secret * 100000:
            assert request("PUT", route, body)[0] == 200
            assert request("GET", route) == (200, body)
            assert zipfile.ZipFile(io.BytesIO(request("GET", f"zip?prefix={bucket}/")[1])).read("a") == body
        assert request("GET", route, Range="bytes=65530-131080") == (206, body[65530:131081])
        link = json.loads(request("POST", "share", json.dumps({"name": f"{bucket}/a"}).encode())[1])["url"]
        assert request("GET", "/share?" + link.split("?")[1]) == (200, body)
    assert not is_on_disk(small, secret)


def test_the_dashboard_decrypts_for_an_s3_key(
    small: Swarm, keyed: Any, safe: str, key_file: pathlib.Path, tmp_path: pathlib.Path, monkeypatch: Any
) -> None:
    keyed.put_object(Bucket=safe, Key="a", Body=b"text", **SSE)
    monkeypatch.setenv("SHOAL_S3_SSE_KEYS_FILE", str(key_file))
    web = Process(tmp_path / "web", "web", "-d", small.data(1), "--listen", "127.0.0.1:0")
    browser, url = urllib.request.build_opener(urllib.request.HTTPCookieProcessor), f"http://127.0.0.1:{web.port}/api"
    login = json.dumps({"access_key": small.main.access_key, "secret": small.main.secret_key}).encode()
    try:
        browser.open(urllib.request.Request(f"{url}/login", login, {"Content-Type": "application/json"})).close()
        with browser.open(f"{url}/content?name={safe}/a") as response:
            assert response.read() == b"text"
    finally:
        web.stop()


@pytest.mark.parametrize("layout", ["flat", "fs"])
def test_the_dashboard_refuses_without_the_key_file(small: Swarm, tmp_path: pathlib.Path, layout: str) -> None:
    bucket = new_bucket(small, "sse=default", f"layout={layout}")
    with dashboard(small, tmp_path, "owner") as request:
        assert request("PUT", "content?name=ordinary/upload", b"text")[0] == 200
        copy = json.dumps({"from": "ordinary/upload", "to": f"{bucket}/copy"}).encode()
        for status, body in request("PUT", f"content?name={bucket}/a", b"text"), request("POST", "copy", copy):
            assert (status, b"refuses plain text" in body) == (403, True)
    assert listing_of(small, bucket) == []


def test_a_move_is_refused_as_soon_as_another_node_has_set_the_default(own_swarm: Swarm, tmp_path: pathlib.Path) -> None:
    with dashboard(own_swarm, tmp_path, "owner") as request:
        for layout in "flat", "fs":
            bucket = new_bucket(own_swarm, f"layout={layout}")
            for name in "ordinary/a", f"{bucket}/caches-the-kind":
                assert request("PUT", f"content?name={name}", b"text")[0] == 200
            own_swarm.shoal("bucket", "set", bucket, "sse=default", node=2)
            status, body = request("POST", "move", json.dumps({"from": "ordinary/a", "to": f"{bucket}/a"}).encode())
            assert (status, b"refuses plain text" in body) == (403, True)


def test_the_changelog_finds_plain_objects(small: Swarm, keyed: Any) -> None:
    changelog = (pathlib.Path(__file__).parents[2] / "CHANGELOG.md").read_text()
    bucket = new_bucket(small, "versioning=enabled")
    command = re.search(r"shoal ls .* BUCKET/ \| jq .*", changelog)[0].replace("BUCKET", bucket)
    env = {"PATH": f"{pathlib.Path(SHOAL).parent}:{os.environ['PATH']}", "SHOAL_DATA": small.data(1)}

    def find() -> list[str]:
        return subprocess.check_output(["bash", "-o", "pipefail", "-c", command], env=env, text=True).splitlines()

    version = keyed.put_object(Bucket=bucket, Key="a/plain file", Body=b"text")["VersionId"]
    keyed.put_object(Bucket=bucket, Key="encrypted", Body=b"text", **SSE)
    keyed.put_object(Bucket=bucket, Key="folder/")
    keyed.delete_object(Bucket=bucket, Key="encrypted")
    assert find() == [f"{version} {bucket}/a/plain file"]
    keyed.copy_object(Bucket=bucket, Key="a/plain file", CopySource=f"{bucket}/a/plain file", **SSE)
    assert find() == [f"{version} {bucket}/a/plain file"]
    keyed.delete_object(Bucket=bucket, Key="a/plain file", VersionId=version)
    assert (find(), read(keyed, bucket, "a/plain file")) == ([], b"text")
