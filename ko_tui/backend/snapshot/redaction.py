"""Replacing the names and addresses of a snapshot, the same ones everywhere.

Two addresses that share a prefix share one afterwards, so that subnets, routes and matches still fit. First octets
and multicast, loopback and link-local ranges stay. A MAC keeps its vendor part. The key is discarded with the
process: the replacement cannot be reversed.
"""

from __future__ import annotations

import gzip
import hashlib
import hmac
import json
import re
import secrets
import socket
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from pathlib import Path
from typing import IO, Any, BinaryIO

import msgspec

from ko_tui.backend.guard import tables as tools
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.snapshot.archive import SavedRun
from ko_tui.backend.snapshot.row_names import PrivateNames
from ko_tui.catalog import read_texts
from ko_tui.ovn.ovsdb.file import records
from ko_tui.util.data_files import load_toml
from ko_tui.util.regex import regex

_LISTS = load_toml(Path(__file__).with_name("public_words.toml"))
_WORDS, _PUBLIC, _SETTINGS = (frozenset(_LISTS[name].split()) for name in ("words", "names", "settings"))
_PARTS = regex(r"[^A-Za-z0-9]+")
_IPV4 = regex(r"(?<![\w.:])(\d{1,3}(?:\.\d{1,3}){3})(/\d{1,2})?(?![\w.]*\d?\.\d)")
_MAC = regex(
    r"(?<![0-9a-fA-F:])((?:[0-9a-fA-F]{2}:){3})((?:[0-9a-fA-F]{2}:){2}[0-9a-fA-F]{2})(?![0-9a-fA-F:])"
)
_IPV6 = regex(r"(?<![\w:.])((?:[0-9a-fA-F]{0,4}:){2,7}[0-9a-fA-F]{0,4})(/\d{1,3})?(?![\w:])")
_KEPT_V4 = frozenset({0, 127, 169, 255, *range(224, 240)})
_PUBLIC_PREFIXES = ("kube-ovn-", "kube-proxy", "ovn-central-", "ovn-nb", "ovn-northd", "ovn-sb", "ovs-ovn-")
_PUBLIC_NAME = regex(r"kube\.ovn|kube-ovn|ovn-cluster|ovn-default|^[a-z]+-(?:tcp|udp|sctp)(?:-|$)")
_UUID = regex(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_PART = regex(r"[A-Za-z0-9]+")
# A word that is a key of JSON is a column's or a field's name, whatever else is called so.
_NAME = regex(r'[A-Za-z0-9]+(?:[-._:@][A-Za-z0-9]+)*+(?!":)')
_ADDRESS_LIKE = regex(r"[0-9a-fA-F.:/]*[.:][0-9a-fA-F.:/]*|[0-9.]+")
# Maps with settings of other programs, as OVSDB writes them in JSON and as its tools print them.
_PAIR = r'\["(?:[^"\\]|\\.)*+","(?:[^"\\]|\\.)*+"\]'
_ATOM = r'(?:"(?:[^"\\]|\\.)*+"|[\w.:-]++)'
_JSON_MAP = regex(rf'\["map",\[({_PAIR}(?:,{_PAIR})*+)\]\]')
_JSON_COLUMN = regex(r'"(\w+)":$')
_TEXT_MAP = regex(
    rf"\b((other_config|options|external_ids) *: \{{)({_ATOM}={_ATOM}(?:, {_ATOM}={_ATOM})*+)\}}"
)
_ANNOTATION = regex(
    r""
    "(?:[^/]*\\.)?ovn\\.(?:[^/]*\\.)?kubernetes\\.io/|ko-tui/|k8s\\.v1\\.cni\\.cncf\\.io/networks$|v1\\.multus-cni\\.io/default-network$"
)
_COMMAND = regex(r'("_comment":"[\w-]*)(?:[^"\\]|\\.)*')  # its arguments may be anything
_STRING = r'"(?:[^"\\]|\\.)*+"'
_KEY_PATH = regex(rf'("(?:private_key|certificate|ca_cert)":){_STRING}')  # the table SSL
_MATCH = regex(rf'("match":)({_STRING})')
# Its groups are what stays: a quoted string, or the marks of a comment (ovn-sb(5)).
_COMMENT = regex(rf"({_STRING})|(//).*|(/\*)(?:.*?(\*/)|.*)")
_raft_record = msgspec.json.Decoder(dict[str, msgspec.Raw])
_schema_and_rows = msgspec.json.Decoder(tuple[msgspec.Raw, msgspec.Raw] | None)
REMEMBERED = 200_000
SHORTEST = 3
"""Shorter words are too common to stand for one object."""


class Redactor:
    """Replaces in the content of any member. ``objects`` tell which words are names, and so does ``ovn``: the names
    in OVN's own databases, of which some were given by hand and belong to no object."""

    def __init__(
        self, objects: Iterable[KubeObject], ovn: Iterable[str] = (), key: bytes | None = None
    ) -> None:
        self._key = key or secrets.token_bytes(32)
        self._names: dict[str, str] = {}
        self._longest = 1  # parts of the longest name
        self._words: dict[str, str] = {}
        self._addresses: dict[str, str] = {}
        for item in objects:
            for name in (item.name, item.namespace, str(item.spec.get("nodeName") or "")):
                self._learn(name)
            for owner in item.metadata.owner_references:
                self._learn(owner.name)
            if item.labels.get("app", "") not in _PUBLIC:
                for value in item.labels.values():
                    self._learn(value)
        self.learn(PrivateNames(ovn=set(ovn)))

    def learn(self, names: PrivateNames) -> None:
        """Replace these names too from now on. Short ones come first: longer ones may be composed of them."""
        for name in names.objects:
            self._learn(name)
        for name in sorted(names.ovn, key=lambda name: (len(name), name)):
            for word in _NAME.findall(name):  # of a path, a URL or a list
                self._learn_rest(word)
        self._words = {}

    def learn_file(self, name: str, content: BinaryIO) -> None:
        """Replace the names that any transaction of a database file has too. Raises DatabaseFileError."""
        names = PrivateNames()
        for transaction in _written(name, content):
            names.add_transaction(transaction)
        self.learn(names)

    def _learn_rest(self, name: str) -> None:
        """Learn the parts of an OVN name that no object accounts for; a name without any known part is one word."""
        left = _NAME.sub(lambda match: self._replaced(match[0], lambda _: " "), name)
        left = _UUID.sub(" ", left)  # its parts would be replaced in the UUIDs of rows too
        strange = [part for part in parts(left) if part.lower() not in vocabulary() and not part.isdigit()]
        if not strange or _PUBLIC_NAME.search(name):
            return
        if left == name:
            self._learn(name)
        else:
            for part in strange:
                self._learn(part)

    def _learn(self, name: str) -> None:
        if len(name) < SHORTEST or name in _PUBLIC or name.startswith(_PUBLIC_PREFIXES) or name.isdigit():
            return
        if name.lower() in vocabulary() or _ADDRESS_LIKE.fullmatch(name):
            return
        self._longest = max(self._longest, len(parts(name)))
        replacement = f"n{self._digest('name', name)[:10]}"
        self._names.setdefault(name, replacement)
        # Kube-OVN writes names into port groups and address sets with dots for dashes.
        self._names.setdefault(name.replace("-", "."), replacement)

    def _digest(self, kind: str, text: str) -> str:
        return hmac.new(self._key, f"{kind}:{text}".encode(), hashlib.sha256).hexdigest()

    def text(self, text: str) -> str:
        """Return a text with every known name and every address replaced."""
        for pattern in (_MAC, _IPV6, _IPV4):
            text = pattern.sub(self._address, text)
        return _NAME.sub(self._word, text)

    def _word(self, match: re.Match[str]) -> str:
        """Return a composed word with its names replaced. Results are cached: a database repeats few words."""
        word = match[0]
        words = self._words  # another thread may begin a new cache
        replacement = words.get(word)
        if replacement is None:
            if len(words) >= REMEMBERED:
                words.clear()
            replacement = words[word] = self._replaced(word, self._names.__getitem__)
        return replacement

    def _replaced(self, word: str, change: Callable[[str], str]) -> str:
        """Return ``word`` with each longest run of parts that is a name passed through ``change``."""
        spans = [(match.start(), match.end()) for match in _PART.finditer(word)]
        pieces = []
        at = 0
        number = 0
        while number < len(spans):
            start = spans[number][0]
            for last in range(min(number + self._longest, len(spans)) - 1, number - 1, -1):
                end = spans[last][1]
                if word[start:end] in self._names:
                    pieces += [word[at:start], change(word[start:end])]
                    at = end
                    number = last
                    break
            number += 1
        return "".join([*pieces, word[at:]])

    def _address(self, match: re.Match[str]) -> str:
        """Return the replacement of a MAC or IP address, cached."""
        text = match[0]
        if text not in self._addresses:
            self._addresses[text] = self._mac(text) if _MAC.fullmatch(text) else self._ip(text)
        return self._addresses[text]

    def _mac(self, text: str) -> str:
        if text == "00:00:00:00:00:00" or int(text[:2], 16) & 1:
            return text
        low = self._digest("mac", text.lower())
        return f"{text[:9].lower()}{low[:2]}:{low[2:4]}:{low[4:6]}"

    def _ip(self, text: str) -> str:
        """Replace the bits of an address or network behind its beginning, each depending on those before it."""
        address, slash, length = text.partition("/")
        # Of IPv6 the last 24 bits stay: solicited-node addresses are made of them.
        kind, family, width, first, last = (
            ("v6", socket.AF_INET6, 128, 16, 104) if ":" in address else ("v4", socket.AF_INET, 32, 8, 32)
        )
        try:
            value = moved = int.from_bytes(socket.inet_pton(family, address), "big")
        except OSError:
            return text
        top = value >> width - first
        if kind == "v4" and top in _KEPT_V4:
            return text
        if kind == "v6" and (top >> 8 == 0xFF or top & 0xFFC0 == 0xFE80 or value < 1 << 32):
            return text
        # An address with the length of its network, as of a NIC, is replaced as the address alone is.
        is_network = bool(length) and not value & (1 << width - min(int(length), width)) - 1
        for bit in range(first, min(int(length) if is_network else width, last)):
            if int(self._digest(kind, f"{bit}:{value >> width - bit:x}")[0], 16) & 1:
                moved ^= 1 << width - bit - 1
        return socket.inet_ntop(family, moved.to_bytes(width // 8, "big")) + slash + length

    def run(self, saved: SavedRun) -> SavedRun:
        """Return a recorded command with names replaced, except the tools' own words, by which it is found again."""
        return msgspec.structs.replace(
            saved, pod=self.text(saved.pod), namespace=self.text(saved.namespace),
            argv=tuple(word if word in tool_words() else self.text(word) for word in saved.argv),
        )  # fmt: skip

    def _records(self, name: str, content: BinaryIO) -> Iterator[bytes]:
        """Yield the records of a database file without names, of a Raft log only what was written. Schemas stay."""
        self.learn_file(name, content)  # it may have rows that are newer than the first reading
        content.seek(0)
        for number, (magic, body) in enumerate(records(content, name)):
            record = body
            if magic == "CLUSTER":
                record = self._raft_record(body)
            elif number:
                record = self._database_text(body)
            digest = hashlib.sha1(record, usedforsecurity=False).hexdigest()
            yield f"OVSDB {magic} {len(record)} {digest}\n".encode()
            yield record

    def _raft_record(self, body: bytes) -> bytes:
        record = _raft_record.decode(body)
        kept: dict[str, object] = {key: record[key] for key in ("prev_index", "index") if key in record}
        for key, (schema, rows) in _raft_data(record).items():
            kept[key] = [schema, msgspec.Raw(self._database_text(rows))]
        return msgspec.json.encode(kept)

    def _database_text(self, content: bytes | msgspec.Raw) -> bytes:
        text = _COMMAND.sub(r"\1", bytes(content).decode("utf-8", "surrogateescape"))
        text = without_comments(_KEY_PATH.sub(r'\1""', text))
        return self.text(without_foreign_settings(text)).encode("utf-8", "surrogateescape")

    def rewrite(self, name: str, content: IO[bytes]) -> Iterator[bytes]:
        """Yield a member's redacted content; database records get new lengths and checksums."""
        is_log = content.read(2) == b"\x1f\x8b"  # the only command whose output is compressed
        content.seek(0)
        if is_log:
            with gzip.open(content) as log:
                yield gzip.compress(b"".join(self._records(name, log)))  # type: ignore[arg-type]
            return
        if name.startswith("db/"):
            yield from self._records(name, content)  # type: ignore[arg-type]
            return
        if name.endswith(".json"):
            items = without_foreign_annotations(msgspec.json.decode(content.read()))
            text = self.text(without_comments(msgspec.json.encode(items).decode()))
            msgspec.json.decode(text)  # what is written must still be JSON
        else:
            text = self.text(without_foreign_settings(content.read().decode("utf-8", "surrogateescape")))
        yield text.encode("utf-8", "surrogateescape")


def _written(name: str, content: BinaryIO) -> Iterator[bytes | msgspec.Raw]:
    """Yield the contents and every transaction of a database file, also those that a Raft log has replaced."""
    for number, (magic, body) in enumerate(records(content, name)):
        if magic == "CLUSTER":
            yield from (data for _, data in _raft_data(_raft_record.decode(body)).values())
        elif number:  # the first is the schema
            yield body


def _raft_data(record: dict[str, msgspec.Raw]) -> dict[str, tuple[msgspec.Raw, msgspec.Raw]]:
    """Return schema and rows of a record of a Raft log, by the key that they stand under."""
    found = {key: _schema_and_rows.decode(record[key]) for key in ("prev_data", "data") if key in record}
    return {key: pair for key, pair in found.items() if pair}


def without_comments(text: str) -> str:
    """Return JSON with the comments in its matches emptied: they are free text. A match stays valid or invalid."""

    def of_match(found: re.Match[str]) -> str:
        if "/*" not in found[2] and "//" not in found[2]:
            return found[0]
        emptied = _COMMENT.sub(lambda part: "".join(filter(None, part.groups())), json.loads(found[2]))
        return found[1] + json.dumps(emptied)

    return _MATCH.sub(of_match, text)


def without_foreign_settings(text: str) -> str:
    """Return a database record or a tool's output without the settings and notes of other programs.

    Of ``other_config`` ko-tui uses ``is-remote`` alone.
    """

    def kept(column: str, pair: str) -> bool:
        key = re.split('",|=', pair)[0].strip('["')
        if column == "other_config":
            return key == "is-remote"
        return key in _SETTINGS or key.startswith("associated_sg_")

    def of_json(match: re.Match[str]) -> str:
        found = _JSON_COLUMN.search(match.string, max(0, match.start() - 40), match.start())
        column = found[1] if found else ""  # a table that a tool printed names its columns elsewhere
        if column not in ("", "other_config", "options", "external_ids"):
            return match[0]
        return f'["map",[{",".join(p for p in re.findall(_PAIR, match[1]) if kept(column, p))}]]'

    def of_text(match: re.Match[str]) -> str:
        pairs = re.findall(f"{_ATOM}={_ATOM}", match[3])
        return f"{match[1]}{', '.join(p for p in pairs if kept(match[2], p))}}}"

    return _TEXT_MAP.sub(of_text, _JSON_MAP.sub(of_json, text))


def without_foreign_annotations(value: Any) -> Any:
    """Return decoded JSON with the annotations of Kube-OVN, Multus and ko-tui only, pod templates included."""
    if isinstance(value, list):
        return [without_foreign_annotations(item) for item in value]
    if not isinstance(value, dict):
        return value
    pruned = {key: without_foreign_annotations(item) for key, item in value.items()}
    if isinstance(notes := value.get("annotations"), dict):
        pruned["annotations"] = {key: note for key, note in notes.items() if _ANNOTATION.match(key)}
    return pruned


@cache
def vocabulary() -> frozenset[str]:
    """Return the public words, with the fields, actions and stages of every OVN release in the catalogue."""
    from ko_tui.ovn.language.symbols import table

    known = [*table(), *read_texts("ovn/actions"), *read_texts("ovn/stages")]
    return frozenset({*_WORDS, *known, *(part for name in known for part in _PARTS.split(name))} - {""})


@cache
def tool_words() -> frozenset[str]:
    """Return the tools' own commands: ``ovsdb-server/get-db-storage-status`` names no pod ``server``."""
    ctl = (word for commands in tools.CTL.values() for word in commands)
    daemons = (word for commands in tools.APPCTL.values() for word in commands)
    return frozenset(
        {*ctl, *daemons, *tools.APPCTL, *tools.COMMANDS["ovs-ofctl"], *tools.COMMANDS["ovs-dpctl"]}
    )


def parts(name: str) -> list[str]:
    """Split a composed name such as ``np1.prod.ingress.allow.IPv4.0`` into words."""
    return [part for part in _PARTS.split(name) if part]
