"""Which tables set and read a register comes from the flows."""

import json
from collections.abc import Iterator
from functools import cache

import pytest
from rich.cells import cell_len

from ko_tui.cli.entry import main
from ko_tui.ovn import DEMO, load_database
from ko_tui.ovn.explain.demo_flows import demo_survey
from ko_tui.ovn.explain.derived_terms import register_users
from ko_tui.ovn.explain.register_map import RegisterUse, datapath_registers, register_map
from ko_tui.ovn.explain.stored_flows import stored_flows
from ko_tui.ovn.explain.table_use import TableRef, scan_table
from ko_tui.ovn.language.action_parser import parse as parse_actions
from ko_tui.ovn.language.actions import Assign, ResultCall, walk
from ko_tui.ovn.language.match import FieldRef, fields
from ko_tui.ovn.language.match_parser import parse as parse_match
from ko_tui.ovn.layout.registers import all_fields, find_register
from ko_tui.ovn.output.lflow_list import Flow, StageFlows
from ko_tui.render.explain.registers import register_map_lines
from ko_tui.render.lines import plain

VERSION = "25.03"


def mapped(*flows: tuple[str, str, str]) -> dict[str, RegisterUse]:
    """Return the map of tables that have one stage, match and action list each."""
    stages = [
        StageFlows(
            "ingress",
            number,
            stage,
            [f"  table={number} ({stage}), priority=1, match=({match}), action=({actions})".encode()],
        )
        for number, (stage, match, actions) in enumerate(flows)
    ]
    return {use.name: use for use in datapath_registers(stages, VERSION)}


def parsed_uses(flow: Flow) -> Iterator[tuple[str, str]]:
    """Yield each name that the parsers find in a flow, with ``read``, ``set`` or ``zero``."""
    yield from ((str(field), "read") for field in fields(parse_match(flow.match, version=VERSION)))
    for action in walk(
        parse_actions(flow.actions, version=VERSION, pipeline=flow.pipeline, table=flow.table)
    ):
        operands = [action.value] if isinstance(action, Assign) else getattr(action, "arguments", {}).values()
        yield from ((str(operand), "read") for operand in operands if isinstance(operand, FieldRef))
        if isinstance(action, Assign | ResultCall):
            yield str(action.field), "zero" if str(action).endswith(" = 0;") else "set"


@cache
def parsed_demo() -> set[tuple[str, str, str]]:
    """Return the key of a register, its use and the stage, for each use in the demo."""
    return {
        (register.key, use, flow.stage)
        for flow in stored_flows(load_database(DEMO), "reg", "flags[")
        for name, use in parsed_uses(flow)
        if (register := find_register(name, version=VERSION, stage=flow.stage))
    }


def test_every_register_has_the_tables_that_the_parsers_find() -> None:
    assert len({key for key, _, _ in parsed_demo()}) > 38
    for register in all_fields():
        if not register.holds_in(VERSION) or register.kind == "hints":
            continue
        users = register_users(register, demo_survey().registers)
        read, written, zeroed = (
            {stage for key, use, stage in parsed_demo() if (key, use) == (register.key, wanted)}
            for wanted in ("read", "set", "zero")
        )
        set_by, read_by = ({name for name in names if "_" in name} for names in (users.set_by, users.read_by))
        assert read <= read_by and (register.read_in or read == read_by), register.key
        assert written <= set_by and (register.set_in or set_by <= written | zeroed), register.key


@pytest.mark.parametrize(
    ("name", "set_by", "read_by"),
    [
        ("reg0[17]", "ls_in_acl_eval", "ls_in_acl_after_lb_eval"),
        ("reg0[19]", "ls_in_pre_stateful", "ls_in_lb"),
        (
            "reg0[7]",
            "ls_in_acl_hint, ls_out_acl_hint",
            "ls_in_acl_eval, ls_in_acl_after_lb_eval, ls_out_acl_eval",
        ),
        ("reg9[4]", "lr_out_chk_dnat_local", "no table"),
        ("reg9[0]", "lr_out_egr_loop", "lr_in_ip_input"),
        ("flags[1]", "ovn-controller", "ls_in_l2_lkup"),
    ],
)
def test_without_a_cluster_the_demo_is_the_source(
    name: str, set_by: str, read_by: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["explain", name, "--json"]) == 0
    result = json.loads(capsys.readouterr().out)
    facts = result["terms"][0]["facts"]
    assert (facts["set_by"], facts["read_by"], result["flows"]["source"]) == (set_by, read_by, "demo")


def test_a_verdict_is_set_by_one_table_and_cleared_by_the_next() -> None:
    use = mapped(
        ("ls_in_acl_eval", "ip", "reg8[16] = 1; next;"),
        ("ls_in_acl_action", "reg8[16] == 1", "reg8[16] = 0; next;"),
    )["reg8[16]"]
    tables = [[table.number for table in tables] for tables in (use.set_by, use.read_by, use.cleared_by)]
    assert tables == [[0], [1], [1]]


def test_actions_use_registers_without_naming_them() -> None:
    use = mapped(
        ("ls_in_pre_stateful", "ip", "reg4 = 10.96.0.1; ct_lb_mark;"),
        ("ls_in_lb_aff_check", "ip", "reg9[6] = chk_lb_aff(); next;"),
        ("ls_in_pre_hairpin", "ip", "reg0[6] = chk_lb_hairpin(); next;"),
    )["reg4"]
    assert ([table.number for table in use.set_by], [table.number for table in use.read_by]) == ([0, 1], [2])


def test_registers_that_share_bits_keep_their_own_tables() -> None:
    uses = mapped(
        ("lr_in_ip_routing", "ip4", "reg0 = ip4.dst; next;"),
        ("lr_in_policy", "ip6", "xxreg0 = ip6.dst; next;"),
        ("lr_in_arp_resolve", "reg0[0..7] == 1", "next;"),
    )
    assert {name: [table.number for table in use.set_by] for name, use in uses.items()} == {
        "reg0": [0],
        "xxreg0": [1],
    }
    assert (uses["reg0"].overlaps, [table.number for table in uses["reg0"].read_by]) == (["xxreg0"], [2])


def test_names_of_ports_and_sets_are_not_registers() -> None:
    match = 'inport == "reg1" && ip4.src == $reg2.prod && outport == @reg3 && reg6 == 1'
    uses = mapped(("ls_in_acl_eval", match, "/* reg4 = 1; */ next;"))
    assert {name: use.key for name, use in uses.items()} == {"reg6": ""}


@pytest.mark.parametrize("width", [76, 156])
def test_the_map_fits_and_has_every_table(width: int) -> None:
    registers = demo_survey().registers
    lines = [plain(line) for line in register_map_lines(registers, width)]
    assert max(map(cell_len, lines)) <= width
    assert " ".join(lines).count("acl_after_lb_eval") == sum(
        table.stage == "ls_in_acl_after_lb_eval" for use in registers for table in (*use.set_by, *use.read_by)
    )


@pytest.mark.parametrize(
    ("acl", "selection", "rows"),
    [
        ("next;", "ip", [("REG_NF_ID", [1], [2])]),
        (
            "reg0[22..29] = 1; next;",
            "reg0[22..29] == 1",
            [("REG_NF_GROUP_ID", [0], [1]), ("REG_NF_ID", [1], [2])],
        ),
    ],
)
def test_a_table_sets_the_value_that_the_next_one_reads(
    acl: str, selection: str, rows: list[tuple[str, list[int], list[int]]]
) -> None:
    flows = {
        "ls_in_acl_eval": acl,
        "ls_in_pre_network_function": f"{selection} ; reg0[22..29] = 0; next;",
        "ls_in_stateful": "ct_commit { ct_label.nf_id = reg0[22..29]; };",
    }
    uses = [
        scan_table(TableRef("ingress", number, stage), [flows[stage]]) for number, stage in enumerate(flows)
    ]
    assert [
        (use.key, [table.number for table in use.set_by], [table.number for table in use.read_by])
        for use in register_map(uses, "26.03")
    ] == rows


def test_the_hairpin_check_reads_the_service_ip_of_its_release() -> None:
    uses = {use.name: use for use in demo_survey().registers if use.pipeline == "switch_ingress"}
    assert ([table.stage for table in uses["reg1"].set_by], uses["reg1"].read_by) == (["ls_in_lb"], [])
    assert "ls_in_pre_hairpin" in [table.stage for table in uses["reg4"].read_by]
