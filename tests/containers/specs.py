"""Turns the output of `docker-compose config` and `helm template` into container specifications."""

import base64
import json
import os
import pathlib

import yaml

from engine import Spec, run

PACKAGING = pathlib.Path(__file__).resolve().parents[2] / "cli/packaging"
ACCESS_KEY, SECRET_KEY, BUCKET = "minioadmin", "a secret/of+mine", "photos"


def from_compose(name: str) -> list[Spec]:
    variables = {
        "PATH": os.environ["PATH"],
        "SHOAL_ACCESS_KEY": ACCESS_KEY,
        "SHOAL_SECRET_KEY": SECRET_KEY,
        "SHOAL_BUCKETS": BUCKET,
        "SHOAL_SWARM_SECRET": os.urandom(32).hex(),
    }
    config = run("docker-compose", "-f", PACKAGING / "compose" / name, "config", "--format", "json", env=variables)
    return [
        Spec(
            hostname=service["hostname"],
            dns_names=[name, *(service["networks"]["default"] or {}).get("aliases", [])],
            env=service["environment"],
            volume_path=service["volumes"][0]["target"],
        )
        for name, service in json.loads(config)["services"].items()
    ]


def render_chart(replicas: int) -> dict[str, dict]:
    """Returns the objects by kind. Of the services, that is the headless one, which comes last."""
    values = {
        "image": {"repository": "shoal"},
        "replicas": replicas,
        "s3": {"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY, "buckets": [BUCKET]},
        "podSecurityContext": {"runAsUser": 1234, "runAsGroup": 2345, "fsGroup": 3456},
    }
    text = run("helm", "template", "shoal", PACKAGING / "helm", "-n", "storage", "-f", "-", input=json.dumps(values))
    return {item["kind"]: item for item in yaml.safe_load_all(text)}


def from_chart(replicas: int, earlier: Spec | None = None) -> list[Spec]:
    """As in `helm upgrade`, the pods keep the secrets of an earlier one."""
    objects = render_chart(replicas)
    service, stateful_set = objects["Service"], objects["StatefulSet"]
    pod = stateful_set["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    assert service["metadata"]["name"] == stateful_set["spec"]["serviceName"]
    assert service["spec"]["publishNotReadyAddresses"] and stateful_set["spec"]["podManagementPolicy"] == "Parallel"
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    mounts = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
    probes = {kind: container[f"{kind}Probe"]["httpGet"] for kind in ["liveness", "readiness"]}
    files = {f"{mounts['secrets']}/{key}": base64.b64decode(text) for key, text in objects["Secret"]["data"].items()}
    security = pod["securityContext"]
    names = [f"{stateful_set['metadata']['name']}-{i}" for i in range(stateful_set["spec"]["replicas"])]
    return [
        Spec(
            hostname=name,
            dns_names=[f"{name}.{service['metadata']['name']}.storage.svc.cluster.local"],
            env={item["name"]: item.get("value", f"machine-of-{name}") for item in container["env"]},  # or nodeName
            volume_path=mounts["data"],
            user=f"{security['runAsUser']}:{security['runAsGroup']}",
            fs_group=security["fsGroup"],
            files=earlier.files if earlier else files,
            resolver="search storage.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5",
            probes={kind: f"{ports[get['port']]}{get['path']}" for kind, get in probes.items()},
        )
        for name in names
    ]
