"""Part of the explanation of flows."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache
from typing import Literal

from msgspec import Struct

from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion


class Release(Struct, frozen=True):
    """One build: its release, and stage names by ``switch_ingress`` and so on, in order of the tables."""

    version: OvnVersion
    build: str
    tables: dict[str, tuple[str, ...]]
    numbers: dict[str, int]  # the table of each stage


@cache
def releases() -> tuple[Release, ...]:
    """Return every build that is known, in the order of the data file: later builds of a release come later."""
    releases = []
    for entry in read_data("tables")["release"]:
        tables = {key: tuple(value) for key, value in entry.items() if isinstance(value, list)}
        version = next(known for known in KNOWN if known == entry["version"])
        numbers = {name: at for names in tables.values() for at, name in enumerate(names)}
        releases.append(Release(version, entry["build"], tables, numbers))
    return tuple(releases)


@cache
def stage_names() -> frozenset[str]:
    """Return the name of every stage of every release."""
    return frozenset(name for release in releases() for name in release.numbers)


def pipeline_of(stage: str) -> str:
    """Return ``switch_ingress`` and so on for a stage name; empty when the name does not tell."""
    kinds = {"ls_in_": "switch_ingress", "ls_out_": "switch_egress", "lr_in_": "router_ingress"}
    kinds["lr_out_"] = "router_egress"
    return next((kind for prefix, kind in kinds.items() if stage.startswith(prefix)), "")


def stage_at(version: OvnVersion, pipeline: str, table: int) -> str:
    """Return the stage with number ``table`` in a pipeline (``switch_ingress``) of the release; "" when none has it."""
    for release in reversed(releases()):
        if release.version == version and release.build[:2].isdigit() and "-ko" not in release.build:
            names = release.tables.get(pipeline, ())
            return names[table] if 0 <= table < len(names) else ""
    return ""


def stage_position(version: OvnVersion, stage: str) -> tuple[Literal["ingress", "egress"], int] | None:
    """Return pipeline and table number of a stage in the newest build of the release; None when it has none."""
    kind = pipeline_of(stage)
    for release in reversed(releases()):
        names = release.tables.get(kind, ())
        if release.version == version and stage in names:
            return "egress" if kind.endswith("egress") else "ingress", names.index(stage)
    return None


def infer_version(seen: Iterable[tuple[str, int]]) -> OvnVersion | None:
    """Return the release whose tables fit ``seen`` best (stage name and table number), or None when none fits.

    Of releases that fit equally the one that Kube-OVN ships today counts, else the newest.
    """
    pairs = set(seen)
    best: tuple[int, bool, int] | None = None
    version: OvnVersion | None = None
    for release in releases():
        hits = sum(1 for name, table in pairs if release.numbers.get(name) == table)
        score = (hits, release.version == DEFAULT, KNOWN.index(release.version))
        if hits and (best is None or score >= best):
            best = score
            version = release.version
    return version
