"""Replace the names and addresses in a snapshot, consistently across all its members.

Two addresses that share a prefix still share one afterwards, so that subnets, routes and matches stay valid. First
octets, and multicast, loopback and link-local addresses are kept. A MAC address keeps its vendor part. The key is
discarded when the process ends, so the replacement cannot be reversed.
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
from typing import IO, Any, BinaryIO, NamedTuple

import msgspec

from ko_tui.backend.guard import tables
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.snapshot.archive import SavedRun
from ko_tui.backend.snapshot.row_names import PrivateNames
from ko_tui.backend.views import Pod
from ko_tui.catalog import read_texts
from ko_tui.ovn.language import symbols
from ko_tui.ovn.ovsdb.records import records
from ko_tui.util.data_files import load_toml
from ko_tui.util.decoders import json_decoder
from ko_tui.util.regex import regex

_LISTS = load_toml(Path(__file__).with_name("public_words.toml"))
_PUBLIC_WORDS = frozenset(_LISTS["words"].split())
_PUBLIC_NAMES = frozenset(_LISTS["names"].split())
_PUBLIC_SETTINGS = frozenset(_LISTS["settings"].split())
_SEPARATORS = regex(r"[^A-Za-z0-9]+")
_IPV4 = regex(r"(?<![\w.])(\d{1,3}(?:\.\d{1,3}){3})(/\d{1,2})?(?![\w.]*\d?\.\d)")
_MAC_PATTERN = (
    r"(?<![0-9a-fA-F:])((?:[0-9a-fA-F]{2}:){3})((?:[0-9a-fA-F]{2}:){2}[0-9a-fA-F]{2})(?![0-9a-fA-F:])"
)
_IPV6_PATTERN = r"(?<![\w:.])((?:[0-9a-fA-F]{0,4}:){2,7}[0-9a-fA-F]{0,4})(/\d{1,3})?(?![\w:])"
ADDRESSES = f"{_MAC_PATTERN}|{_IPV6_PATTERN}"
"""The pattern of the addresses that can have letters."""
_MAC = regex(_MAC_PATTERN)
_IPV6 = regex(_IPV6_PATTERN)
_KEPT_FIRST_OCTETS = frozenset({0, 127, 169, 255, *range(224, 240)})
_PUBLIC_PREFIXES = ("kube-ovn-", "kube-proxy", "ovn-central-", "ovn-nb", "ovn-northd", "ovn-sb", "ovs-ovn-")
_PUBLIC_NAME = regex(r"kube\.ovn|kube-ovn|ovn-cluster|ovn-default|^[a-z]+-(?:tcp|udp|sctp)(?:-|$)")
_UUID = regex(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_PART = regex(r"[A-Za-z0-9]+")
# A key of JSON names a column or field, even if an object has the same name.
_NAME = regex(r'[A-Za-z0-9]+(?>(?:[-._:@][A-Za-z0-9]+)*)(?!":)')
_ADDRESS_LIKE = regex(r"[0-9a-fA-F.:/]*[.:][0-9a-fA-F.:/]*|[0-9.]+")
# Maps with settings of other programs, as OVSDB writes them in JSON and as its tools print them.
_PAIR = r'\["(?>(?:[^"\\]|\\.)*)","(?>(?:[^"\\]|\\.)*)"\]'
_ATOM = r'(?:"(?>(?:[^"\\]|\\.)*)"|[\w.:-]++)'
_JSON_MAP = regex(rf'\["map",\[({_PAIR}(?>(?:,{_PAIR})*))\]\]')
_JSON_COLUMN = regex(r'"(\w+)":$')
_TEXT_MAP = regex(
    rf"\b((other_config|options|external_ids) *: \{{)({_ATOM}={_ATOM}(?>(?:, {_ATOM}={_ATOM})*))\}}"
)
_ANNOTATION = regex(
    r"(?:[^/]*\.)?ovn\.(?:[^/]*\.)?kubernetes\.io/|ko-tui/"
    r"|k8s\.v1\.cni\.cncf\.io/networks$|v1\.multus-cni\.io/default-network$"
)
_COMMAND = regex(r'("_comment":"[\w-]*)(?:[^"\\]|\\.)*')  # its arguments are free text
_STRING = r'"(?>(?:[^"\\]|\\.)*)"'
_KEY_PATH = regex(rf'("(?:private_key|certificate|ca_cert)":){_STRING}')  # the table SSL
_MATCH = regex(rf'("match":)({_STRING})')
# The groups are kept: a quoted string, or the delimiters of a comment (ovn-sb(5)).
_COMMENT = regex(rf"({_STRING})|(//).*|(/\*)(?:.*?(\*/)|.*)")
_raft_record = json_decoder(dict[str, msgspec.Raw])
_schema_and_rows = json_decoder(tuple[msgspec.Raw, msgspec.Raw] | None)
MAX_CACHED_WORDS = 200_000
MIN_NAME_LENGTH = 3  # shorter words are too common to identify an object


class _AddressBits(NamedTuple):
    """An address family, and which of its bits are replaced, counted from the left."""

    name: str
    socket_family: socket.AddressFamily
    width: int
    replaced: range


_IPV4_BITS = _AddressBits("v4", socket.AF_INET, 32, range(8, 32))
_IPV6_BITS = _AddressBits(
    "v6", socket.AF_INET6, 128, range(16, 104)
)  # solicited-node addresses use the last 24


class Redactor:
    """Replaces names and addresses in any member of a snapshot.

    The names are those of ``objects``, and the ``ovn`` names from OVN's databases, some of which belong to no object.
    """

    def __init__(
        self, objects: Iterable[KubeObject], ovn: Iterable[str] = (), key: bytes | None = None
    ) -> None:
        self._key = key or secrets.token_bytes(32)
        self._names: dict[str, str] = {}
        self._max_parts = 1  # parts of the longest name
        self._words: dict[str, str] = {}
        self._addresses: dict[str, str] = {}
        for item in objects:
            for name in (item.name, item.namespace, Pod(item).node):
                self._learn(name)
            for owner in item.metadata.owner_references:
                self._learn(owner.name)
            if item.labels.get("app", "") not in _PUBLIC_NAMES:
                for value in item.labels.values():
                    self._learn(value)
        self.learn(PrivateNames(ovn=set(ovn)))

    def learn(self, names: PrivateNames) -> None:
        """Add names to replace. Short ones are added first, since longer ones can be composed of them."""
        for name in names.objects:
            self._learn(name)
        for name in sorted(names.ovn, key=lambda name: (len(name), name)):
            for word in _NAME.findall(name):  # of a path, a URL or a list
                self._learn_unknown_parts(word)
        self._words = {}

    def learn_file(self, name: str, content: BinaryIO) -> None:
        """Add the names in all transactions of a database file. Raises DatabaseFileError."""
        names = PrivateNames()
        for transaction in _transactions(name, content):
            names.add_transaction(transaction)
        self.learn(names)

    def _learn_unknown_parts(self, name: str) -> None:
        """Add the parts of an OVN name that belong to no object. A name without any known part is added whole."""
        remainder = _NAME.sub(lambda match: self._replaced(match[0], lambda _: " "), name)
        remainder = _UUID.sub(" ", remainder)  # its parts would be replaced in the UUIDs of rows too
        private_parts = [
            part for part in name_parts(remainder) if part.lower() not in vocabulary() and not part.isdigit()
        ]
        if not private_parts or _PUBLIC_NAME.search(name):
            return
        if remainder == name:
            self._learn(name)
        else:
            for part in private_parts:
                self._learn(part)

    def _learn(self, name: str) -> None:
        if (
            len(name) < MIN_NAME_LENGTH
            or name in _PUBLIC_NAMES
            or name.startswith(_PUBLIC_PREFIXES)
            or name.isdigit()
        ):
            return
        if name.lower() in vocabulary() or _ADDRESS_LIKE.fullmatch(name):
            return
        self._max_parts = max(self._max_parts, len(name_parts(name)))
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
        words = self._words  # another thread can replace the cache
        replacement = words.get(word)
        if replacement is None:
            if len(words) >= MAX_CACHED_WORDS:
                words.clear()
            replacement = words[word] = self._replaced(word, self._names.__getitem__)
        return replacement

    def _replaced(self, word: str, change: Callable[[str], str]) -> str:
        """Return ``word`` with each longest run of parts that is a name passed through ``change``."""
        spans = [(match.start(), match.end()) for match in _PART.finditer(word)]
        pieces = []
        copied_until = 0
        number = 0
        while number < len(spans):
            start = spans[number][0]
            for last in range(min(number + self._max_parts, len(spans)) - 1, number - 1, -1):
                end = spans[last][1]
                if word[start:end] in self._names:
                    pieces += [word[copied_until:start], change(word[start:end])]
                    copied_until = end
                    number = last
                    break
            number += 1
        return "".join([*pieces, word[copied_until:]])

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
        """Return the replacement of an address or network. Whether a bit is flipped depends on the bits before it."""
        address, slash, length = text.partition("/")
        family = _IPV6_BITS if ":" in address else _IPV4_BITS
        try:
            value = int.from_bytes(socket.inet_pton(family.socket_family, address), "big")
        except OSError:
            return text
        if _is_well_known(value, family):
            return text
        width = family.width
        prefix_length = min(int(length), width) if length else width
        # The address of a NIC with the length of its network is replaced like the plain address.
        has_host_bits = value % (1 << (width - prefix_length)) != 0
        end = min(width if has_host_bits else prefix_length, family.replaced.stop)
        replacement = value
        for bit in range(family.replaced.start, end):
            if int(self._digest(family.name, f"{bit}:{value >> (width - bit):x}")[0], 16) & 1:
                replacement ^= 1 << (width - bit - 1)
        return (
            socket.inet_ntop(family.socket_family, replacement.to_bytes(width // 8, "big")) + slash + length
        )

    def run(self, saved: SavedRun) -> SavedRun:
        """Return a recorded command with names replaced, except the tools' commands, which identify it."""
        return msgspec.structs.replace(
            saved,
            pod=self.text(saved.pod),
            namespace=self.text(saved.namespace),
            argv=tuple(word if word in tool_words() else self.text(word) for word in saved.argv),
        )

    def _records(self, name: str, content: BinaryIO) -> Iterator[bytes]:
        """Yield the records of a database file with names replaced. Of a Raft log, only indexes and data are kept."""
        self.learn_file(name, content)  # it can have rows that were added since the first read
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
            msgspec.json.decode(text)  # fail rather than write invalid JSON
        else:
            text = self.text(without_foreign_settings(content.read().decode("utf-8", "surrogateescape")))
        yield text.encode("utf-8", "surrogateescape")


def _is_well_known(address: int, family: _AddressBits) -> bool:
    """Return whether an address is multicast, loopback, link-local or unspecified."""
    if family is _IPV4_BITS:
        return address >> 24 in _KEPT_FIRST_OCTETS
    first_group = address >> 112
    return first_group >> 8 == 0xFF or first_group & 0xFFC0 == 0xFE80 or address < 1 << 32


def _transactions(name: str, content: BinaryIO) -> Iterator[bytes | msgspec.Raw]:
    """Yield the contents and every transaction of a database file, also those that a Raft log has replaced."""
    for number, (magic, body) in enumerate(records(content, name)):
        if magic == "CLUSTER":
            yield from (data for _, data in _raft_data(_raft_record.decode(body)).values())
        elif number:  # the first is the schema
            yield body


def _raft_data(record: dict[str, msgspec.Raw]) -> dict[str, tuple[msgspec.Raw, msgspec.Raw]]:
    """Return the schema and rows in a record of a Raft log, by their key in the record."""
    entries = {key: _schema_and_rows.decode(record[key]) for key in ("prev_data", "data") if key in record}
    return {key: pair for key, pair in entries.items() if pair}


def without_comments(text: str) -> str:
    """Return JSON with the comments in its matches emptied, since they are free text. The syntax is unchanged."""

    def empty_comments(match: re.Match[str]) -> str:
        if "/*" not in match[2] and "//" not in match[2]:
            return match[0]
        emptied = _COMMENT.sub(lambda part: "".join(filter(None, part.groups())), json.loads(match[2]))
        return match[1] + json.dumps(emptied)

    return _MATCH.sub(empty_comments, text)


def without_foreign_settings(text: str) -> str:
    """Return a database record or a tool's output without the settings and notes of other programs.

    Of ``other_config``, ko-tui uses only ``is-remote``.
    """

    def is_kept(column: str, pair: str) -> bool:
        key = re.split('",|=', pair)[0].strip('["')
        if column == "other_config":
            return key == "is-remote"
        return key in _PUBLIC_SETTINGS or key.startswith("associated_sg_")

    def filter_json_map(match: re.Match[str]) -> str:
        label = _JSON_COLUMN.search(match.string, max(0, match.start() - 40), match.start())
        column = label[1] if label else ""  # in the output of a tool, the names of columns are elsewhere
        if column not in ("", "other_config", "options", "external_ids"):
            return match[0]
        pairs = re.findall(_PAIR, match[1])
        return f'["map",[{",".join(pair for pair in pairs if is_kept(column, pair))}]]'

    def filter_text_map(match: re.Match[str]) -> str:
        pairs = re.findall(f"{_ATOM}={_ATOM}", match[3])
        return f"{match[1]}{', '.join(pair for pair in pairs if is_kept(match[2], pair))}}}"

    return _TEXT_MAP.sub(filter_text_map, _JSON_MAP.sub(filter_json_map, text))


def without_foreign_annotations(value: Any) -> Any:
    """Return decoded JSON with the annotations of Kube-OVN, Multus and ko-tui only, pod templates included."""
    if isinstance(value, list):
        return [without_foreign_annotations(item) for item in value]
    if not isinstance(value, dict):
        return value
    pruned = {key: without_foreign_annotations(item) for key, item in value.items()}
    if isinstance(annotations := value.get("annotations"), dict):
        pruned["annotations"] = {key: text for key, text in annotations.items() if _ANNOTATION.match(key)}
    return pruned


@cache
def vocabulary() -> frozenset[str]:
    """Return the public words, with the fields, actions and stages of every OVN release in the catalogue."""
    names = [*symbols.table(), *read_texts("ovn/actions"), *read_texts("ovn/stages")]
    return frozenset(
        {*_PUBLIC_WORDS, *names, *(part for name in names for part in _SEPARATORS.split(name))} - {""}
    )


@cache
def tool_words() -> frozenset[str]:
    """Return the commands of the tools. ``ovsdb-server/compact`` must stay even if a pod is named ``server``."""
    ctl = (word for commands in tables.CTL.values() for word in commands)
    daemons = (word for commands in tables.APPCTL.values() for word in commands)
    return frozenset(
        {*ctl, *daemons, *tables.APPCTL, *tables.COMMANDS["ovs-ofctl"], *tables.COMMANDS["ovs-dpctl"]}
    )


def name_parts(name: str) -> list[str]:
    """Split a composed name such as ``np1.prod.ingress.allow.IPv4.0`` into words."""
    return [part for part in _SEPARATORS.split(name) if part]
