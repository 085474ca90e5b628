"""The tables of a pipeline in order, with what each does."""

from collections.abc import Mapping, Sequence

from msgspec import Struct

from ko_tui.ovn.explain.catalogue import Meaning, meaning_of
from ko_tui.ovn.explain.table_use import TableRef
from ko_tui.ovn.layout.releases import releases
from ko_tui.ovn.versions import OvnVersion
from ko_tui.texts.i18n import tr


class PipelineTable(Struct, frozen=True):
    """A table with its texts. ``flows`` is 0 if it only passes packets on, and None without a cluster."""

    number: int
    stage: str
    group: str
    summary: str
    why: str
    flows: int | None


class ListedPipeline(Struct, frozen=True):
    """A pipeline such as ``router_egress``."""

    name: str
    tables: Sequence[PipelineTable]


def list_pipeline(name: str, version: OvnVersion, counts: Mapping[TableRef, int]) -> ListedPipeline:
    """Return the tables that have ``counts`` in a cluster; without any, those of the release's newest build."""
    if counts:
        return ListedPipeline(name, [_table(ref.number, ref.stage, count) for ref, count in counts.items()])
    *_, newest = (each for each in releases() if each.version == version and not each.is_alternative)
    return ListedPipeline(
        name, [_table(number, stage, None) for number, stage in enumerate(newest.tables[name])]
    )


def _table(number: int, stage: str, flows: int | None) -> PipelineTable:
    meaning = meaning_of("stages", stage) or Meaning("", summary=tr("unknown table"))
    return PipelineTable(number, stage, meaning.group, meaning.summary, meaning.why, flows)
