"""Installs, scales, upgrades, backs up and restores releases of the chart with Helm."""

import base64
import json
import pathlib

import specs
from cluster import CORE, Cluster
from deployment import Deployment, curl, s3

CHART = specs.PACKAGING / "helm"


class Release(Deployment):
    def __init__(self, cluster: Cluster, name: str) -> None:
        super().__init__(cluster.images["shoal:new"], cluster.network, cluster.folder, [])
        self.cluster, self.name = cluster, name

    def helm(self, settings: str, *options: object, chart: pathlib.Path = CHART, succeeds: bool = True) -> str:
        command = ["helm", "upgrade", "--install", "--reuse-values", self.name, chart, *options]
        common = f"image.repository=shoal,env.SHOAL_ARCS=8,s3.buckets={{{specs.BUCKET}}}"
        return self.cluster.run(*command, "--set", common, "--set", settings, succeeds=succeeds)

    def secret(self, suffix: str, *keys: str) -> str:
        data = self.cluster.request("GET", f"{CORE}/secrets/{self.name}{suffix}")["data"]
        return ":".join(base64.b64decode(data[key]).decode() for key in keys)

    def shell(self, script: str) -> str:
        result = self.containers[0].exec("sh", "-ec", script)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def has_pods(self, count: int) -> bool:
        found = self.cluster.request("GET", f"/apis/apps/v1/namespaces/{specs.NAMESPACE}/statefulsets/{self.name}")
        status = found["status"]
        counts = {status.get(key) for key in ["replicas", "readyReplicas", "updatedReplicas"]}
        return status.get("observedGeneration") == found["metadata"]["generation"] and counts == {count}

    def await_pods(self, count: int) -> None:
        self.cluster.wait_for(f"{count} ready pods", lambda: self.has_pods(count))
        self.containers = [self.cluster.containers[f"{self.name}-{i}"] for i in range(count)]
        self.key = self.secret("", "access-key", "secret-key")

    def settle(self, count: int, what: str) -> None:
        self.await_pods(count)
        self.verify(what)

    def refusal(self) -> str:
        logs = self.folder.glob(f"{self.name}-check-drained-*/log")
        return max(logs, key=lambda log: log.stat().st_mtime).read_text()

    def create_login(self) -> None:
        login = self.shell("shoal invite --client --name backup --allow admin | shoal login --print")
        secret = {"metadata": {"name": f"{self.name}-login"}, "stringData": {"credentials": login}}
        self.cluster.request("POST", f"{CORE}/secrets", secret)

    def await_job(self, prefix: str) -> None:
        def results() -> set[str]:
            pods = [pod for pod in self.cluster.items("Pod") if pod["metadata"]["name"].startswith(prefix)]
            return {pod["status"]["phase"] for pod in pods} & {"Succeeded", "Failed"}

        assert self.cluster.wait_for(prefix, results) == {"Succeeded"}


def install_one(r: Release) -> None:
    values = r.folder / "values.json"
    values.write_text(json.dumps({"s3": {"secretKey": 12345678901234567890}}))
    assert "put it in quotes" in r.helm("image.tag=new", "-f", values, succeeds=False)
    ingress = {"hosts": ["s3.test", "*.s3.test"], "dashboardHost": "web.test", "tlsSecret": "tls"}
    keys = {"wiki": {"buckets": ["wiki", f"{specs.BUCKET}:read"]}, "Other_App": {"buckets": ["other"]}}
    values.write_text(json.dumps({"s3": {"secretKey": 123456789012, "keys": keys}, "ingress": ingress}))
    r.helm("image.tag=new,replicas=1,env.SHOAL_REPLICAS=1,s3.accessKey=1234567", "-f", values)
    r.settle(1, "one pod, with a key of digits")
    assert r.key == "1234567:123456789012"

    rules = json.loads(r.cluster.run("kubectl", "get", "ingress", r.name, "-o", "json"))["spec"]["rules"]
    for rule, path in zip(rules, ["/_shoal/health", "/_shoal/health", "/"], strict=True):
        backend = rule["http"]["paths"][0]["backend"]["service"]
        (port,) = r.cluster.request("GET", f"{CORE}/services/{backend['name']}")["spec"]["ports"]
        assert port["name"] == backend["port"]["name"]
        host = rule["host"].removeprefix("*.")
        assert curl(f"http://{r.containers[0].address}:{port['port']}{path}", "-H", f"Host: {host}") is not None, host


def grow_and_shrink(r: Release) -> None:
    assert "shoal set swarm replicas=3" in r.helm("replicas=3")
    r.await_pods(3)
    r.shell("shoal set swarm replicas=3")
    r.verify("from 1 to 3 pods")
    first = r.containers
    r.helm("replicas=5")
    r.settle(5, "from 3 to 5 pods")

    assert "check-drained" in r.cluster.run("helm", "rollback", r.name, succeeds=False)
    assert "drain shoal-3" in r.refusal() and "drain shoal-4" in r.refusal()
    history = json.loads(r.cluster.run("helm", "history", r.name, "-o", "json"))
    r.cluster.run("helm", "rollback", r.name, *(entry["revision"] for entry in history if entry["status"] == "deployed"))
    r.settle(5, "a rollback to 3 pods is refused")
    r.shell("shoal drain shoal-3")
    assert "check-drained" in r.helm("replicas=3", succeeds=False)
    assert "drain shoal-3" not in r.refusal() and "drain shoal-4" in r.refusal()
    r.shell("shoal drain shoal-4")
    assert "delete pvc data-shoal-4" in r.helm("replicas=3")
    r.settle(3, "from 5 to 3 pods, only after both drains")
    r.cluster.run("kubectl", "delete", "pvc", "data-shoal-3", "data-shoal-4")
    assert r.containers == first, "scaling has restarted a pod"


def back_up_and_restore(r: Release) -> None:
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    r.cluster.request("POST", f"{CORE}/persistentvolumeclaims", {"metadata": {"name": "backups"}, "spec": claim})
    r.create_login()
    r.helm("backup.schedule=* * * * *,backup.claim=backups,backup.loginSecret=shoal-login")
    r.await_job("shoal-backup-")
    r.helm("replicas=0,backup.schedule=")
    r.cluster.wait_for("all pods stop", lambda: not any(c.spec.probes for c in r.cluster.containers.values()))
    assert "check-drained" in r.helm("replicas=2", succeeds=False)

    new = Release(r.cluster, "second")
    backup = "backup.restore=true,backup.claim=backups,backup.loginSecret=second-login"
    new.helm(f"image.tag=new,replicas=1,env.SHOAL_REPLICAS=1,{backup}")
    new.await_pods(1)
    new.create_login()
    r.cluster.run("kubectl", "create", "job", "restore", "--from=cronjob/second-restore")
    new.await_job("restore-")
    new.helm("backup.restore=false,backup.directory=second")
    new.files = dict(r.files)
    new.settle(1, "a scheduled backup is restored into a new release")
    r.helm("replicas=3")
    r.settle(3, "from 0 pods back to 3")


def test_scale(cluster: Cluster) -> None:
    r = Release(cluster, "shoal")
    install_one(r)
    old_key, wiki_key = r.key, r.secret("-key-wiki", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
    grow_and_shrink(r)
    r.helm("s3.secretKey=rotated-secret")
    r.settle(3, "a rolling update with a new secret")
    for c in r.containers:
        assert s3(c, "file-0", old_key) is None
        assert s3(c, "file-0", wiki_key) == r.files["file-0"]
        assert s3(c, "file-0", wiki_key, b"changed") is None
    back_up_and_restore(r)


def test_upgrade(cluster: Cluster, old_chart: pathlib.Path) -> None:
    r = Release(cluster, "shoal")
    r.helm("image.tag=old", chart=old_chart)
    r.settle(3, "the last release")
    key = r.key
    assert "check-drained" in r.helm("image.tag=new,replicas=2", succeeds=False)
    assert "drain" in r.refusal()

    def serves_and_has_finished() -> bool:
        pods = [c for c in cluster.containers.values() if c.spec.probes]
        assert any(s3(c, "file-1", key) == r.files["file-1"] for c in pods), "no pod serves during the upgrade"
        return r.has_pods(3)

    def roll(what: str, *arguments: object) -> None:
        cluster.run("helm", *arguments)
        cluster.wait_for(what, serves_and_has_finished)
        r.settle(3, what)
        assert r.key == key

    upgrade = ["upgrade", r.name, CHART, "--reset-then-reuse-values", "--set", "image.tag=new"]
    r.shell("shoal upgrade hold")
    roll("an upgrade of the chart and the image", *upgrade)
    roll("a rollback", "rollback", r.name, 1)
    roll("the same upgrade again", *upgrade)
    r.shell("shoal upgrade finalize")
    r.verify("the finalization")
