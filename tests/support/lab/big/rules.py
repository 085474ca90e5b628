"""Policies and subnet ACLs, in the form from which both their objects and their rows are written."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

lazy from tests.support.lab.big.shape import Pod

Direction = Literal["ingress", "egress"]


class Group(NamedTuple):
    """Labels, and the pods that they select. Without ``namespace_labels``, those in the policy's namespace."""

    pod_labels: Mapping[str, str]
    pods: Sequence[Pod]
    namespace_labels: Mapping[str, str] | None = None


class Block(NamedTuple):
    """A network without one of its parts."""

    cidr: str
    excepted: str


class Port(NamedTuple):
    """A port, or with ``last`` a range."""

    protocol: str
    first: int
    last: int = 0


@dataclass(frozen=True)
class Rule:
    """No peers means all peers, and no ports all ports. There is at most one block for each IP family."""

    groups: Sequence[Group] = ()
    ports: Sequence[Port] = ()
    blocks: Sequence[Block] = ()
    action: Literal["Allow", "Deny"] = "Allow"


@dataclass(frozen=True)
class NetworkPolicy:
    name: str
    namespace: str
    subject: Group
    direction: Direction
    rules: Sequence[Rule]


@dataclass(frozen=True)
class AdminPolicy:
    """An AdminNetworkPolicy. Its rules have groups and no blocks."""

    name: str
    priority: int
    subject: Group
    direction: Direction
    rules: Sequence[Rule]


class SubnetAcl(NamedTuple):
    """An entry of a Subnet's ``spec.acls``."""

    direction: str
    priority: int
    match: str
    action: str
