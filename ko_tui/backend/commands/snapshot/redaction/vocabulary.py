"""The words that are public: those of Kubernetes, Kube-OVN, OVN, Open vSwitch and Linux."""

from functools import cache
from pathlib import Path

from ko_tui.ovn.explain.logs.catalogue import fixed_texts
from ko_tui.ovn.language import symbols
from ko_tui.texts.catalog import read_texts
from ko_tui.util.data_files import load_toml
from ko_tui.util.regex import regex

_WORD = regex(r"[a-z0-9]+")


@cache
def public_list(name: str) -> frozenset[str]:
    """Return a list of ``public_words.toml``."""
    entries = load_toml(Path(__file__).with_name("public_words.toml"))[name]
    return frozenset(entries.split() if isinstance(entries, str) else entries)


@cache
def public_words() -> frozenset[str]:
    """Return the listed words, and those of OVN's flows and of known log messages, in lower case."""
    texts = [
        *public_list("words"),
        *public_list("fields"),
        *public_list("settings"),
        *symbols.table(),
        *read_texts("ovn/actions"),
        *read_texts("ovn/stages"),
        *fixed_texts(),
    ]
    return frozenset(_WORD.findall(" ".join(texts).lower()))
