"""Mask the values that a cluster chooses by chance or from hidden state: MACs, and addresses that nobody asked for."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence

_MAC = re.compile(r"(?<![\w:])(?:[0-9a-f]{2}:){5}[0-9a-f]{2}(?![\w:])")
_ADDRESS = re.compile(r"\b\d{1,3}(?:\.\d{1,3}){3}\b|\b[0-9a-f]{1,4}(?::[0-9a-f]{1,4})*::[0-9a-f:]*[0-9a-f]")


def without_chosen_values(
    predicted: Sequence[str], recorded: Sequence[str], stand_ins: Collection[str], known: str
) -> tuple[list[str], list[str]]:
    """Return the facts that still differ when chosen values are masked.

    ``stand_ins`` are the addresses that what-if reported as its own choice. Only as many recorded addresses are masked,
    and only their host parts. ``known`` is the text of all that existed before; its values are never masked.
    """
    fixed = {*_MAC.findall(known), *_ADDRESS.findall(known)}
    computed = set(_ADDRESS.findall(" ".join(predicted))) - set(stand_ins)
    chosen = set(_ADDRESS.findall(" ".join(recorded))) - fixed - computed
    masked = {*stand_ins, *(chosen if len(chosen) <= len(stand_ins) else ())}

    def mask(fact: str) -> str:
        fact = _MAC.sub(lambda mac: mac[0] if mac[0] in fixed else "MAC", fact)
        return _ADDRESS.sub(
            lambda address: _network(address[0]) if address[0] in masked else address[0], fact
        )

    only_predicted, only_recorded = ({mask(fact) for fact in facts} for facts in (predicted, recorded))
    return sorted(only_predicted - only_recorded), sorted(only_recorded - only_predicted)


def _network(address: str) -> str:
    """Return the part of an address that tells the networks of the recordings apart. Cluster IPs are in a /12."""
    if ":" in address:
        return f"{address.partition('::')[0]}::*"
    first, second, *_ = map(int, address.split("."))
    return "10.96.*" if first == 10 and 96 <= second < 112 else f"{first}.{second}.*"
