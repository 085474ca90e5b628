"""What the OpenFlow tables of the integration bridge are for, in each OVN release."""

from functools import cache

from msgspec import Struct

from ko_tui.ovn.explain.catalogue import meaning_of, section_text
from ko_tui.ovn.layout.openflow_tables import pipeline_lengths, table_keys, table_numbers
from ko_tui.ovn.layout.releases import stage_at, stages_at
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.i18n import tr

INTEGRATION_BRIDGE = "br-int"
_DATAPATH_KINDS = {True: ("router",), False: ("switch",), None: ("switch", "router")}


class OpenFlowTable(Struct, frozen=True):
    """A table of br-int. ``stages`` are the logical tables that it may implement: of a switch, then of a router.

    There are two of a switch where the builds of a release differ.
    """

    number: int
    title: str
    stages: tuple[str, ...] = ()
    known: bool = True
    key: str = ""  # of a table that implements no logical one, such as log_to_phy


def openflow_table(
    number: int, version: OvnVersion | None = DEFAULT, router: bool | None = None
) -> OpenFlowTable:
    """Return table ``number`` of br-int in a release; ``version`` is None for an unknown release.

    ``router`` is whether the flow belongs to a router or to a switch, or None if that is unknown.
    """
    if version is None:
        return OpenFlowTable(number, tr("unknown: this OVN release has different tables"), known=False)
    key = table_keys(version).get(number)
    if key is not None and key not in ("ingress", "egress"):
        return OpenFlowTable(number, section_text("oftables", key) or key, key=key)
    if stages := _logical_stages(number, version, router):
        return OpenFlowTable(number, stage_titles(stages), stages)
    return OpenFlowTable(number, tr("unknown table"), known=False)


def _logical_stages(number: int, version: OvnVersion, router: bool | None) -> tuple[str, ...]:
    for pipeline in ("egress", "ingress"):
        logical_table = number - table_numbers(version)[pipeline]
        names = (stages_at(version, f"{kind}_{pipeline}", logical_table) for kind in _DATAPATH_KINDS[router])
        if stages := sum(names, ()):
            return stages
    return ()


def stage_titles(stages: tuple[str, ...]) -> str:
    """Return the names and titles of the stages that a table may implement."""
    titles = []
    for stage in stages:
        meaning = meaning_of("stages", stage)
        titles.append(f"{stage}: {meaning.title}" if meaning else stage)
    return titles[0] + "".join(tr(" or {text}", text=title) for title in titles[1:])


@cache
def last_router_stage(version: OvnVersion) -> str:
    """Return the last stage of a router's ingress pipeline. That of a switch is longer."""
    tables = reversed(range(pipeline_lengths(version)["ingress"]))
    stages = (stage_at(version, "router_ingress", table) for table in tables)
    return next(filter(None, stages), "")
