"""A release of the Helm chart, and the checks that follow each step of a test."""

import base64
import contextlib
import json
import os
import pathlib
from collections.abc import Iterator

from checks import TOP, ok
from cluster import Cluster
from load import BUCKET, RETRYING, Load, read, s3_client

CHART = TOP / "cli/packaging/helm"
SETTINGS = f"image.repository=shoal,antiAffinity=preferred,env.SHOAL_ARCS=8,s3.buckets={{{BUCKET}}}"


class Release:
    """The pods of one swarm in the current namespace, and the files that they have acknowledged."""

    def __init__(self, cluster: Cluster, name: str = "shoal") -> None:
        self.cluster, self.name, self.swarm = cluster, name, ""
        self.files: dict[str, bytes] = {}

    # ---- commands ----

    def helm_command(self, settings: str, options: str = "", chart: pathlib.Path = CHART) -> str:
        return f"helm upgrade --install --reuse-values {self.name} {chart} --set '{SETTINGS},{settings}' {options}"

    def helm(self, settings: str, options: str = "", chart: pathlib.Path = CHART) -> str:
        return self.cluster.sh(self.helm_command(settings, options, chart))

    def refusal(self, command: str) -> str:
        """Returns the reason for which the hook fails a command of Helm."""
        self.cluster.refuses(command, "check-drained")
        return self.cluster.sh(f"kubectl logs job/{self.name}-check-drained")

    def shoal(self, arguments: str) -> str:
        return self.cluster.sh(f"kubectl exec {self.name}-0 -- shoal {arguments}")

    # ---- objects ----

    def key(self, suffix: str = "", fields: tuple[str, str] = ("access-key", "secret-key")) -> tuple[str, ...]:
        data = self.cluster.get(f"secret/{self.name}{suffix}")["data"]
        return tuple(base64.b64decode(data[field]).decode() for field in fields)

    def service_address(self) -> str:
        return self.cluster.get(f"service/{self.name}")["spec"]["clusterIP"]

    def pods(self, path: str) -> list[str]:
        """Returns a field of each node's pod."""
        labels = f"app.kubernetes.io/name=shoal,app.kubernetes.io/instance={self.name}"
        return self.cluster.sh(f"kubectl get pods --selector {labels} --output 'jsonpath={{.items[*]{path}}}'").split()

    # ---- checks ----

    def await_pods(self, count: int) -> None:
        template = "{{eq .metadata.generation .status.observedGeneration}}"
        template += "".join(f" {{{{.status.{field}}}}}" for field in ["replicas", "updatedReplicas", "availableReplicas"])
        state = f"kubectl get statefulset {self.name} --output 'go-template={template}'"
        self.cluster.eventually(f"test \"$({state})\" = 'true {count} {count} {count}'")

    def verify(self, count: int, what: str) -> None:
        """All pods are ready members of the first swarm, and each serves all files and a new one."""
        self.await_pods(count)
        status = json.loads(self.cluster.eventually(f"kubectl exec {self.name}-0 -- shoal status --json --all"))
        members = sorted(member["name"] for member in status["members"] if member["state"] != "gone")
        self.swarm = self.swarm or status["swarm"]
        assert (status["swarm"], members) == (self.swarm, [f"{self.name}-{i}" for i in range(count)]), status

        key, name = self.key(), f"file-{len(self.files)}"
        self.files[name] = os.urandom(70_000 if self.files else 1_500_000)
        # A Service gets its first pod a moment after that pod is ready.
        s3_client(self.service_address(), key, RETRYING).put_object(Bucket=BUCKET, Key=name, Body=self.files[name])
        for address in self.pods(".status.podIP"):
            check_files(address, key, self.files)
        ok(what)

    @contextlib.contextmanager
    def under_load(self, attempts: int = 1) -> Iterator[None]:
        """No request through the Service may fail, and the key must stay."""
        address, key = self.service_address(), self.key()
        with Load(address, key, attempts) as load:
            yield
        check_files(address, key, load.files)
        ok(f"meanwhile, the load has stored {len(load.files)} files {'with' if attempts > 1 else 'without'} retries")


def check_files(address: str, key: tuple[str, ...], files: dict[str, bytes]) -> None:
    s3 = s3_client(address, key)
    assert all(read(s3, name) == body for name, body in files.items()), f"{address} returns other content"
