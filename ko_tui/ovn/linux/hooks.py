"""Pass a packet through a hook of netfilter: its base chains, conntrack and NAT, by their priorities.

No listing shows the order of chains with the same priority. A result that depends on it has a doubt.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import groupby
from operator import itemgetter
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.rules import UNKNOWN, BaseChain
from ko_tui.ovn.linux.traversal import Traversal, Way, distinct
from ko_tui.ovn.packet import is_address, split_port
from ko_tui.ovn.work import limited_work, spend
from ko_tui.texts.i18n import tr

ALL_PRIORITIES = range(-(2**31), 2**31)
MAX_HOOK_STEPS = 8_000_000  # the chains after NAT are passed once for each endpoint of a Service
_CONNTRACK = -200
_NAT_TARGETS = ("DNAT", "REDIRECT", "SNAT", "MASQUERADE")

_Stage = Callable[[Way], Sequence[Way]]


class Hook(NamedTuple):
    """A hook, or its part with some ``priorities``.

    MASQUERADE and REDIRECT use ``own_address``. Conntrack gives a later packet the addresses of ``restored``.
    """

    name: str
    own_address: str = ""
    restored: KernelPacket | None = None
    priorities: range = ALL_PRIORITIES

    @property
    def is_first(self) -> bool:
        """Whether packets start here. NAT then changes their destination."""
        return self.name in ("PREROUTING", "OUTPUT")

    @property
    def nat_priority(self) -> int:
        return -100 if self.is_first else 100


def pass_hook(
    traversal: Traversal, hook: Hook, chains: Iterable[BaseChain], packet: KernelPacket
) -> list[Way]:
    """Return the results of a hook. Those that differ only in their marks are one."""
    stages: list[tuple[int, _Stage]] = [(_CONNTRACK, _track)] if hook.is_first else []
    nat_chains: list[tuple[int, _Stage]] = []
    for chain in chains:
        if chain.hook == hook.name:
            stage = partial(_pass_chain, traversal, chain, {})
            (nat_chains if chain.type == "nat" else stages).append((chain.priority, stage))
    if hook.name != "FORWARD":  # the priorities of the chains for NAT only order them among themselves
        stages.append((hook.nat_priority, partial(_pass_nat, hook, nat_chains)))
    ways = [Way(variant, doubt=doubt) for variant, doubt in packet.variants()]
    with limited_work(hook.name, MAX_HOOK_STEPS):
        return _join_marks(_by_priority([stage for stage in stages if stage[0] in hook.priorities], ways))


def _by_priority(stages: Iterable[tuple[int, _Stage]], ways: list[Way]) -> list[Way]:
    for _priority, equal in groupby(sorted(stages, key=itemgetter(0)), itemgetter(0)):
        orders = dict.fromkeys(_orders(tuple(stage for _, stage in equal)))
        ways = _compare([_in_order(order, ways) for order in orders])
    return ways


def _orders(stages: tuple[_Stage, ...]) -> Iterator[tuple[_Stage, ...]]:
    """Yield orders in which each three stages occur in all their permutations."""
    for start in range(len(stages)):
        spend(len(stages))
        rotated = stages[start:] + stages[:start]
        yield from (rotated, rotated[::-1])


def _in_order(stages: Iterable[_Stage], ways: list[Way]) -> list[Way]:
    for stage in stages:
        ways = distinct(after for way in ways for after in ([way] if way.target else stage(way)))
    return ways


def _compare(orders: Sequence[list[Way]]) -> list[Way]:
    """Return the results of all orders. Those that the first does not have get a doubt with the deciding rules."""
    first, *others = sorted(orders, key=len)
    deciding = (next((way.rule.text for way in ways if way.rule), "") for ways in orders)
    doubt = "; ".join(dict.fromkeys(filter(None, deciding))) or tr("chains with the same priority")
    return distinct((*first, *(way._replace(doubt=way.doubt or doubt) for ways in others for way in ways)))


def _track(way: Way) -> Sequence[Way]:
    return [way._replace(packet=replace(way.packet, is_raw=False))]


def _pass_chain(
    traversal: Traversal, chain: BaseChain, results: dict[KernelPacket, list[Way]], before: Way
) -> Sequence[Way]:
    if before.packet not in results:
        results[before.packet] = traversal.run(chain, [Way(before.packet)])
    ways = []
    for way in results[before.packet]:
        packet = way.packet
        if chain.type == "route" and packet.mark != before.packet.mark:
            packet = replace(packet, route_mark=packet.mark)
        ways.append(
            way._replace(
                packet=packet,
                doubt=before.doubt or way.doubt,
                translation=before.translation,
                masquerade=before.masquerade or way.masquerade,
            )
        )
    return ways


def _pass_nat(hook: Hook, chains: Sequence[tuple[int, _Stage]], before: Way) -> Sequence[Way]:
    packet = before.packet
    if packet.in_interface == "lo":  # it was translated when it was sent
        return [before]
    if packet.state == "NEW":
        ways = _by_priority(chains, [before])
        return [_translate(hook, way) if way.target in _NAT_TARGETS else way for way in ways]
    if packet.state != "ESTABLISHED" or hook.restored is None:
        return [before]
    if hook.is_first:
        return [before._replace(packet=_sent_to(packet, hook.restored.destination, hook.restored.port))]
    packet = replace(packet, source=hook.restored.source, source_port=hook.restored.source_port)
    return [before._replace(packet=packet)]


def _translate(hook: Hook, way: Way) -> Way:
    address, ports = ("", way.to[1:]) if way.to.rfind(":") == 0 else split_port(way.to)
    if way.target in ("MASQUERADE", "REDIRECT"):
        address = hook.own_address
    port = ports if hook.is_first else ports.partition("-")[0]
    if (address and not is_address(address)) or (port and not port.isdecimal()):
        return way._replace(target=UNKNOWN)  # a range
    change = _change_destination if hook.is_first else _change_source
    return Way(
        change(way.packet, address, int(port or 0)),
        doubt=way.doubt,
        translation=way,
        masquerade=way.masquerade,
    )


def _change_destination(packet: KernelPacket, address: str, port: int) -> KernelPacket:
    changed = _sent_to(packet, address or packet.destination, port or packet.port)
    return packet if changed == packet else replace(changed, asked=packet.destination, asked_port=packet.port)


def _change_source(packet: KernelPacket, address: str, port: int) -> KernelPacket:
    changed = replace(packet, source=address or packet.source, source_port=port or packet.source_port)
    return replace(changed, has_snat=changed != packet)


def _sent_to(packet: KernelPacket, address: str, port: int) -> KernelPacket:
    route_mark = packet.route_mark if address == packet.destination else packet.mark
    return replace(packet, destination=address, port=port, route_mark=route_mark)


def _join_marks(ways: Iterable[Way]) -> list[Way]:
    alike: dict[tuple[KernelPacket, str], list[Way]] = {}
    for way in ways:
        alike.setdefault((way.packet.with_marks(()), way.target), []).append(way)
    joined = []
    for group in alike.values():
        group.sort(key=lambda way: bool(way.doubt))
        marks = [way.packet.marks[0]._replace(doubt=way.doubt) for way in group]
        joined.append(group[0]._replace(packet=group[0].packet.with_marks(marks)))
    return joined
