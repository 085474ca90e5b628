"""Find the qdisc or tc filter that drops packets at an interface (tc(8), as printed by iproute2 5.15 to 6.1).

A capture sees a packet before the ingress filters of an interface, and after its egress filters and its qdisc.
"""

import re
from collections.abc import Sequence
from typing import Literal

from msgspec import Struct

from ko_tui.backend.commands.follow.kernel_counters import KernelCounter, read_now
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.ovn.output.kernel_statistics import parse_qdiscs
from ko_tui.util.regex import regex

Direction = Literal["ingress", "egress"]

CONGESTION_QDISCS = ("fq", "fq_codel", "mq", "pfifo_fast")  # defaults of Linux, which drop only under load
_FILTER_QDISCS = {"ingress": ("ingress", "clsact"), "egress": ("clsact",)}
_FILTER = regex(r"filter .*?protocol (\S+) pref (\d+) (\S+) ")
_ACTION = regex(r"(?m)^\s*(?:action order \d+: +| (?=police ))(.*?) *$")
_DROPPED = regex(r"\(dropped (\d+)")
_REDIRECT = regex(r"Redirect to device (\S+)\)")
_POLICE_RATE = regex(r"police \S+ rate (\S+)")
_COOKIE = regex(r"(?m)^\s+cookie [0-9a-f]{32}$")
_PROGRAM = regex(r"handle \S+ (\S+) direct-action")
_MATCH = regex(r"(?m)^  match (\S+)")


class Qdisc(Struct, frozen=True):
    """The root qdisc of an interface, or the one that holds its filters. ``new_drops`` are since the first read."""

    kind: str
    interface: str
    is_root: bool
    new_drops: int


class TcFilter(Struct, frozen=True):
    """A filter with its actions. ``dropped`` is what they have dropped since it was added."""

    protocol: str
    preference: int
    classifier: str
    actions: str
    dropped: int
    program: str  # of a BPF classifier that returns the verdict itself, and so counts no drops
    matches_all: bool

    @property
    def label(self) -> str:
        return f"pref {self.preference} {self.classifier} {self.program or self.actions}".strip()

    @property
    def police_rate(self) -> str:
        """The rate of its policer, such as "100Kbit"; "" without one."""
        match = _POLICE_RATE.search(self.actions)
        return match[1] if match else ""

    @property
    def redirects_to(self) -> str:
        match = _REDIRECT.search(self.actions)
        return match[1] if match else ""

    @property
    def only_drops(self) -> bool:
        return self.actions == "gact action drop"

    @property
    def may_divert(self) -> bool:
        """Whether it can take packets off their path without counting a drop."""
        return bool(self.program or self.redirects_to) or self.actions.startswith("bpf")

    def applies_to(self, family: int) -> bool:
        return self.protocol in ("all", "ip" if family == 4 else "ipv6")


class Hook(Struct, frozen=True):
    """One direction of an interface, in the kernel of the node or pod ``owner``."""

    kernels: KernelDrops
    owner: str
    interface: str
    direction: Direction

    @property
    def stack(self) -> Stack:
        return self.kernels.stacks[self.owner]

    @property
    def has_filters(self) -> bool:
        """Whether it had a qdisc for filters before the packets passed."""
        return not self._kinds_before().isdisjoint(_FILTER_QDISCS[self.direction])

    @property
    def has_queue(self) -> bool:
        """Whether it had a qdisc that can drop packets before they passed."""
        return self.direction == "egress" and bool(self._kinds_before() - {"noqueue", "ingress", "clsact"})

    def read_qdiscs(self) -> list[Qdisc]:
        """Return the qdiscs of all interfaces of its kernel."""
        before = self.kernels.growth.before[self.owner]
        output = self._read("tc", "-s", "qdisc", "show")
        qdiscs = []
        for qdisc in parse_qdiscs(output):
            if qdisc.is_root or qdisc.holds_filters:
                new_drops = qdisc.dropped - before.get(KernelCounter("qdisc", qdisc.kind, qdisc.device), 0)
                qdiscs.append(Qdisc(qdisc.kind, qdisc.device, qdisc.is_root, new_drops))
        return qdiscs

    def read_filters(self) -> list[TcFilter]:
        """Return its filters in the order in which they apply."""
        if not self.has_filters:
            return []
        argv = ("tc", "-s", "filter", "show", "dev", self.interface, self.direction)
        return parse_filters(self._read(*argv))

    def _read(self, *argv: str) -> str:
        with self.kernels.stacks.reading(self.owner):
            return read_now(self.stack, *argv)
        return ""

    def _kinds_before(self) -> set[str]:
        counters = self.kernels.growth.before.get(self.owner, {})
        return {
            counter.name
            for counter in counters
            if (counter.kind, counter.interface) == ("qdisc", self.interface)
        }


class TcDrops(Struct, frozen=True):
    """What a qdisc has dropped at a hook, itself or by ``tc_filter``."""

    hook: Hook
    qdisc: Qdisc
    tc_filter: TcFilter | None = None

    @property
    def count(self) -> int:
        return self.qdisc.new_drops

    @property
    def hits_all_connections(self) -> bool:
        """Whether it is a queue or a rate limit, and does not select packets."""
        return self.tc_filter is None or bool(self.tc_filter.police_rate and self.tc_filter.matches_all)


def find_drops(hook: Hook) -> TcDrops | None:
    """Return what has dropped the most packets at a hook. It reads only if the interface has a queue or filters."""
    if not (hook.has_queue or hook.has_filters):
        return None
    qdiscs = [qdisc for qdisc in hook.read_qdiscs() if qdisc.new_drops > 0]
    filters = hook.read_filters() if qdiscs else []
    drops = _queue_drops(hook, qdiscs, filters) + _filter_drops(hook, qdiscs, filters)
    return max(drops, key=lambda candidate: candidate.count, default=None)


def parse_filters(text: str) -> list[TcFilter]:
    """Return the filters in the output of ``tc -s filter show`` that have an action or a program."""
    filters = []
    for section in re.split(r"(?m)^(?=filter )", text):
        heading = _FILTER.match(section)
        program = _PROGRAM.search(section)
        actions = ", ".join(_ACTION.findall(section))
        if heading is None or not (program or actions):
            continue
        protocol, preference, classifier = heading.groups()
        if classifier == "flower" and _COOKIE.search(section):  # with hw-offload, a flow of Open vSwitch
            continue
        dropped = sum(map(int, _DROPPED.findall(section)))
        is_empty_u32 = classifier == "u32" and set(_MATCH.findall(section)) == {"00000000/00000000"}
        matches_all = classifier == "matchall" or is_empty_u32
        name = program[1] if program else ""
        filters.append(TcFilter(protocol, int(preference), classifier, actions, dropped, name, matches_all))
    return filters


def _queue_drops(hook: Hook, qdiscs: Sequence[Qdisc], filters: Sequence[TcFilter]) -> list[TcDrops]:
    """Return the drops of the hook's queue, and of a device to which it redirects, as CNI's bandwidth plugin does."""
    interfaces = {tc_filter.redirects_to for tc_filter in filters}
    if hook.has_queue:
        interfaces.add(hook.interface)
    return [TcDrops(hook, qdisc) for qdisc in qdiscs if qdisc.is_root and qdisc.interface in interfaces]


def _filter_drops(hook: Hook, qdiscs: Sequence[Qdisc], filters: Sequence[TcFilter]) -> list[TcDrops]:
    """Return the filter behind the drops of its qdisc, which counts those of both directions."""
    suspects = [tc_filter for tc_filter in filters if tc_filter.dropped or tc_filter.program]
    if not suspects:
        return []
    suspect = max(suspects, key=lambda tc_filter: tc_filter.dropped)
    return [
        TcDrops(hook, qdisc, suspect)
        for qdisc in qdiscs
        if not qdisc.is_root and qdisc.interface == hook.interface
    ]
