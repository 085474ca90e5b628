"""Redact OVSDB files, standalone and clustered, with all their transactions. Sources: ovsdb(5), RFC 7047."""

from collections.abc import Iterator, Mapping
from typing import Any, BinaryIO

import msgspec
from msgspec import Raw

from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.commands.snapshot.redaction.free_text import (
    QUOTED,
    shareable_name,
    shareable_value,
)
from ko_tui.backend.commands.snapshot.redaction.text import TextRedactor
from ko_tui.backend.commands.snapshot.redaction.vocabulary import public_list
from ko_tui.ovn.ovsdb.database import NULL, RAW_OBJECT
from ko_tui.ovn.ovsdb.records import records
from ko_tui.ovn.ovsdb.writer import file_record
from ko_tui.util.decoders import json_decoder
from ko_tui.util.regex import regex

SETTINGS_COLUMNS = ("external_ids", "options", "other_config")
"""The maps in which any program can keep its own settings and notes."""
SWITCH_VALUES = ("", "true", "false")
_RAFT_DATA = ("prev_data", "data")
_RAFT_POSITIONS = ("term", "index", "prev_term", "prev_index", "commit_index")
_MAX_ACL_NAME = 63  # ovn-nb(5)
_PROGRAM = regex(r"(?:ovn|ovs|ovsdb|kube-ovn)(?:-[a-z]+)+")
# The groups are kept: a quoted string, or the delimiters of a comment (ovn-sb(5)).
_COMMENT = regex(rf"({QUOTED})|(//).*|(/\*)(?:.*?(\*/)|.*)")
_ADDRESS_BITS = regex(r"((?:ip[46]\.(?:src|dst)|arp\.[st]pa)\[[\d.]+\] *[=!<>]=? *)(?:\{[^}]*\}|[\w.:/]+)")
_schema_and_rows = json_decoder(tuple[Raw, Raw])


def redact_database(redactor: TextRedactor, content: BinaryIO, name: str) -> Iterator[bytes]:
    """Yield the parts of a redacted database file. Its schema stays. Raises DatabaseFileError and DECODE_ERRORS."""
    for number, (magic, body) in enumerate(records(content, name)):
        if magic == "CLUSTER":
            redacted = _redact_raft_record(redactor, body)
        else:
            redacted = _redact_transaction(redactor, body) if number else body.rstrip()
        yield from file_record([redacted, b"\n"], magic)


def _redact_raft_record(redactor: TextRedactor, body: bytes) -> bytes:
    kept: dict[str, object] = {}
    for key, value in RAW_OBJECT.decode(body).items():
        if key in _RAFT_POSITIONS:
            kept[key] = value
        elif key in _RAFT_DATA and value != NULL:
            schema, rows = _schema_and_rows.decode(value)
            kept[key] = [schema, rows if rows == NULL else Raw(_redact_transaction(redactor, rows))]
    return msgspec.json.encode(kept)


def _redact_transaction(redactor: TextRedactor, body: bytes | Raw) -> bytes:
    kept: dict[str, object] = {}
    for key, value in RAW_OBJECT.decode(body).items():
        if key == "_comment":
            kept[key] = _redact_comment(redactor, msgspec.json.decode(value))
        elif key in ("_date", "_is_diff"):
            kept[key] = value
        elif not key.startswith("_"):
            kept[key] = {
                uuid: _redact_row(redactor, key, row) for uuid, row in RAW_OBJECT.decode(value).items()
            }
    return msgspec.json.encode(kept)


def _redact_comment(redactor: TextRedactor, comment: str) -> str:
    """Return a transaction's comment with only the name of a known program. The rest is a command line or free text."""
    name = comment.partition(" ")[0].removesuffix(":")
    if not _PROGRAM.fullmatch(name):
        return comment and redactor.words.opaque(comment)
    program = redactor.text(name)
    return program if comment == name else f"{program}: {program} {redactor.words.opaque(comment)}"


def _redact_row(redactor: TextRedactor, table: str, encoded: Raw) -> Raw:
    check_cancelled()
    row: Mapping[str, Any] | None = msgspec.json.decode(encoded)
    if row is None:
        return encoded
    redacted = {column: redact_cell(redactor, table, column, cell) for column, cell in row.items()}
    return Raw(msgspec.json.encode(redacted))


def redact_cell(redactor: TextRedactor, table: str, column: str, cell: Any) -> Any:
    """Return a redacted copy of a column's value in the JSON of RFC 7047."""
    match cell:
        case str():
            return _redact_string(redactor, table, column, cell)
        case ["set", atoms]:
            return ["set", sorted(redact_cell(redactor, table, column, atom) for atom in atoms)]
        case ["map", pairs] if column in SETTINGS_COLUMNS:
            return ["map", sorted(redact_setting(redactor, key, value) for key, value in pairs)]
        case ["map", pairs]:
            return [
                "map",
                sorted([redact_cell(redactor, table, column, atom) for atom in pair] for pair in pairs),
            ]
        case ["uuid", _] | int() | float():
            return cell
    raise ValueError(f"column {column} has a value of an unknown type")


def _redact_string(redactor: TextRedactor, table: str, column: str, text: str) -> str:
    if column == "match":
        text = shareable_match(redactor, text)
    redacted = redactor.text(shareable_value(redactor, column, text), has_counters=table == "Logical_Flow")
    return redacted[:_MAX_ACL_NAME] if (table, column) == ("ACL", "name") else redacted


def redact_setting(redactor: TextRedactor, key: str, value: str) -> tuple[str, str]:
    """Return a redacted entry of one of the SETTINGS_COLUMNS. The value of an unknown key is replaced as a whole."""
    new_key = redactor.text(shareable_name(redactor, key))
    if key in public_list("settings") or value in SWITCH_VALUES:
        return new_key, redactor.text(shareable_value(redactor, key, value), has_counters=value.isdecimal())
    return new_key, redactor.words.opaque(value)


def shareable_match(redactor: TextRedactor, match: str) -> str:
    """Return a match without comments, and without values for some bits of an address, which have no replacement."""
    shareable, count = _ADDRESS_BITS.subn(r"\g<1>0", without_comments(match))
    if count:
        redactor.has_altered_match = True
    return shareable


def without_comments(match: str) -> str:
    """Return a match with its comments emptied, since they are free text. The syntax is unchanged."""
    if "/*" not in match and "//" not in match:
        return match
    return _COMMENT.sub(lambda part: "".join(filter(None, part.groups())), match)
