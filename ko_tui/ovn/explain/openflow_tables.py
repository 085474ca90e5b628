"""Part of the explanation of flows."""

from __future__ import annotations

from functools import cache

from msgspec import Struct

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.catalogue import meaning_of, read_data, section_text
from ko_tui.ovn.explain.releases import stage_at
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion


class OpenFlowTable(Struct, frozen=True):
    """A table of br-int. ``stages`` are the logical tables that it may be, of a switch and of a router."""

    number: int
    title: str
    stages: tuple[str, ...] = ()
    known: bool = True
    key: str = ""  # its purpose in one word, for a table of ovn-controller's own: log_to_phy


INTEGRATION_BRIDGE = "br-int"


def openflow_table(
    number: int, version: OvnVersion | None = DEFAULT, router: bool | None = None
) -> OpenFlowTable:
    """Return what table ``number`` of br-int is in ``version``, None for an unknown release.

    ``router`` tells the kind of datapath when it is known.
    """
    if version is None:
        return OpenFlowTable(number, tr("unknown: this OVN release has other tables"), known=False)
    kinds = ("router",) if router else ("switch", "router") if router is None else ("switch",)
    numbers = table_keys(version)
    key = numbers.get(number)
    if key is None or key in ("ingress", "egress"):
        starts = {name: at for at, name in numbers.items() if name in ("ingress", "egress")}
        for pipeline in ("egress", "ingress"):
            if number >= starts[pipeline]:
                names = [stage_at(version, f"{kind}_{pipeline}", number - starts[pipeline]) for kind in kinds]
                stages = tuple(name for name in names if name)
                if stages:
                    return OpenFlowTable(number, _stage_titles(stages), stages)
        return OpenFlowTable(number, text_for("openflow.unknown"), (), known=False)
    return OpenFlowTable(number, section_text("oftables", key) or key, key=key)


def _stage_titles(stages: tuple[str, ...]) -> str:
    titles = []
    for stage in stages:
        text = meaning_of("stages", stage)
        titles.append(f"{stage}: {text.title}" if text else stage)
    return titles[0] + "".join(tr(" or {text}", text=title) for title in titles[1:])


@cache
def table_keys(version: OvnVersion) -> dict[int, str]:
    """Table number to key, for one release."""
    found: dict[int, str] = {}
    places = read_data("oftables")
    rows = {**places["tables"], "ingress": places["ingress"], "egress": places["egress"]}
    for key, texts in rows.items():
        for text in texts:
            number, _, span = text.partition("@")
            first, _, last = span.partition("-")
            at = KNOWN.index(version)
            low = KNOWN.index(first) if first in KNOWN else 0
            high = KNOWN.index(last) if last in KNOWN else len(KNOWN) - 1
            if low <= at <= high:
                found[int(number)] = key
    return found


@cache
def last_of_router(version: OvnVersion) -> tuple[str, ...]:
    """The table by which a packet leaves a router's ingress pipeline; on a switch others follow."""
    names = [name for at in range(64) if (name := stage_at(version, "router_ingress", at))]
    return tuple(names[-1:])
