"""The meanings of OVN's stages, registers, fields, actions and outcomes, from ``texts/ovn/``.

The keys are OVN's own names. Text from a cluster is safe to look up: an unknown name returns None.
"""

from functools import cache, lru_cache
from pathlib import Path
from typing import Any, Literal

from msgspec import Struct

from ko_tui.texts.catalog import read_entry
from ko_tui.texts.i18n import current_language, tr
from ko_tui.util.data_files import load_toml

_DATA = Path(__file__).with_name("data")


class Meaning(Struct, frozen=True):
    """The texts about a stage, register, field or action. Those that do not apply to its kind are ""."""

    title: str
    meaning: str = ""
    # Of a one-bit field or register: what it means if the bit is set, and if it is clear.
    # For a number, ``no`` is what 0 means.
    yes: str = ""
    no: str = ""
    # Of a register.
    cleared: str = ""  # what setting it to 0 does, where ``no`` is not enough
    # Of a stage.
    group: str = ""  # a verb that it shares with its neighbours in the pipeline, such as Route
    summary: str = ""  # what it does, in one line
    why: str = ""  # why it exists, in one sentence
    kube_ovn: str = ""
    trouble: str = ""


def meaning_of(
    section: Literal["stages", "registers", "fields", "actions", "concepts"], name: str
) -> Meaning | None:
    """Return the meaning of one of OVN's names, or None. A numbered register has the meaning of its family."""
    return _cached_meaning(section, name, current_language())


@lru_cache(4096)
def _cached_meaning(section: str, name: str, _language: str) -> Meaning | None:
    entry = read_entry(f"ovn/{section}", name) or read_entry(f"ovn/{section}", register_family(name))
    return Meaning(**entry) if entry else None


def register_family(name: str) -> str:
    """Return ``reg``, ``xreg`` or ``xxreg`` for a whole register; "" for other names."""
    family = name.rstrip("0123456789")
    return family if family in ("reg", "xreg", "xxreg") else ""


def purpose_parts(stage: Meaning) -> list[tuple[str, str]]:
    """Return why a stage exists, its use in Kube-OVN, and its pitfall: those that it has, after labels."""
    parts = [
        (tr("Why: "), stage.why),
        (tr("Kube-OVN: "), stage.kube_ovn),
        (tr("Pitfall: "), stage.trouble),
    ]
    return [(label, text) for label, text in parts if text]


def purpose_text(stage: Meaning) -> str:
    """Return all texts about a stage as one paragraph."""
    separator = "" if current_language() == "zh" else " "
    return separator.join([stage.summary, *(f"{label}{text}" for label, text in purpose_parts(stage))])


def section_text(section: str, key: str) -> str | None:
    """Return a text of a file such as ``outcomes`` or ``purposes``; None for an unknown key."""
    text = read_entry(f"ovn/{section}", key)
    return text if isinstance(text, str) else None


@cache
def read_data(name: str) -> dict[str, Any]:
    """Return the content of ``data/NAME.toml``, which has facts and no texts."""
    return load_toml(_DATA / f"{name}.toml")
