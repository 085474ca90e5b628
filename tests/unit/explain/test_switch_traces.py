"""A pasted ``ofproto/trace`` gets a reason, named tables and registers."""

import json
import lzma
import re
from functools import cache

import pytest

from ko_tui.backend.commands.explain.switch_trace import ExplainedSwitchTrace
from ko_tui.backend.commands.explain.text import ExplainContext, explain_text
from ko_tui.ovn.explain.openflow.lookups import LookupRow
from ko_tui.ovn.explain.openflow.trace_tables import fitting_releases
from ko_tui.ovn.output.ofproto_trace import parse
from ko_tui.render.explain.switch_trace import switch_trace_lines
from ko_tui.render.lines import plain
from tests.support.folders import FIXTURES

UNKNOWN_MAC, TTL_0 = (
    (FIXTURES / "pasted" / f"switch-trace-{name}.txt").read_text() for name in ("unknown-mac", "ttl-0")
)


@cache
def recorded() -> dict[tuple[str, str], str]:
    with lzma.open(FIXTURES / "openflow" / "ofproto-trace.jsonl.xz", "rt") as lines:
        rows = map(json.loads, lines)
        return {(row["version"][:5], row["id"].removeprefix("ofproto-trace-")): row["stdout"] for row in rows}


def explained(text: str, context: ExplainContext | None = None) -> ExplainedSwitchTrace:
    (section,) = explain_text(text, context).sections
    return section.content


def lookups(trace: ExplainedSwitchTrace) -> list[LookupRow]:
    return [lookup for switch_pass in trace.passes for lookup in switch_pass.flows]


def test_the_nested_lookups_decide_the_release() -> None:
    trace = explained(UNKNOWN_MAC)
    names = {lookup.table: lookup.stage or lookup.key for lookup in lookups(trace)}
    assert trace.releases == ["26.03"]
    assert [names[table] for table in (41, 71, 73)] == ["ls_in_l2_unknown", "get_fdb", "in_port_sec"]
    assert (trace.reason, "02:00:00:00:00:99" in trace.headline) == ("unknown_mac", True)


def test_the_default_ttl_is_the_reason_and_has_a_fix() -> None:
    trace = explained(TTL_0)
    assert (trace.reason, trace.has_failed, "nw_ttl=64" in trace.next_step) == ("ttl", True, True)
    assert lookups(trace)[-1].stage == "lr_in_ip_input"


def test_a_result_belongs_to_the_table_that_made_the_lookup() -> None:
    registers = {lookup.table: lookup.registers for lookup in lookups(explained(UNKNOWN_MAC))}
    assert [(each.name, each.fact) for each in registers[8]] == [("reg0[15]", "port security passed")]
    assert registers[73] == []
    assert "reg0[15]=0 port security passed" in " ".join(
        map(plain, switch_trace_lines(explained(UNKNOWN_MAC), everything=False))
    )


@pytest.mark.parametrize(
    ("release", "name", "reason"),
    [
        ("25.03", "acl-sg-drop", "acl"),
        ("22.03", "acl-sg-drop", "acl"),
        ("25.03", "spoof-ip", "port_security"),
        ("22.03", "ttl-1", "ttl"),
        ("25.03", "bad-port", "unknown_port"),
    ],
)
def test_a_drop_has_its_reason(release: str, name: str, reason: str) -> None:
    assert explained(recorded()[release, name]).reason == reason


def test_every_recorded_trace_fits_its_own_release() -> None:
    for (release, name), text in recorded().items():
        assert release in fitting_releases([rule for block in parse(text).blocks for rule in block.rules]), (
            name
        )


def test_a_table_in_which_the_fitting_releases_differ_is_not_named() -> None:
    trace = explained(UNKNOWN_MAC.partition("12. metadata")[0])
    assert {"25.03", "26.03"} <= set(trace.releases)
    stages = {lookup.table: lookup.stage for lookup in lookups(trace)}
    assert [stages[table] for table in (8, 9, 10)] == ["ls_in_check_port_sec", "ls_in_apply_port_sec", ""]


def test_a_given_release_that_does_not_fit_has_a_warning() -> None:
    lines = switch_trace_lines(explained(UNKNOWN_MAC, ExplainContext("25.03")), everything=False)
    assert any("the trace fits OVN 26.03" in plain(line) for line in lines)


@pytest.mark.parametrize("name", ["unknown-mac", "ttl-0", "acl-sg-drop", "spoof-ip"])
def test_a_trace_without_its_indentation_is_explained_alike(name: str) -> None:
    text = {"unknown-mac": UNKNOWN_MAC, "ttl-0": TTL_0}.get(name) or recorded()["25.03", name]
    whole, flat = explained(text), explained(re.sub(r"(?m)^ +", "", text))
    assert (flat.headline, lookups(flat)) == (whole.headline, lookups(whole))


def test_a_truncated_trace_names_its_last_table() -> None:
    trace = explained("\n".join(TTL_0.splitlines()[:60]))
    assert trace.headline == f"Incomplete trace: the text ends in table {lookups(trace)[-1].table}."
    assert trace.has_failed
    assert not any(
        "atapath actions on" in plain(line) for line in switch_trace_lines(trace, everything=False)
    )


def test_the_fields_of_a_tunnel_have_a_meaning() -> None:
    text = next(text for text in recorded().values() if "/0xffffff->tun_id" in text)
    values = [each for lookup in lookups(explained(text)) for each in lookup.registers if "tun_" in each.name]
    assert values and all(each.title.startswith("tunnel") and "/" not in each.value for each in values)
