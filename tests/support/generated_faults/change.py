"""A change of the lab, and the random choices that its generator makes."""

import ipaddress
import re
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from random import Random

from tests.support.faults.making import at
from tests.support.generated_faults.connections import DNS, WEB, Connection
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import subnet


@dataclass(frozen=True)
class Change:
    """``apply`` makes the change, and adds its undo to the stack. It raises LabFailed if the lab refuses it.

    An answer names the change if it matches all patterns of ``names``: usually its place and what changed.
    """

    text: str
    apply: Callable[[RunningLab, ExitStack], None]
    names: tuple[str, ...]
    place: str = ""  # a pattern for where it loses packets: a pod, a node, or "OVN" and a stage
    layer: str = ""

    def is_named_in(self, answer: str) -> bool:
        return all(re.search(rf"\b({name})(?!\d)", answer, re.IGNORECASE) for name in self.names)

    def is_at(self, places: str) -> bool:
        return bool(self.place and re.search(rf"\b({self.place})(?![\w-])", places))


def together(text: str, parts: list[Change], *names: str) -> Change:
    """Return one change that applies several. Without a ``text``, it has theirs."""

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        for part in parts:
            part.apply(lab, stack)

    return Change(text or "\n    ".join(part.text for part in parts), apply, names, parts[0].place)


def shell(place: str, command: str, undo: str, *names: str, save: str = "") -> Change:
    """Return a change by a shell command. In ``undo``, SAVED stands for what ``save`` printed before."""

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        saved = at(lab, f"{place}: {save}").strip() if save else ""
        at(lab, f"{place}: {command}")
        stack.callback(at, lab, f"{place}: {undo.replace('SAVED', saved)}")

    return Change(f"{place}: {command}", apply, names, place)


class Draw:
    """Random targets and parameters near a connection: one of its pods, one of its nodes, and so on."""

    def __init__(self, random: Random, connection: Connection) -> None:
        self.random, self.connection = random, connection
        self.end = self.one(*(end for end in connection.ends if end.pod))
        assert self.end.pod
        self.pod = self.end.pod
        self.server = self.one(*connection.servers)
        self.is_client = self.end is connection.client
        self.peer = connection.address if self.is_client else connection.client.address
        self.node = self.one(*(end.node for end in connection.ends if end.node))
        self.service = connection.service or self.one(DNS, WEB)
        self.subnet = subnet(self.pod.subnet)
        self.family = 6 if ":" in connection.address else 4
        self.gateway = self.subnet.gateways[self.family == 6]
        self.protocol = self.one(*[connection.protocol] * 4, "tcp", "udp")
        self.port = self.one(connection.port, *[connection.server_port] * 3, self.number(1024, 9000))

    @property
    def pod_pattern(self) -> str:
        """Matches the name or an address of the pod."""
        return "|".join((self.pod.name, *self.pod.ips))

    def one[T](self, *choices: T) -> T:
        return self.random.choice(choices)

    def number(self, low: int, high: int) -> int:
        return self.random.randint(low, high)

    def mac(self) -> str:
        return "02:" + self.random.randbytes(5).hex(":")

    def address(self) -> str:
        """Return an address that the connection uses."""
        return self.one(self.connection.address, self.connection.client.address, self.server.address)

    def unused_address(self, gateway: str = "") -> str:
        """Return a free address in the subnet of a gateway; by default, in the pod's."""
        return str(ipaddress.ip_address(gateway or self.gateway) + self.number(100, 240))

    def prefix(self, address: str) -> str:
        """Return a network that contains an address."""
        length = ipaddress.ip_address(address).max_prefixlen - self.one(0, 0, 2, 4, 8)
        return str(ipaddress.ip_network((address, length), strict=False))

    def ovn_match(self) -> str:
        """Return a match for addresses or ports, in OVN's syntax."""
        address = f"ip{self.family}.{self.one('src', 'dst')} == {self.prefix(self.address())}"
        port = f"{self.protocol}.{self.one('src', 'dst', 'dst')} == {self.port}"
        return self.one(address, port, f"{address} && {port}")


Generator = Callable[[Draw], Change]
