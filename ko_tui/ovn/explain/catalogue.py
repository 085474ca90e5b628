"""What every stage, register, field, action and outcome means in each language, and the tables of each release.

The texts are ``explain.toml`` and the files in ``ovn`` of each language in ko_tui/texts. English is complete; what
another language lacks falls back to it. Keys are OVN's own names, so they are safe to look up with text from a
cluster: an unknown name yields None, never an error.
"""

from __future__ import annotations

from functools import cache, lru_cache
from pathlib import Path
from typing import Any, Literal

from msgspec import Struct

from ko_tui.catalog import read_entry, text_for
from ko_tui.i18n import current_language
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
