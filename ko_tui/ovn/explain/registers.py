"""What a register means, by OVN release, kind of datapath and stage."""

from __future__ import annotations

import re
from functools import cache, lru_cache
from typing import Literal

from msgspec import Struct

from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.versions import KNOWN, OvnVersion

Scope = Literal["switch", "router", "both"]


class RegisterField(Struct, frozen=True):
    """One place of one field. ``since`` and ``until`` are inclusive releases; None means no bound."""

    key: str
    location: str
    scope: Scope
    kind: str
    since: str | None = None
    until: str | None = None
    stages: tuple[str, ...] = ()

    def holds_in(self, version: OvnVersion) -> bool:
        """Return whether ``version`` uses the field at this place."""
        number = KNOWN.index(version)
        first = KNOWN.index(self.since) if self.since in KNOWN else 0
        last = KNOWN.index(self.until) if self.until in KNOWN else len(KNOWN) - 1
        return first <= number <= last


def scope_of_stage(stage: str) -> Scope:
    """Return ``switch`` for ``ls_*``, ``router`` for ``lr_*``, ``both`` when the name does not tell."""
    if stage.startswith("ls_"):
        return "switch"
    return "router" if stage.startswith("lr_") else "both"


@lru_cache(4096)
def find_register(
    name: str, *, version: OvnVersion, scope: Scope = "both", stage: str = ""
) -> RegisterField | None:
    """Return the field that ``name`` (``reg0[7]``, ``xxreg1``, ``reg9[16..31]``, ``reg10[4]``) means, or None.

    A field that is limited to certain stages counts before a general one, and only in those stages.
    """
    if scope == "both" and stage:
        scope = scope_of_stage(stage)
    general: RegisterField | None = None
    for place in _by_location().get(canonical(name), ()):
        if not place.holds_in(version) or ("both" not in (scope, place.scope) and scope != place.scope):
            continue
        if place.stages:
            if stage.startswith(place.stages) and stage:
                return place
        elif general is None:
            general = place
    return general


def canonical(name: str) -> str:
    """Return one spelling for one place: ``flags[4]`` for ``reg10[4]``, ``reg2[0..15]`` for ``reg2[0 .. 15]``."""
    name = re.sub(r"\s+", "", name)
    if name.startswith("reg10["):
        name = "flags" + name[5:]
    return re.sub(r"\[(\d+)\.\.\1\]", r"[\1]", name)


@cache
def all_fields() -> tuple[RegisterField, ...]:
    """Return every field at every place, in the order of the data file."""
    fields = []
    for key, entry in read_data("registers").items():
        for text in entry["at"]:
            location, _, span = text.partition("@")
            since, _, until = span.partition("-")
            stages = tuple(entry.get("stages", ()))
            fields.append(
                RegisterField(
                    key, location, entry["scope"], entry["kind"], since or None, until or None, stages
                )
            )
    return tuple(fields)


@cache
def _by_location() -> dict[str, tuple[RegisterField, ...]]:
    places: dict[str, list[RegisterField]] = {}
    for place in all_fields():
        places.setdefault(canonical(place.location), []).append(place)
    return {place: tuple(fields) for place, fields in places.items()}
