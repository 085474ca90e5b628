"""Pass a packet through a network device and its traffic control."""

from __future__ import annotations

from typing import Literal

from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.record import PathRecord
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

Direction = Literal["ingress", "egress"]

_DROPS_ALL = regex(r"^qdisc blackhole | loss 100%| limit 0[pb]?\b")
_DROPS_SOME = regex(r"^qdisc netem .* (loss|corrupt) ")


def pass_device(stack: Stack, place: str, device: str, direction: Direction, record: PathRecord) -> None:
    """Raise PathEnds if a device does not pass packets in a direction. Raises UnreadError."""
    if any(link.name == device and not (link.is_up and link.has_carrier) for link in stack.links()):
        raise faults.DEVICE_DOWN.at(place, device=device)
    for qdisc in stack.qdiscs():
        if f" dev {device} " not in qdisc:
            continue
        if qdisc.startswith(("qdisc clsact ", f"qdisc {direction} ")):
            _pass_filters(stack.tc_filters(device, direction), place, device, direction, record)
        elif direction == "egress" and _DROPS_ALL.search(qdisc):
            raise faults.QUEUE_DROPS.at(place, device=device, rule=qdisc)
        elif direction == "egress" and _DROPS_SOME.search(qdisc):
            raise faults.QUEUE_DROPS_SOME.at(place, device=device, rule=qdisc)


def _pass_filters(filters: str, place: str, device: str, direction: Direction, record: PathRecord) -> None:
    """Ignore a rate limit, which lets a connection open."""
    if "gact action drop" in filters:
        raise faults.TC_FILTER.at(place, device=device, direction=direction)
    if any(action in filters for action in (" bpf ", "mirred", "pedit")):
        record.add("device", place, tr("tc filters on {device} not evaluated", device=device), "unread")
