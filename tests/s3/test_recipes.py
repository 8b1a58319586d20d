"""Runs the manual's recipes, as they are printed, with the real programs.

Two need large downloads, and run only by hand:

- Spark: `spark-submit` is in PATH, and S3A_JARS has the paths of hadoop-aws and its AWS SDK, separated by commas.
- Terraform: `tofu` is in PATH, and TOFU_PLUGINS is a directory for -plugin-dir with the provider hashicorp/aws.
"""

import contextlib
import copy
import json
import os
import pathlib
import re
import select
import socket
import subprocess

import pytest

from harness import SHOAL, Swarm, read_response, wait_for
from test_clients import LARGE, contents, needs, runner

pytestmark = pytest.mark.slow
MANUAL = pathlib.Path(__file__).resolve().parents[2] / "cli/manual"
SPARK_JOB = """
import sys
from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
for count in (2000, 1000):
    spark.range(count).selectExpr("id", "id % 3 AS part").write.parquet(sys.argv[1], "overwrite", "part")
assert spark.read.parquet(sys.argv[1]).where("part = 1").groupBy().sum("id").first()[0] == sum(range(1, 1000, 3))
"""
TERRAFORM_RESOURCES = """
terraform {
  required_providers { aws = { source = "registry.terraform.io/hashicorp/aws" } }
}
resource "aws_s3_bucket" "b" {
  bucket = "terraform"
  tags   = { team = "a" }
}
resource "aws_s3_object" "o" {
  bucket  = aws_s3_bucket.b.id
  key     = "o"
  content = "text"
}
"""


def recipes(page: str, heading: str, gateway) -> list[str]:
    section = (MANUAL / page).read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"^```\w+\n(.*?)^```", section.replace("127.0.0.1:3900", gateway.host), re.MULTILINE | re.DOTALL)


def shell(gateway, home: pathlib.Path):
    return runner(gateway, home, "env", "-C", home, f"PATH={os.path.dirname(SHOAL)}:{os.environ['PATH']}", "sh", "-ec")


@pytest.fixture
def proxy(swarm, tmp_path, monkeypatch):
    """A gateway whose raw requests pass through nginx."""
    gateway = swarm.start_gateway("--trusted-proxy", "127.0.0.1/32")
    (block,) = recipes("s3-gateway.md", "Behind a reverse proxy", gateway)
    reserved = socket.socket()  # It holds a free port, but does not listen.
    reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
    reserved.bind(("127.0.0.1", 0))
    port = reserved.getsockname()[1]
    assert block.count("listen") == block.count("listen 443") == 1
    block = block.replace("listen 443", f"listen 127.0.0.1:{port} reuseport")
    paths = "".join(f"{kind}_temp_path temp;" for kind in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"])
    main = "daemon off; master_process off; pid pid; error_log errors warn; events {}"
    monkeypatch.chdir(tmp_path)
    pathlib.Path("nginx.conf").write_text(f"{main} http {{ access_log off; {paths}\n{block} }}")
    os.symlink(swarm.certificate, "fullchain.pem")
    os.symlink(swarm.certificate.with_suffix(".key"), "privkey.pem")

    with reserved, contextlib.ExitStack() as stack:
        nginx = stack.enter_context(subprocess.Popen(["nginx", "-e", "stderr", "-p", tmp_path, "-c", "nginx.conf"]))
        stack.callback(nginx.kill)
        wait_for("nginx listens", lambda: os.path.exists("pid") or nginx.poll() is not None)
        proxied = copy.copy(gateway)
        proxied.port, proxied.certificate, proxied.host = port, str(swarm.certificate), "s3.example.com:443"
        yield proxied


@needs("nginx")
def test_nginx_keeps_names_and_headers(proxy, bucket) -> None:
    headers = {"x-amz-meta-a_b": "1", "x-amz-meta-a.b": "2", "content-disposition": "x" * 5000}
    target = f"/{bucket}/a//b/./c%20%2B%25"
    assert proxy.raw("PUT", target, headers, b"text").status == 200
    response = proxy.raw("GET", target)
    assert response.body == b"text"
    assert {name: response.headers[name] for name in headers} == headers


@needs("nginx")
def test_nginx_spools_no_body(proxy, bucket) -> None:
    """With a full spool file, nginx stops reading until the client has caught up, and the gateway times out."""
    assert proxy.raw("PUT", f"/{bucket}/large", body=LARGE).status == 200
    with proxy.connect() as stalled:
        stalled.sendall(proxy.head("GET", f"/{bucket}/large"))
        assert proxy.raw("GET", f"/{bucket}/large").body == LARGE
        assert read_response(stalled).body == LARGE
    assert "temporary file" not in pathlib.Path("errors").read_text()


@needs("nginx")
def test_nginx_reports_tls(proxy, bucket) -> None:
    condition = {"Bool": {"aws:SecureTransport": "true"}, "NumericGreaterThan": {"s3:TlsVersion": "1.1"}}
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:ListBucket", "Resource": "*", "Condition": condition}
    proxy.client().put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [statement]}))
    assert proxy.raw("GET", f"/{bucket}", {"X-Forwarded-Proto": "http"}, key=None).status == 200


@needs("rclone")
def test_rclone_bisync(gateway, tmp_path) -> None:
    first_run, later_run = recipes("s3-gateway.md", "Sync in both directions", gateway)
    a, b = tmp_path / "a/notes", tmp_path / "b/notes"
    for folder, names in [(a, ["kept", "both", "edited"]), (b, ["removed", "other"])]:
        folder.mkdir(parents=True)
        for name in names:
            (folder / name).write_text(name)
        shell(gateway, folder.parent)(first_run)
    shell(gateway, a.parent)(later_run)
    (a / "removed").unlink()
    (a / "both").write_text("by a")
    (b / "both").write_text("by b too")
    (b / "edited").write_text("new")
    for folder in [a, b, a]:
        shell(gateway, folder.parent)(later_run)
    assert contents(a) == contents(b)
    assert sorted(path.read_text() for path in a.iterdir()) == ["by a", "by b too", "kept", "new", "other"]


@needs("rclone")
def test_a_backup_is_copied_to_s3(gateway, tmp_path) -> None:
    send, fetch = (text.replace("offsite:", "shoal:") for text in recipes("backup.md", "Copy a backup to S3", gateway))
    run, backup = shell(gateway, tmp_path), tmp_path / "swarm-backup"
    with Swarm(pathlib.Path(os.environ["WORK"]) / "saved") as source:
        for content in [LARGE[:500_000], b"small"]:
            source.shoal("put", "-", "docs/report", stdin=content)
            source.shoal("backup", "--keep", "1", backup)
            run(send)
    original = backup.rename(tmp_path / "unmounted")
    backup.mkdir()
    with pytest.raises(AssertionError):
        run(send)
    run(fetch)
    assert contents(tmp_path / "fetched") == contents(original)
    assert (tmp_path / "recovered/docs/report").read_bytes() == b"small"


@pytest.mark.skipif("S3A_JARS" not in os.environ, reason="S3A_JARS is not set")
def test_spark(gateway, s3, bucket, tmp_path) -> None:
    (tmp_path / "spark-defaults.conf").write_text(*recipes("s3-gateway.md", "Spark", gateway))
    (tmp_path / "job.py").write_text(SPARK_JOB)
    submit = "SPARK_CONF_DIR=. SPARK_LOCAL_IP=127.0.0.1 spark-submit --master local --conf spark.ui.enabled=false"
    shell(gateway, tmp_path)(f'{submit} --jars "$S3A_JARS" job.py s3a://{bucket}/table')
    names = [entry["Key"].split("/")[1] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]]
    assert names == ["_SUCCESS", "part=0", "part=1", "part=2"]


@pytest.mark.skipif("TOFU_PLUGINS" not in os.environ, reason="TOFU_PLUGINS is not set")
def test_terraform(gateway, s3, tmp_path, monkeypatch) -> None:
    (provider,) = recipes("s3-gateway.md", "Terraform", gateway)
    (tmp_path / "main.tf").write_text(provider + TERRAFORM_RESOURCES)
    run = shell(gateway, tmp_path)
    with socket.create_server(("127.0.0.1", 0)) as other_services:
        monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://127.0.0.1:{other_services.getsockname()[1]}")
        run('tofu init -plugin-dir "$TOFU_PLUGINS"; tofu apply -auto-approve; tofu plan -detailed-exitcode')
        assert s3.get_object(Bucket="terraform", Key="o")["Body"].read() == b"text"
        run("tofu destroy -auto-approve")
        assert not select.select([other_services], [], [], 0)[0], "the provider has called another service"
