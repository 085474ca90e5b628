"""The two properties of a redacted snapshot: it has no private word or address, and it gives the same verdicts.

The search for addresses shares no code with the redaction.
"""

import gzip
import io
import json
import re
import zipfile
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, redirect_stderr, redirect_stdout, suppress
from ipaddress import IPv4Address, IPv6Address, ip_address
from pathlib import Path
from random import Random
from typing import Any

from ko_tui.backend.access.snapshot.archive import Archive
from ko_tui.backend.commands.snapshot.redaction.copy import redact_snapshot
from ko_tui.backend.model.facts.pods import OUTSIDE_LOOKUPS
from ko_tui.cli.entry import main

PLANTED = "zqx"
"""The start of every planted word. No replacement has these letters."""
_NAME_PART = re.compile(r"\d+[-.]\d+[-.]\d+|[^\W_]+")
_VERDICT_FIELDS = ("ok", "key", "severity", "verdict", "outcome", "works", "state", "stage", "kind")


def redact(source: Path, target: Path, seed: int = 1) -> Mapping[str, str]:
    """Write a redacted copy, and return the replacements of names and addresses."""
    with closing(Archive(source)) as archive:
        return redact_snapshot(archive, target, Random(seed)).replacements


def all_text(snapshot: Path) -> str:
    """Return all members of a snapshot, unpacked."""
    with zipfile.ZipFile(snapshot) as archive:
        members = map(archive.read, archive.namelist())
        unpacked = (
            gzip.decompress(member) if member.startswith(b"\x1f\x8b") else member for member in members
        )
        return b"\n".join(unpacked).decode(errors="replace").lower()


def leaks(original: Path, redacted: Path) -> list[str]:
    """Return the planted words and the addresses of a snapshot, in any notation, that its redacted copy has."""
    text = all_text(redacted)
    tokens = set(re.findall(r"[0-9a-z.:_-]{6,}", text))
    distinct_text = " ".join(tokens)
    candidates = [
        spelling for spelling in set(_private_spellings(all_text(original))) if spelling in distinct_text
    ]
    addresses = [
        spelling
        for spelling in candidates
        if re.search(rf"(?<![0-9a-f]){re.escape(spelling)}(?![0-9a-f])", distinct_text)
    ]
    return sorted([*addresses, *set(re.findall(rf"{PLANTED}\w*", text))])


def _private_spellings(text: str) -> Iterator[str]:
    for mac in set(re.findall(r"\b[0-9a-f][02468ace](?::[0-9a-f]{2}){5}\b", text)) - {"00:00:00:00:00:00"}:
        packed = bytes.fromhex(mac.replace(":", ""))
        yield from (mac, f"fe{packed[3]:02x}:{int.from_bytes(packed[4:]):x}", *_as_bytes(packed))
    for word in set(re.findall(r"\b\d+\.\d+\.\d+\.\d+\b|\b[0-9a-f]{4}:[0-9a-f:]+", text)):
        with suppress(ValueError):
            yield from _ip_spellings(ip_address(word))


def _ip_spellings(address: IPv4Address | IPv6Address) -> Iterator[str]:
    is_special = address.is_multicast or address.is_loopback or address.is_link_local or address.is_reserved
    is_special |= str(address) in OUTSIDE_LOOKUPS.values()
    if is_special or not any(address.packed[1:]) or str(address).startswith(("0.", "8.8.8.")):
        return
    yield from (address.exploded, address.reverse_pointer, *_as_bytes(address.packed))
    yield from (re.sub("[.:]", separator, str(address)) for separator in ".:-_")
    if address.version == 6:
        yield from (hex(int(address) >> 64), hex(int(address) >> 96))


def _as_bytes(packed: bytes) -> list[str]:
    number = int.from_bytes(packed)
    return [hex(number), str(number), packed.hex(), packed.hex("."), packed.hex("-")] if number >> 16 else []


def verdicts(snapshot: Path, words: Sequence[str]) -> Counter[str]:
    """Run a command, and count its exit status and each key and verdict in its JSON, with the path of its field."""
    output = io.StringIO()
    with redirect_stdout(output), redirect_stderr(io.StringIO()):
        status = main(["--snapshot", str(snapshot), *words])
    facts = _verdict_facts(json.loads(output.getvalue() or "{}"), "") if "--json" in words else ()
    return Counter([f"exit status {status}", *facts])


def _verdict_facts(value: Any, parent: str) -> Iterator[str]:
    if isinstance(value, list):
        for item in value:
            yield from _verdict_facts(item, parent)
    elif isinstance(value, dict):
        for field, item in value.items():
            is_name = field == "key" and "severity" not in value
            if field in _VERDICT_FIELDS and not is_name and not isinstance(item, list | dict):
                yield f"{parent}.{field}={item}"
            yield from _verdict_facts(item, field)


def translated(text: str, replacements: Mapping[str, str]) -> str:
    """Return a command line or a file with the names and addresses of the redacted copy, as a user would write it."""
    words = {}
    for original, replacement in replacements.items():
        if ":" not in original:
            words.update(zip(_NAME_PART.findall(original), _NAME_PART.findall(replacement), strict=True))
    return _NAME_PART.sub(lambda word: words.get(word[0], word[0]), text)
