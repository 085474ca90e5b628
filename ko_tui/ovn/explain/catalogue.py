"""What every stage, register, field, action and outcome means in each language, and the tables of each release.

The texts are ``explain.toml`` and the files in ``ovn`` of each language in ko_tui/texts. English is complete; what
another language lacks falls back to it. Keys are OVN's own names, so they are safe to look up with text from a
cluster: an unknown name yields None, never an error.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache, lru_cache
from pathlib import Path
from typing import Any, Literal

from msgspec import Struct

from ko_tui.catalog import read_entry, text_for
from ko_tui.i18n import current_language
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion
from ko_tui.util.data_files import load_toml

_DATA = Path(__file__).with_name("data")


class Meaning(Struct, frozen=True):
    """A stage, register, field or action in words; parts that its kind does not have are "".

    ``yes`` and ``no`` say that a one-bit field holds or not. ``short`` names a stage in a column, and ``summary``
    is its purpose in one line.
    """

    title: str
    meaning: str = ""
    yes: str = ""
    no: str = ""
    short: str = ""
    summary: str = ""
    set_by: str = ""
    read_by: str = ""
    decides: str = ""
    reads: str = ""
    sets: str = ""
    kube_ovn: str = ""
    trouble: str = ""


def meaning_of(section: Literal["stages", "registers", "fields", "actions"], name: str) -> Meaning | None:
    """Return what OVN's ``name`` means, None for an unknown one. Numbered registers are known by their family."""
    return _meaning(section, name, current_language())


@lru_cache(4096)
def _meaning(section: str, name: str, _language: str) -> Meaning | None:
    entry = _entry(section, name) or (_entry(section, family) if (family := register_family(name)) else None)
    return Meaning(**entry) if entry else None


def register_family(name: str) -> str:
    """Return ``reg``, ``xreg`` or ``xxreg`` for a whole register; "" for other names."""
    family = name.rstrip("0123456789")
    return family if family in ("reg", "xreg", "xxreg") else ""


def purpose_text(stage: Meaning) -> str:
    """Return a stage's texts as one paragraph, each part with its label."""
    parts = [
        text_for(f"label.{key}", text=getattr(stage, key)) for key in ("reads", "sets", "kube_ovn", "trouble")
    ]
    return ("" if current_language() == "zh" else " ").join([stage.decides, *parts])


def section_text(section: str, key: str) -> str | None:
    """Return a text of ``outcomes``, ``purposes`` and the like; None when unknown."""
    text = _entry(section, key)
    return text if isinstance(text, str) else None


def _entry(section: str, key: str) -> Any:
    return read_entry(f"ovn/{section}", key)


@cache
def read_data(section: str) -> dict[str, Any]:
    """Return a data file that is the same in every language (``registers``, ``tables``)."""
    return load_toml(_DATA / f"{section}.toml")


# -- Tables of each release: their numbers, and the release of given tables --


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
