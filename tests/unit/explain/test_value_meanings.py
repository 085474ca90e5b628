"""A value is explained as that value, and not by the name of its register or table."""

import pytest

from ko_tui.cli.entry import main
from ko_tui.ovn.explain.dataflow import registers_set
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.explain.trace.stage import register_value
from ko_tui.ovn.layout.registers import all_fields
from ko_tui.ovn.output.ovn_trace import parse
from tests.unit.explain_fixtures import traces


def test_the_zero_of_every_register_has_its_own_words() -> None:
    for register in all_fields():
        version = register.releases.partition("-")[0] or "22.03"
        stage = (*register.stages, "lr_" if register.scope == "router" else "ls_")[0]
        value = register_value(register.location, "0", MatchContext(version, stage))
        assert value.fact not in ("", value.title), register.key


def test_every_zero_in_a_routed_trace_has_its_own_words() -> None:
    stages = explain_trace(parse(traces("25.03.3")["trace-pod-external-snat"])).stages
    zeroes = {each.name: each.fact for stage in stages for each in registers_set(stage) if each.value == "0"}
    assert all(zeroes.values())
    assert [zeroes[name] for name in ("reg8[0..15]", "reg8[16]", "reg9[4]")] == [
        "no ECMP",
        "clears the verdict",
        "no DNAT follows on this router",
    ]


def test_a_verdict_that_is_read_is_not_cleared() -> None:
    context = MatchContext("25.03", "ls_in_acl_action").for_reads()
    assert register_value("reg8[16]", "0", context).fact == "no allow verdict is pending"


def test_the_reply_of_a_service_has_its_load_balancing_undone(capsys: pytest.CaptureFixture[str]) -> None:
    main(["--demo", "trace", "server", "svc/kube-system/kube-dns", "udp", "53", "--reply", "-v"])
    assert "conntrack undoes the load balancing: from 10.96.0.10" in capsys.readouterr().out
