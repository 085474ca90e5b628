"""An invented release of OVN: 25.03 with every register of ovn-northd and every table in another place.

Each register moves to another one, and the two halves of its bits are exchanged. Each pipeline starts with more tables.
The registers of ovn-controller, reg10 and above, stay: ovn-architecture(7) defines them.
"""

import hashlib
import io
import json
import re
import shutil
import zipfile
from functools import cache
from itertools import count, product
from pathlib import Path

import ko_tui
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.ovsdb.writer import file_record, standalone_file

REAL, INVENTED, NEXT = "25.03", "25.06", "26.03"
NEW_TABLES = 3
_PREFIXES = {
    "switch_ingress": "ls_in",
    "switch_egress": "ls_out",
    "router_ingress": "lr_in",
    "router_egress": "lr_out",
}
_NUMBER = r"(?:0x[\da-f]+|0)"
_REGISTER = re.compile(
    rf"(?=[srxNO])(?:set_field:(?P<set>{_NUMBER}/{_NUMBER})->(?P<masked>x*reg\d)\b"
    rf"|\b(?P<tested>reg\d)=(?P<test>{_NUMBER}/{_NUMBER})"
    r"|(?<![a-zA-Z])(?P<name>x*reg\d|NXM_NX_X*REG\d|OXM_OF_PKT_REG\d)(?!\d)(?:\[(?P<bits>\d[\d.]*)\])?)"
)


def add_release(folder: Path) -> None:
    """Copy ``ko_tui/ovn`` into a folder, and add the release to the copy as docs/architecture.md describes it."""
    copy = shutil.copytree(Path(ko_tui.__file__).with_name("ovn"), folder / "ovn")
    edits = {
        "versions.py": lambda text: text.replace(f'"{REAL}", ', f'"{REAL}", "{INVENTED}", ', 1),
        "registers.toml": lambda text: _with_positions(text, r"x*reg[^\"@]+|flags[^\"@]+", moved_registers),
        "oftables.toml": _with_openflow_tables,
        "tables.toml": _with_tables,
    }
    for name, edit in edits.items():
        (path,) = copy.rglob(name)
        path.write_text(edit(path.read_text()))


def _with_positions(text: str, value: str, move) -> str:
    """Return a data file in which each ``"VALUE@RELEASES"`` of the real release has one for the invented release."""

    def split(position: re.Match[str]) -> str:
        first, _, last = (position[2] or "-").partition("-")
        if not first <= REAL <= (last or REAL):
            return position[0]
        later = f', "{position[1]}@{NEXT}-{last}"' if last != REAL else ""
        return f'"{position[1]}@{first}-{REAL}", "{move(position[1])}@{INVENTED}"{later}'

    return re.sub(rf'"({value})(?:@([\d.-]+))?"', split, text)


def _with_openflow_tables(text: str) -> str:
    def move(line: re.Match[str]) -> str:
        if line[1].endswith("_length"):
            return _with_positions(line[0], r"\d+", lambda length: int(length) + NEW_TABLES)
        first_stage = NEW_TABLES * (line[1] in ("ingress", "egress"))
        return _with_positions(line[0], r"\d+", lambda number: _openflow_table(int(number)) - first_stage)

    return re.sub(r"(?m)^(\w+) = \[.*", move, text)


def _with_tables(text: str) -> str:
    *_, real = re.findall(rf'(?s)\[\[release\]\]\nversion = "{REAL}".*?\n\n', text)
    invented = real.replace(REAL, INVENTED)
    for pipeline, prefix in _PREFIXES.items():
        stages = "".join(f'"{prefix}_new{number}", ' for number in range(NEW_TABLES))
        invented = invented.replace(f"{pipeline} = [", f"{pipeline} = [{stages}")
    return text.replace(real, real + invented)


def _openflow_table(number: int) -> int:
    starts = (8, 40, 45, 64)  # of ingress, output, egress, and the rest
    return number + NEW_TABLES * sum(number >= start for start in starts) if number < 254 else number


def moved_registers(text: str) -> str:
    """Return logical flows, OpenFlow or any other text with the registers of the invented release."""
    return _REGISTER.sub(lambda found: _move_register(found[0]), text)


@cache
def _move_register(text: str) -> str:
    found = _REGISTER.match(text)
    if name := found["masked"] or found["tested"]:
        value, mask = (int(number, 16) for number in (found["set"] or found["test"]).split("/"))
        if found["tested"]:
            value, mask = ((bits << 16 | bits >> 16) & 0xFFFFFFFF for bits in (value, mask))
            return f"{moved_registers(name)}={value:#x}/{mask:#x}"
        low = (mask & -mask).bit_length() - 1
        name, new_low = _move_bits(name, low, mask.bit_length() - 1)
        return f"set_field:{value >> low << new_low:#x}/{mask >> low << new_low:#x}->{name}"
    name = found["name"]
    if not found["bits"]:
        return _move_bits(name, 0, 32 * _words(name) - 1)[0]
    bits = [int(bit) for bit in found["bits"].split("..")]
    name, low = _move_bits(name, bits[0], bits[-1])
    return f"{name}[{'..'.join(str(bit - bits[0] + low) for bit in bits)}]"


def _words(name: str) -> int:
    return 2 if "PKT" in name else 1 << name.removeprefix("NXM_NX_").lower().count("x")


def _move_bits(name: str, low: int, high: int) -> tuple[str, int]:
    """Return the register of the same width to which some bits move, and the lowest of them there."""
    words = _words(name)
    last_word = (int(name[-1]) + 1) * words - 1
    word = last_word - low // 32
    if high - low < 64:
        word ^= 6 if word < 8 else high - low < 32
    else:
        word ^= 4
    bit = (low + 16 * (high - low < 31)) % 32
    return f"{name[:-1]}{word // words}", 32 * (words - 1 - word % words) + bit


def moved_flows(text: str) -> str:
    """Return the output of ovn-trace or lflow-list, or the text of a logical flow, as the invented release has it."""

    def move(table: re.Match[str]) -> str:
        return f"{int(table[0]) + NEW_TABLES:{len(table[0])}}"

    tables = r"(?m)[ \d]\d(?=\. l[rs]_)|(?:(?<=table=)|(?<=next\())\d+"
    return re.sub(tables, move, moved_registers(text))


def _moved_openflow(text: str) -> str:
    def move(table: re.Match[str]) -> str:
        return f"{_openflow_table(int(table[0])):{len(table[0])}}"

    tables = r"(?m)[ \d]\d(?=\. (?:No match|\S* ?priority))|(?:(?<=table=)|(?<=table )|(?<=resubmit\(,))\d+"
    return re.sub(tables, move, moved_registers(text))


def moved_database(content: bytes) -> bytes:
    """Return a southbound database as the invented release would have written it."""
    _, schema, _, rows = b"".join(standalone_file(loads(content, "sb"))).splitlines()
    tables = json.loads(rows.replace(f'version","{REAL}'.encode(), f'version","{INVENTED}'.encode()))
    flows = tables["Logical_Flow"]
    for flow in flows.values():
        flow["table_id"] = flow.get("table_id", 0) + NEW_TABLES
        flow["match"], flow["actions"] = moved_flows(flow["match"]), moved_flows(flow["actions"])
    numbers = count()
    for (uuid, datapath), pipeline, table in product(
        tables["Datapath_Binding"].items(), ("ingress", "egress"), range(NEW_TABLES)
    ):
        kind = "router" if "logical-router" in dict(datapath["external_ids"][1]) else "switch"
        flows[f"{next(numbers):08x}-0000-4000-8000-000000000000"] = {
            "logical_datapath": ["uuid", uuid],
            "pipeline": pipeline,
            "table_id": table,
            "match": "1",
            "actions": "next;",
            "external_ids": ["map", [["stage-name", f"{_PREFIXES[f'{kind}_{pipeline}']}_new{table}"]]],
        }
    return b"".join([*file_record([schema, b"\n"]), *file_record([json.dumps(tables).encode(), b"\n"])])


def moved_snapshot(path: Path) -> bytes:
    """Return a saved cluster with the southbound database and the OpenFlow of the invented release."""
    with zipfile.ZipFile(path) as archive:
        members = {name: archive.read(name) for name in archive.namelist()}
    manifest = json.loads(members["manifest.json"])
    members["db/sb.db"] = moved_database(members["db/sb.db"])
    openflow = (run for run in manifest["runs"] if {"ovs-ofctl", "ofproto/trace"} & {*run["argv"]})
    for name in {run["out"] for run in openflow} - {""}:
        members[name] = _moved_openflow(members[name].decode()).encode()
    for name, member in manifest["members"].items():
        member |= {"size": len(members[name]), "sha256": hashlib.sha256(members[name]).hexdigest()}
    members["manifest.json"] = json.dumps(manifest).encode()
    with zipfile.ZipFile(stream := io.BytesIO(), "w") as archive:
        for name, content in members.items():
            archive.writestr(name, content)
    return stream.getvalue()
