"""Write the page docs/ovn-for-humans.md from the catalogue of ko_tui.ovn: ``make docs``."""

import sys
from collections.abc import Iterable, Iterator
from itertools import groupby

from ko_tui.ovn.explain.catalogue import meaning_of, purpose_parts, section_text
from ko_tui.ovn.explain.demo_flows import demo_survey
from ko_tui.ovn.explain.derived_terms import register_users
from ko_tui.ovn.explain.priorities import ACL_PURPOSES, POLICY_PURPOSES
from ko_tui.ovn.layout.registers import RegisterField, all_fields
from ko_tui.ovn.layout.releases import Release, releases
from ko_tui.ovn.versions import KNOWN
from ko_tui.texts.catalog import read_texts

_PIPELINES = {
    "switch_ingress": "Switch, ingress: packets that a port sends",
    "switch_egress": "Switch, egress: packets that a port receives",
    "router_ingress": "Router, ingress",
    "router_egress": "Router, egress",
}
_SCOPES = {"switch": "On a switch", "router": "On a router", "both": "On both"}
_REGISTERS = """The last two columns come from the flows of the demo (OVN {version}), and are empty for other releases.
`ko-tui explain registers` shows them for your cluster."""
_INTRO = """# OVN tables and registers

This page describes every table, register, field and action of OVN's logical flows, for the releases that Kube-OVN ships
({first} to {last}). It is generated from the catalogue that `ko-tui explain` uses.

How to read a flow: a packet enters a **datapath** (a logical switch is a Kube-OVN Subnet, a logical router is a Vpc)
through a **port**. It passes the numbered **tables** of the ingress pipeline, and then those of the egress pipeline.
Each table runs the **actions** of the flow with the highest **priority** whose **match** is true. **Registers** carry
values from one table to the next. Table numbers differ between releases, so refer to tables by name.

- [Tables](#tables)
- [Registers](#registers)
- [Fields and predicates](#fields-and-predicates)
- [Actions](#actions)
- [What a trace leaves out](#what-a-trace-leaves-out)
- [What Kube-OVN's priorities are for](#what-kube-ovns-priorities-are-for)
- [OpenFlow tables](#openflow-tables)
"""


def document() -> str:
    """Return the whole page as Markdown."""
    lines: list[str] = [_INTRO.format(first=KNOWN[0], last=KNOWN[-1])]
    lines += ["## Tables", ""]
    for pipeline, title in _PIPELINES.items():
        lines += [f"### {title}", ""]
        lines += _stages(pipeline)
    lines += ["## Registers", "", _REGISTERS.format(version=demo_survey().version), ""]
    for scope, title in _SCOPES.items():
        lines += [f"### {title}", ""]
        lines += _registers(scope)
    lines += ["## Fields and predicates", ""]
    lines += _table(("Name", "What it is", "Meaning"), _fields())
    lines += ["## Actions", ""]
    lines += _table(("Action", "What it does", "Meaning"), _actions())
    lines += ["## What a trace leaves out", ""]
    lines += _table(("Action or remark", "What ovn-trace does"), _texts("assumptions"))
    lines += ["## What Kube-OVN's priorities are for", ""]
    lines += _table(("Priority", "Purpose"), _purposes())
    lines += ["## OpenFlow tables", ""]
    lines += _table(("Table", "Purpose"), _texts("oftables"))
    return "\n".join(lines).rstrip() + "\n"


def _stages(pipeline: str) -> Iterator[str]:
    for name in _order(pipeline):
        text = meaning_of("stages", name)
        assert text is not None, name
        yield f"#### `{name}`"
        yield ""
        yield f"**{text.title}** ({_numbers(name, pipeline)})"
        yield ""
        yield text.summary
        yield ""
        yield from (f"- {label}{part}" for label, part in purpose_parts(text))
        yield ""


def _released() -> list[Release]:
    return [release for release in releases() if not release.is_alternative]


def _order(pipeline: str) -> list[str]:
    """Return a pipeline's stages in the newest release's order, with older names after their neighbour."""
    names: list[str] = []
    for release in reversed(_released()):
        tables = release.tables[pipeline]
        for at, name in enumerate(tables):
            if name not in names:
                before = [names.index(other) for other in tables[:at] if other in names]
                names.insert(max(before) + 1 if before else 0, name)
    return names


def _numbers(name: str, pipeline: str) -> str:
    """Return the number of a stage in each release: ``table 8 in 24.03, 9 in 26.03``."""
    found: dict[str, int] = {}
    for release in _released():
        tables = release.tables[pipeline]
        if name in tables:
            found[release.version] = tables.index(name)
    parts = []
    for number, group in groupby(found.items(), key=lambda item: item[1]):
        versions = [version for version, _ in group]
        span = versions[0] if len(versions) == 1 else f"{versions[0]} to {versions[-1]}"
        parts.append(f"{number} in {span}")
    return "table " + ", ".join(parts)


def _registers(scope: str) -> Iterator[str]:
    rows = []
    for key, group in groupby(all_fields(), key=lambda field: field.key):
        fields = list(group)
        text = meaning_of("registers", key)
        if fields[0].scope != scope or text is None:
            continue
        where = ", ".join(f"`{field.location}`{_span(field)}" for field in fields)
        rows.append((where, text.title, text.meaning, *_users(fields)))
    return _table(("Where", "Name", "Meaning", "Set by", "Read by"), rows)


def _users(fields: list[RegisterField]) -> tuple[str, str]:
    """Return the tables that set and read a register in the demo; "" if its release lacks the register."""
    survey = demo_survey()
    for field in fields:
        if field.holds_in(survey.version):
            users = register_users(field, survey.registers)
            return ", ".join(users.set_by), ", ".join(users.read_by)
    return "", ""


def _span(field: RegisterField) -> str:
    since, _, until = field.releases.partition("-")
    if since and until:
        return f" ({since} to {until})" if since != until else f" ({since})"
    if since:
        return f" (since {since})"
    return f" (until {until})" if until else ""


def _fields() -> Iterator[tuple[str, ...]]:
    for name in read_texts("ovn/fields"):
        text = meaning_of("fields", name)
        assert text is not None, name
        shown = {"reg": "reg0 … reg9", "xreg": "xreg0 … xreg4", "xxreg": "xxreg0, xxreg1"}.get(name, name)
        yield f"`{shown}`", text.title, text.meaning


def _actions() -> Iterator[tuple[str, ...]]:
    names = {"assignment": "field = value", "exchange": "field <-> field"}
    for name in read_texts("ovn/actions"):
        text = meaning_of("actions", name)
        assert text is not None, name
        yield f"`{names.get(name, name)}`", text.title, text.meaning


def _texts(section: str) -> Iterator[tuple[str, ...]]:
    for name in read_texts(f"ovn/{section}"):
        yield f"`{name}`", section_text(section, name) or ""


def _purposes() -> Iterator[tuple[str, ...]]:
    for low, high, key in ACL_PURPOSES:
        span = str(low) if low == high else f"{low} to {high}"
        yield f"ACL {span}", section_text("purposes", key) or ""
    for priority, key in POLICY_PURPOSES.items():
        yield f"router policy {priority}", section_text("purposes", key) or ""


def _table(heading: tuple[str, ...], rows: Iterable[tuple[str, ...]]) -> Iterator[str]:
    yield "| " + " | ".join(heading) + " |"
    yield "|" + "---|" * len(heading)
    for row in rows:
        yield "| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |"
    yield ""


if __name__ == "__main__":
    sys.stdout.write(document())
