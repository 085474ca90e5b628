"""The logical tables of each OVN release (``tables.toml``)."""

from collections.abc import Iterable
from functools import cache
from pathlib import Path
from typing import Literal

from msgspec import Struct

from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.data_files import load_toml

_PIPELINES = {
    "ls_in_": "switch_ingress",
    "ls_out_": "switch_egress",
    "lr_in_": "router_ingress",
    "lr_out_": "router_egress",
}
_TITLES = {
    "switch_ingress": N_("Switch ingress"),
    "switch_egress": N_("Switch egress"),
    "router_ingress": N_("Router ingress"),
    "router_egress": N_("Router egress"),
}
PIPELINES = tuple(_TITLES)


class Release(Struct, frozen=True):
    """One build of an OVN release."""

    version: OvnVersion
    build: str
    tables: dict[str, tuple[str, ...]]  # the stages of each pipeline, such as switch_ingress, in order
    numbers: dict[str, int]  # the table of each stage
    is_alternative: bool = False  # the build before it is in use too

    @property
    def is_upstream(self) -> bool:
        """Whether this is a numbered build of OVN itself, without Kube-OVN's patches."""
        return self.build[:2].isdecimal() and "-ko" not in self.build


@cache
def releases() -> tuple[Release, ...]:
    """Return all known builds. The builds of one release are ordered from oldest to newest."""
    builds = []
    for entry in load_toml(Path(__file__).with_name("tables.toml"))["release"]:
        tables = {pipeline: tuple(stages) for pipeline, stages in entry.items() if isinstance(stages, list)}
        numbers = {stage: number for stages in tables.values() for number, stage in enumerate(stages)}
        builds.append(Release(entry["version"], entry["build"], tables, numbers, "is_alternative" in entry))
    return tuple(builds)


def pipeline_of(stage: str) -> str:
    """Return the pipeline of a stage, such as ``switch_ingress``; "" if its name has no known prefix."""
    return next((pipeline for prefix, pipeline in _PIPELINES.items() if stage.startswith(prefix)), "")


def stage_prefix(pipeline: str) -> str:
    """Return ``ls_in_`` for ``switch_ingress``."""
    return next(prefix for prefix, name in _PIPELINES.items() if name == pipeline)


def pipeline_title(pipeline: str) -> str:
    """Return ``Switch ingress`` for ``switch_ingress``, in the current language."""
    return tr(_TITLES[pipeline])


def stages_at(version: OvnVersion, pipeline: str, table: int) -> tuple[str, ...]:
    """Return the stages that a table has in the current upstream builds of a release, the oldest build first."""
    found: list[str] = []
    for release in reversed(releases()):
        if release.version == version and release.is_upstream:
            found[:0] = release.tables.get(pipeline, ())[table : table + 1] if table >= 0 else ()
            if not release.is_alternative:
                break
    return tuple(dict.fromkeys(found))


def stage_at(version: OvnVersion, pipeline: str, table: int) -> str:
    """Return the stage of a table in a release; "" if it has no such table, or if its current builds differ."""
    stages = stages_at(version, pipeline, table)
    return stages[0] if len(stages) == 1 else ""


def stage_position(version: OvnVersion, stage: str) -> tuple[Literal["ingress", "egress"], int] | None:
    """Return the pipeline and table of a stage in the newest released build that has it, or None."""
    pipeline = pipeline_of(stage)
    for release in reversed(releases()):
        stages = release.tables.get(pipeline, ())
        if release.version == version and stage in stages and not release.is_alternative:
            return "egress" if pipeline.endswith("egress") else "ingress", stages.index(stage)
    return None


def infer_version(stages: Iterable[tuple[str, int]]) -> OvnVersion | None:
    """Return the release that has the most of these pairs of stage and table number; None if none has any.

    On a tie, the release that Kube-OVN ships today wins, and otherwise the newest.
    """
    pairs = set(stages)

    def score(release: Release) -> tuple[int, bool, int]:
        hits = sum(release.numbers.get(stage) == table for stage, table in pairs)
        return hits, release.version == DEFAULT, KNOWN.index(release.version)

    best = max(releases(), key=score)
    hits, _, _ = score(best)
    return best.version if hits else None
