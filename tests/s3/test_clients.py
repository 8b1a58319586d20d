"""Unchanged clients. S3_FILES sets the number of files that rclone copies."""

import hashlib
import http.server
import io
import json
import os
import pathlib
import queue
import random
import re
import shutil
import signal
import subprocess
import threading

import pytest

from harness import LIMIT_S, wait_for
from policies import hashed_table_policy, table_policy

pytestmark = pytest.mark.slow
HERE = pathlib.Path(__file__).resolve().parent
FILE_COUNT = int(os.environ.get("S3_FILES", "1000"))
LARGE = random.Random(3).randbytes((17 << 20) + 1)  # a multipart upload for every client


def needs(program):
    return pytest.mark.skipif(not shutil.which(program), reason=f"{program} is not installed")


def environment(gateway, home):
    key = gateway.key
    remote = {"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": gateway.url}
    remote |= {"ACCESS_KEY_ID": key.access_key, "SECRET_ACCESS_KEY": key.secret_key}
    return {
        **{name: value for name, value in os.environ.items() if not name.startswith("XDG_")},
        **{f"RCLONE_CONFIG_SHOAL_{name}": value for name, value in remote.items()},
        "HOME": str(home),
        "LC_ALL": "C.UTF-8",
        "AWS_ACCESS_KEY_ID": key.access_key,
        "AWS_SECRET_ACCESS_KEY": key.secret_key,
        "RESTIC_PASSWORD": "password",
    }


def runner(gateway, home, *prefix):
    def run(*args):
        command, limit_s = [*prefix, *args], 5 * LIMIT_S + FILE_COUNT / 10
        env = environment(gateway, home)
        result = subprocess.run(command, env=env, capture_output=True, text=True, timeout=limit_s, check=False)
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout + result.stderr

    return run


def contents(folder):
    return {p.relative_to(folder): hashlib.sha256(p.read_bytes()).digest() for p in folder.rglob("*") if p.is_file()}


@pytest.fixture
def tree(tmp_path):
    files = {"large": LARGE, "empty": b"", "a b+c/é&<.txt": b"odd", "a b+c/100%": b"percent"}
    for name, data in files.items():
        (tmp_path / "tree" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "tree" / name).write_bytes(data)
    return tmp_path / "tree"


@pytest.fixture(params=["gateway", "tls_gateway"])
def either(request):
    return request.getfixturevalue(request.param)


def test_boto3_transfers(either, bucket):
    s3, fetched = either.client(), io.BytesIO()
    s3.upload_fileobj(io.BytesIO(LARGE), bucket, "large")
    s3.copy({"Bucket": bucket, "Key": "large"}, bucket, "copy")
    s3.download_fileobj(bucket, "copy", fetched)
    assert fetched.getvalue() == LARGE


def test_awscli(either, bucket, tree, tmp_path):
    trust = ["--ca-bundle", either.certificate] if either.certificate else []
    aws = runner(either, tmp_path, "aws", "--endpoint-url", either.url, *trust, "s3")
    url = f"s3://{bucket}-aws"
    aws("mb", url)
    aws("sync", tree, url)
    assert aws("sync", tree, url) == ""
    aws("cp", "--recursive", url, tmp_path / "back")
    assert contents(tmp_path / "back") == contents(tree)
    aws("mv", f"{url}/large", f"{url}/moved")
    assert f"{len(LARGE)} moved" in aws("ls", url)
    aws("rb", "--force", url)


@needs("rclone")
def test_rclone_sync(gateway, bucket, tree, tmp_path):
    for n in range(FILE_COUNT):
        (tree / str(n % 50)).mkdir(exist_ok=True)
        (tree / str(n % 50) / str(n)).write_bytes(random.Random(n).randbytes(n % 3000))
    options = ["-v", "--retries=1", "--low-level-retries=1", "--transfers=16", "--s3-upload-cutoff=8M"]
    rclone, remote = runner(gateway, tmp_path, "rclone", *options), f"shoal:{bucket}"
    assert rclone("sync", tree, remote).count("Copied (new)") == FILE_COUNT + 4
    second = rclone("sync", tree, remote)
    assert "Copied" not in second and "Updated" not in second
    report = rclone("check", tree, remote)
    assert f"{FILE_COUNT + 4} matching files" in report and "could not be checked" not in report
    rclone("purge", remote)


@needs("rclone")
@needs("fusermount")
def test_rclone_mount(gateway, s3, bucket, tree, tmp_path):
    folder, log = tmp_path / "mount", tmp_path / "mount.log"
    folder.mkdir()
    command = ["rclone", "mount", f"shoal:{bucket}", folder, "--log-file", log]
    with subprocess.Popen(command, env=environment(gateway, tmp_path)) as mount:
        try:
            wait_for("the mount", lambda: folder.is_mount() or mount.poll() is not None)
            if not folder.is_mount() and "fusermount" in log.read_text():
                pytest.skip("FUSE mounts are not allowed here")
            assert folder.is_mount(), log.read_text()
            shutil.copytree(tree, folder / "tree", copy_function=shutil.copyfile)
            assert contents(folder / "tree") == contents(tree)
            (folder / "tree/large").rename(folder / "renamed")
            shutil.rmtree(folder / "tree")
        finally:
            subprocess.run(["fusermount", "-uzq", folder], check=False)
            mount.terminate()
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["renamed"]
    assert s3.get_object(Bucket=bucket, Key="renamed")["Body"].read() == LARGE


@needs("restic")
def test_restic(gateway, bucket, tree, tmp_path):
    restic = runner(gateway, tmp_path, "restic", "--no-cache", "--repo", f"s3:{gateway.url}/{bucket}-restic")
    restic("init")
    restic("backup", tree)
    (tree / "large").write_bytes(LARGE[: 6 << 20])
    restic("backup", tree)
    restic("forget", "--keep-last=1", "--prune")
    assert "no errors were found" in restic("check", "--read-data")
    restic("restore", "latest", "--target", tmp_path / "back")
    assert contents(tmp_path / "back" / tree.relative_to("/")) == contents(tree)


@pytest.mark.parametrize("signature", [[], ["--signature-v2"]], ids=["v4", "v2"])
def test_s3cmd(gateway, bucket, tree, tmp_path, signature):
    options = ["--no-ssl", f"--host={gateway.host}", f"--host-bucket={gateway.host}", *signature]
    s3cmd, url = runner(gateway, tmp_path, "s3cmd", "--config", os.devnull, *options), f"s3://{bucket}-s3cmd"
    s3cmd("mb", url)
    assert "WARNING" not in s3cmd("sync", f"{tree}/", url)
    assert "upload:" not in s3cmd("sync", f"{tree}/", url)
    assert hashlib.md5(LARGE).hexdigest() in s3cmd("info", f"{url}/large")
    assert "WARNING" not in s3cmd("sync", url, f"{tmp_path}/back/")
    assert contents(tmp_path / "back") == contents(tree)
    s3cmd("rb", "--recursive", url)


def test_pyarrow_writes_a_partitioned_data_set(gateway, bucket):
    import pyarrow.dataset
    import pyarrow.fs

    key, path = gateway.key, f"{bucket}/events"
    store = pyarrow.fs.S3FileSystem(
        endpoint_override=gateway.url, access_key=key.access_key, secret_key=key.secret_key, region="us-east-1"
    )
    table = pyarrow.table({"id": range(100000), "day": [f"day {n % 4}" for n in range(100000)]})
    options = {"filesystem": store, "format": "parquet", "partitioning": ["day"], "partitioning_flavor": "hive"}
    for _ in range(2):
        pyarrow.dataset.write_dataset(table, path, existing_data_behavior="delete_matching", **options)
    stored = pyarrow.dataset.dataset(path, filesystem=store, partitioning="hive")
    assert stored.to_table().sort_by("id") == table
    assert stored.count_rows(filter=pyarrow.dataset.field("day") == "day 1") == 25000
    store.delete_dir(path)
    assert store.get_file_info(path).type == pyarrow.fs.FileType.NotFound


def test_pyarrow_removes_a_large_directory_with_a_catalogs_credentials(gateway, s3, bucket):
    import pyarrow.fs

    table = "warehouse/sales/europe/orders_by_customer_5f0c7a52-9d1e-4c3b-8a47-2e6b1d90c3f4"
    key = gateway.assume_role(Policy=hashed_table_policy(bucket, table))
    store = pyarrow.fs.S3FileSystem(
        endpoint_override=gateway.url,
        access_key=key.access_key,
        secret_key=key.secret_key,
        session_token=key.token,
        region="us-east-1",
    )
    for number in range(1000):
        name = f"{table}/data/day%3D2030-01-01/00000-{number}-{'5f0c7a52' * 16}.parquet"
        assert gateway.raw("PUT", f"/{bucket}/{name}", key=key).status == 200
    store.delete_dir(f"{bucket}/{table}/data")
    assert s3.list_objects_v2(Bucket=bucket, Prefix=f"{table}/data")["KeyCount"] == 0


def test_the_manual_on_temporary_credentials(gateway, s3, tmp_path, monkeypatch):
    page = (HERE.parents[1] / "cli/manual/s3.md").read_text().split("\n## Temporary credentials\n")[1]
    policy, script, output = re.findall(r"```\w+\n(.*?)```", page, re.DOTALL)
    s3.create_bucket(Bucket="lake")
    s3.put_object(Bucket="lake", Key="orders/1.csv")
    (tmp_path / "orders.json").write_text(policy)
    monkeypatch.chdir(tmp_path)
    printed = runner(gateway, tmp_path)("sh", "-c", script.replace("http://127.0.0.1:3900", gateway.url) + "true")
    for line in output.replace("alice", "main").splitlines():
        assert line in printed

    writer = gateway.client(gateway.assume_role(Policy=policy.replace("s3:GetObject", "s3:PutO*")))
    writer.put_object_acl(Bucket="lake", Key="orders/1.csv", ACL="public-read")
    assert gateway.raw("GET", "/lake/orders/1.csv", key=None).status == 403


PAGE = b"""<!DOCTYPE html><script type="module">
const results = [];
for (const [method, url] of await (await fetch("/requests")).json()) {
    const body = method === "PUT" ? new Uint8Array(4 << 20) : undefined;
    results.push(await fetch(url, {method, body}).then(async r => [r.status, await r.text()], e => [0, e.name]));
}
await fetch("/results", {method: "POST", body: JSON.stringify(results)});
</script>"""


@needs("chromium")
def test_a_page_reads_the_error_of_an_expired_url(gateway, s3, bucket, tmp_path):
    reports = queue.Queue()

    class Site(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(json.dumps(requests).encode() if self.path == "/requests" else PAGE)

        def do_POST(self):
            reports.put(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

    def request(method, name, lifetime_s):
        client = gateway.client(signature_version="s3v4")
        address = {"Bucket": name, "Key": "k"}
        return method, client.generate_presigned_url(f"{method.lower()}_object", address, lifetime_s)

    requests = [request(method, bucket, lifetime_s) for method in ("PUT", "GET") for lifetime_s in (0, 3600)]
    requests.append(request("GET", "without-rules", 0))
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Site) as site:
        origin = f"http://127.0.0.1:{site.server_port}"
        rule = {"AllowedOrigins": [origin], "AllowedMethods": ["GET", "PUT"]}
        s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
        options = "--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking"
        options += " --disable-component-update --disable-sync --no-proxy-server"
        options += " --no-sandbox" if os.geteuid() == 0 else ""
        command = ["chromium", *options.split(), f"--user-data-dir={tmp_path}", origin]
        threading.Thread(target=site.serve_forever, daemon=True).start()
        with subprocess.Popen(command, start_new_session=True) as browser:
            try:
                results = reports.get(timeout=LIMIT_S)
            finally:
                os.killpg(browser.pid, signal.SIGKILL)
                site.shutdown()
    assert [status for status, _ in results] == [403, 200, 403, 200, 0]
    assert all("Request has expired" in text for status, text in results if status == 403)


@needs("go")
def test_minio_go_with_temporary_credentials(gateway, bucket, tmp_path):
    build = ["go", "-C", HERE / "minio_go", "build", "-buildvcs=false", "-o", tmp_path / "client"]
    subprocess.run(build, env=os.environ | {"CGO_ENABLED": "0"}, check=True)
    printed = runner(gateway, tmp_path)(tmp_path / "client", gateway.host, bucket, table_policy(bucket, "table"))
    read_back, other_put, ldap = printed.splitlines()
    assert (read_back, other_put) == ("true", "AccessDenied")
    assert "call AssumeRole with a key" in ldap


def test_pyiceberg_with_temporary_credentials(gateway, bucket, tmp_path):
    import pyarrow
    from pyiceberg.catalog.sql import SqlCatalog

    def catalog(table, writes):
        key = gateway.assume_role(Policy=table_policy(bucket, table, writes))
        properties = {
            "s3.endpoint": gateway.url,
            "s3.region": "us-east-1",
            "s3.resolve-region": "false",
            "s3.access-key-id": key.access_key,
            "s3.secret-access-key": key.secret_key,
            "s3.session-token": key.token,
        }
        return SqlCatalog("test", uri=f"sqlite:///{tmp_path}/catalog", **properties)

    rows = pyarrow.table({"id": [1, 2, 3]})
    writer = catalog("orders", writes=True)
    writer.create_namespace("shop")
    writer.create_table("shop.orders", rows.schema, location=f"s3://{bucket}/orders").append(rows)
    table = catalog("orders", writes=False).load_table("shop.orders")
    assert table.scan().to_arrow() == rows
    with pytest.raises(OSError, match="(?i)access.denied"):
        table.append(rows)
    with pytest.raises(OSError, match="(?i)access.denied"):
        catalog("users", writes=True).load_table("shop.orders")
