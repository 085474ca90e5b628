"""Terms of OVN are looked up by their names."""

from __future__ import annotations

import json

import pytest

from ko_tui.cli.entry import main
from ko_tui.ovn.explain.glossary import look_up, term_names
from ko_tui.ovn.versions import DEFAULT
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
