"""Terms of OVN are looked up by their names."""

import json

import pytest

from ko_tui.backend.commands.explain.terms import is_term
from ko_tui.cli.entry import main
from ko_tui.ovn.explain.glossary import look_up, term_names
from ko_tui.ovn.explain.register_history import register_history
from ko_tui.ovn.layout.registers import all_fields
from ko_tui.ovn.versions import DEFAULT
from ko_tui.texts.catalog import read_texts
from tests.support.folders import FIXTURES


def test_every_term_has_an_answer() -> None:
    terms = [*(FIXTURES / "flows" / "terms.txt").read_text("utf-8").split(), *term_names()]
    assert [term for term in terms if not look_up(term, DEFAULT)] == []


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("reg0[2] == 1", "reg0[2]"),
        ("!ct.est", "ct.est"),
        ("ct_lb_mark;", "ct_lb_mark"),
        ("nw_dst", "ip4.dst"),
    ],
)
def test_a_term_can_be_copied_from_a_flow(text: str, name: str) -> None:
    assert {term.name for term in look_up(text, DEFAULT)} == {name}


@pytest.mark.parametrize("text", ["reg0[32]", "reg0[5..2]", "reg16", "reg0[", "ls_in_lb[1]", ""])
def test_an_invalid_term_has_no_answer(text: str) -> None:
    assert look_up(text, DEFAULT) == []


def test_the_cluster_selects_the_release(capsys: pytest.CaptureFixture[str]) -> None:
    snapshot = FIXTURES / "saved" / "model-1.12.kosnap"
    assert main(["--snapshot", str(snapshot), "explain", "ls_in_acl", "--json"]) == 0
    assert [term["version"] for term in json.loads(capsys.readouterr().out)["terms"]] == ["23.03"]


def test_a_table_that_was_replaced_names_its_successor(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["explain", "ls_in_acl"]) == 0
    assert "does not have ls_in_acl. See ls_in_acl_eval." in "".join(capsys.readouterr())


def test_a_table_of_another_release_is_marked(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["explain", "ls_in_port_sec_l2", "--json"]) == 0
    assert [finding["key"] for finding in json.loads(capsys.readouterr().out)["findings"]] == [
        "explain.other_release"
    ]


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("Port_Binding", "port binding"),
        ("ACL hints", "ls_in_acl_hint"),
        ("ACL tier", "reg8[30..31]"),
        ("NXM_NX_REG13[]", "reg13"),
    ],
)
def test_words_of_the_screens_are_terms(text: str, name: str) -> None:
    assert look_up(text, "25.03")[0].name == name


@pytest.mark.parametrize(
    ("line", "names"),
    [
        ("explain pre_hairpin", ["ls_in_pre_hairpin"]),
        ("explain pre_lb", ["ls_in_pre_lb", "ls_out_pre_lb"]),
        ("explain port_sec_nd", ["ls_in_port_sec_nd"]),
        ("explain egress", ["egress"]),
        ("explain switch", ["logical switch"]),
        ("explain $svc_monitor_mac", ["$svc_monitor_mac"]),
        (
            "explain 0",
            [
                "ls_in_check_port_sec",
                "ls_out_lookup_fdb",
                "lr_in_admission",
                "lr_out_chk_dnat_local",
                "phy_to_log",
            ],
        ),
        ("--demo explain table 13", ["ls_in_lb", "lr_in_nd_ra_response", "table=13"]),
    ],
)
def test_short_names_and_numbers(line: str, names: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*line.split(), "--json"]) == 0
    assert [term["name"] for term in json.loads(capsys.readouterr().out)["terms"]] == names


@pytest.mark.parametrize(
    ("words", "status", "text"),
    [
        ("where is a hairpin detected?", 2, "Try: explain hairpin"),
        ("what is a port group", 2, "Try: explain port group"),
        ("how does it work", 2, "Specify a term such as reg0[2]"),
        ("table 250", 2, "does not have table 250"),
        ("ct_lb_mark(backends=1.1.1.1:53)", 0, "the only endpoint 1.1.1.1:53"),
        ("ct_snat(1.1.1.1)", 0, "Rewrite the source to 1.1.1.1"),
        ("hairpin", 0, "ls_in_pre_hairpin: "),
        ("hairpin", 0, "reg0[6]: the sender is its own endpoint"),
        ("reg1", 0, "reg1 (router, OVN 22.03-24.03): router's own address. Since OVN 25.03 it is in reg5."),
    ],
)
def test_what_a_learner_types(words: str, status: int, text: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["explain", *words.split()]) == status
    assert text in " ".join("".join(capsys.readouterr()).split())


def test_every_concept_leads_to_other_terms() -> None:
    for name in read_texts("ovn/concepts").keys() - {"metadata"}:  # that is a register
        facts = look_up(name, DEFAULT)[0].facts
        assert facts, name
        assert all(is_term(line.removeprefix("explain ")) for line in facts.get("see", "").splitlines()), name


def test_both_registers_of_a_moved_value_name_the_move() -> None:
    locations = {field.key: field.location for field in all_fields()}
    moves = [(field.location, locations[field.becomes or field.key]) for field in all_fields()]
    moves = [(old, new) for old, new in moves if old != new]
    assert len(moves) == 7
    for old, new in moves:
        for name in (old, new):
            lines = register_history(name, DEFAULT)
            assert any(line.startswith(f"{old} (") and line.endswith(f" in {new}.") for line in lines), name
