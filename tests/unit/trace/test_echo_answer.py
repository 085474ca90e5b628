"""OVN's own reply to a ping comes through rules that let no new connection in."""

import pytest

from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.effects import STOPPING
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.output.trace_model import states_for_answer
from tests.support.saved import open_model


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("router", ["10.17.0.1", "100.64.0.1", "fd00:100:64::1"])
def test_a_pod_that_a_policy_guards_may_ping_a_router(router: str) -> None:
    session = open_model()
    try:
        result = trace_request(session, parse_line(f"prod/api-6b9f7 {router} icmp"))
        assert result.explained.is_answered
        assert result.plan.packet.ct[:2] == ("est", "est,rpl")
        assert "a later request of the same ping" in result.explained.notes[0]
        # As it is pasted from kubectl ko, which takes every pass for a new connection:
        pasted = trace_request(session, parse_line(f"prod/api-6b9f7 {router} icmp ct=new;new;new;new"))
        text = pasted.explained.trace.text
        assert pasted.explained.effect in STOPPING
        assert any("OVN's own reply" in note for note in explain_trace(parse(text)).notes)
    finally:
        session.close()


def test_a_drop_before_the_answer_stays_one() -> None:
    text = (
        'ingress(dp="s", inport="p")\n---\n'
        " 1. ls_in_pre_stateful (x): ip, priority 1, uuid 0a1b2c3d\n    ct_next;\n\n"
        "ct_next(ct_state=new|trk)\n---\n"
        " 2. ls_in_acl (x): ip, priority 1, uuid 0a1b2c3d\n    drop;\n"
    )
    assert states_for_answer(parse(text)) == ()
