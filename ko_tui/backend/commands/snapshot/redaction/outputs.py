"""Redact the output of commands, line by line."""

import json
import re
from collections.abc import Callable, Sequence
from functools import partial

from ko_tui.backend.access.guard.tables import LIST_NFT_TABLES
from ko_tui.backend.access.snapshot.archive import LOGS
from ko_tui.backend.commands.snapshot.redaction.databases import (
    SETTINGS_COLUMNS,
    redact_cell,
    redact_setting,
    without_comments,
)
from ko_tui.backend.commands.snapshot.redaction.free_text import (
    QUOTED,
    shareable_message,
    shareable_name,
    with_known_comments,
    with_shareable_strings,
)
from ko_tui.backend.commands.snapshot.redaction.text import TextRedactor
from ko_tui.backend.model.facts.certificates import DATE_LINE
from ko_tui.ovn.linux.netlink import with_only_names
from ko_tui.util.regex import any_of, named_groups, regex

LineRedactor = Callable[[TextRedactor, str], str]

_ATOM = rf'{QUOTED}|[^\s",={{}}]+'
_SETTING = regex(rf"(?<![^\s,])({_ATOM})=({_ATOM})")
_SETTINGS_LINE = regex(rf"( *(?:{any_of(*SETTINGS_COLUMNS)} *: )?)\{{(.*)\}}")
_FIREWALL_TOOL = regex(r"ip6?tables\S*|nft|ipset")
_TRACE_STAGE = regex(r"^( *\d+\. .*?)(, priority \d+, uuid \w+)?$")
_UNQUOTED_NAME = regex(
    r"(^(?:switch|router) \S+ \(|^    port |LOG: ACL name=)(.*?)(?=\)?(?: \(aka .*)?$|, direction=)"
)
_RAFT_ID = regex(r"\b([0-9a-f]{4}) \(|ID: \w+ \(([0-9a-f]{8})-|(?:->|<-|: )([0-9a-f]{4})\b")

_NUMBER = r"(?:0x[0-9a-f]+|0)"
_OPENFLOW_PARTS = {
    # An IPv6 address in two halves, or in consecutive registers.
    "ipv6_load": rf"load:{_NUMBER}->\w+\[0\.\.63\],load:{_NUMBER}->\w+\[64\.\.127\]",
    "ipv6_match": rf"\breg[04]=0x[23f][0-9a-f]{{7}}(?:,reg[1-35-7]={_NUMBER}(?:/{_NUMBER})?){{1,3}}",
    # ovn-controller turns "!=" into a flow for each bit of the address.
    "address_bits": r"\b(?:nw_src|nw_dst|arp_spa|arp_tpa|ipv6_src|ipv6_dst|nd_target)=[\w.:]+/\w*[.:][\w.:]*",
    "bytes": r"\b(?:userdata=|note:)[0-9a-f.]+",
}
_OPENFLOW_PART = regex(any_of(*named_groups(_OPENFLOW_PARTS)))
_IP_PREFIX = regex(r",\w+=\w*[.:][\w.:]*/\d+(?=,|$)")
_REGISTER_VALUE = regex(rf"(?<=[:=]){_NUMBER}")
# After the opcode and the verdict of a logged ACL come names, addresses and DHCP options (include/ovn/actions.h).
_OPCODE = regex(r"userdata=00\.00\.00\.(?:07(?:\.00){4}\.0[0-9]|[0-9a-f]{2}(?:\.00){4})")


def is_log(argv: Sequence[str]) -> bool:
    """Return whether a command prints a log."""
    return tuple(argv[:2]) in (LOGS, ("tail", "-n"))


def raft_ids(status: str) -> list[str]:
    """Return the random IDs of the cluster and its servers in the output of ``cluster/status``."""
    return ["".join(groups) for groups in _RAFT_ID.findall(status)]


def has_multiline_texts(argv: Sequence[str]) -> bool:
    """Return whether a comment in a command's output can have line breaks. The output then counts as one line."""
    return "ip" in argv or any(map(_FIREWALL_TOOL.fullmatch, argv))


def line_redactor(argv: Sequence[str]) -> LineRedactor:
    """Return the function that redacts a line of a command's output, without its line break."""
    if is_log(argv):
        return redact_message
    if any(map(_FIREWALL_TOOL.fullmatch, argv)):
        return _redact_rules
    if "openssl" in argv:
        return _redact_dates
    if LIST_NFT_TABLES[-1] in argv:
        return _redact_nft_tables
    if "ovs-ofctl" in argv or "ofproto/trace" in argv:
        return _redact_openflow
    return _redact_vsctl if "ovs-vsctl" in argv else _redact_listing


def redact_message(redactor: TextRedactor, line: str) -> str:
    """Return a redacted line of a log or of stderr."""
    return redactor.text(shareable_message(redactor, line))


def _redact_rules(redactor: TextRedactor, rules: str) -> str:
    return redactor.text(with_known_comments(redactor, rules))


def _redact_listing(redactor: TextRedactor, line: str) -> str:
    line = with_known_comments(redactor, line)
    line = _TRACE_STAGE.sub(lambda stage: without_comments(stage[1]) + (stage[2] or ""), line)
    line = _UNQUOTED_NAME.sub(lambda name: name[1] + shareable_name(redactor, name[2]), line)
    return _redact_status(redactor, with_shareable_strings(redactor, line))


def _redact_status(redactor: TextRedactor, line: str) -> str:
    return redactor.text(line, has_counters=True)


def _redact_dates(redactor: TextRedactor, line: str) -> str:
    return line if DATE_LINE.fullmatch(line) else redactor.text(line)


def _redact_nft_tables(redactor: TextRedactor, line: str) -> str:
    try:
        return with_only_names(line, redactor.text)
    except ValueError, LookupError:
        return "unreadable"


def _redact_vsctl(redactor: TextRedactor, line: str) -> str:
    if line.startswith('{"data":'):
        return _redact_json_table(redactor, line)
    if settings := _SETTINGS_LINE.fullmatch(line):
        pairs = [_redact_printed_setting(redactor, *pair) for pair in _SETTING.findall(settings[2])]
        return f"{settings[1]}{{{', '.join(pairs)}}}"
    is_error = line.lstrip().startswith("error")
    return redact_message(redactor, line) if is_error else _redact_listing(redactor, line)


def _redact_json_table(redactor: TextRedactor, line: str) -> str:
    table = json.loads(line)
    columns = table["headings"]
    rows = [
        list(map(partial(redact_cell, redactor, ""), columns, row, strict=False)) for row in table["data"]
    ]
    return json.dumps({"data": rows, "headings": list(map(redactor.text, columns))}, separators=(",", ":"))


def _redact_printed_setting(redactor: TextRedactor, *atoms: str) -> str:
    redacted = redact_setting(redactor, *(json.loads(atom) if atom[0] == '"' else atom for atom in atoms))
    return "=".join(
        json.dumps(new) if old[0] == '"' else new for old, new in zip(atoms, redacted, strict=True)
    )


def _redact_openflow(redactor: TextRedactor, line: str) -> str:
    if line.startswith("Megaflow:"):
        # A short prefix can be guessed, and would give away how bits are replaced.
        line = _IP_PREFIX.sub("", line)
    redacted = ""
    position = 0
    for part in _OPENFLOW_PART.finditer(line):
        redacted += _redact_status(redactor, line[position : part.start()]) + _redact_part(redactor, part)
        position = part.end()
    return redacted + _redact_status(redactor, line[position:])


def _redact_part(redactor: TextRedactor, part: re.Match[str]) -> str:
    text = part[0]
    match part.lastgroup:
        case "ipv6_load":
            return _redact_split_ipv6(redactor, text, bits=64, shifts=(0, 64))
        case "ipv6_match":
            return _redact_split_ipv6(redactor, text, bits=32, shifts=(96, 64, 32, 0))
        case "address_bits":
            return re.sub("=.*/", "=::/" if ":" in text else "=0.0.0.0/", text)
    opcode = _OPCODE.match(text)
    return opcode[0] if opcode else re.sub("(?<=[:=]).*", "00", text)


def _redact_split_ipv6(redactor: TextRedactor, text: str, bits: int, shifts: Sequence[int]) -> str:
    pieces = [int(piece, 16) for piece in _REGISTER_VALUE.findall(text)]
    address = sum(piece << shift for piece, shift in zip(pieces, shifts, strict=False))
    replacement = redactor.addresses.map.replace_ipv6(address)
    new_pieces = (replacement >> shift & (1 << bits) - 1 for shift in shifts)
    return _REGISTER_VALUE.sub(lambda _: hex(piece) if (piece := next(new_pieces)) else "0", text)
