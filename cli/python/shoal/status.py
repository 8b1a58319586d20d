"""The health of a swarm."""

from dataclasses import dataclass

from . import _abi, _convert
from ._handle import Handle
from ._library import library


@dataclass(frozen=True)
class Reason:
    """A cause of the swarm's health. `name` is one word, as in 'shoal status --json'."""

    name: str
    text: str
    remedy: str


@dataclass(frozen=True)
class NodeInfo:
    """`capacity` and `used` are in bytes."""

    number: int
    name: str
    address: str
    zone: str
    state: str
    reachable: bool
    capacity: int
    used: int
    role: str = ""


@dataclass(frozen=True)
class Status:
    """`health` is "ok", "degraded" or "unavailable". The worst reason comes first.

    `tolerance` states the failures that the swarm survives: those of any `spare_nodes` nodes. It is empty if unknown.
    """

    health: str
    reasons: tuple[Reason, ...]
    replicas: int
    nodes: tuple[NodeInfo, ...]
    tolerance: str = ""
    spare_nodes: int = 0


def _texts(*values: bytes | None) -> list[str]:
    return [_convert.decode(value or b"") for value in values]


def _copy_node(node: _abi.Node) -> NodeInfo:
    name, address, zone, state, role = _texts(node.name, node.address, node.zone, node.state_name, node.role)
    return NodeInfo(node.number, name, address, zone, state, node.reachable, node.capacity, node.used, role)


def _copy_swarm(swarm: _abi.Swarm) -> Status:
    return Status(
        health=library().shoal_health_name(swarm.health).decode(),
        reasons=tuple(Reason(*_texts(r.name, r.text, r.remedy)) for r in swarm.reasons[: swarm.reason_count]),
        replicas=swarm.replicas,
        nodes=tuple(_copy_node(node.contents) for node in swarm.nodes[: swarm.node_count]),
        tolerance=_texts(swarm.tolerance)[0],
        spare_nodes=swarm.spare_nodes,
    )


def read_status(handle: Handle) -> Status:
    with handle.request("shoal_status_get", True) as op:
        return op.take("shoal_status_result", _abi.Swarm, _copy_swarm)
