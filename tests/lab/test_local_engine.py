"""Traces on southbound contents that were fetched once: kept while nothing is written, fetched anew after that."""

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.simulator import load_simulator
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.effects import Effect
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab


def test_a_session_that_stays_gets_what_is_written_and_nothing_else(running_lab: RunningLab) -> None:
    """A trace sees each change, and the contents are fetched once."""
    options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin", is_long_lived=True)
    session = open_session(options)
    nbctl = running_lab.cluster.nbctl
    request = replace(parse_line("default/client default/server tcp 8080"), engine="local")

    def verdict() -> Effect:
        session.cache.renew()
        return trace_request(session, request).explained.effect

    acl = ("ovn-default", "to-lport", "3999", "tcp.dst == 8080")
    vlan = "other_config:vlan-passthru=true"
    try:
        assert verdict() is Effect.PASSES
        first, asked = load_simulator(session).value, len(running_lab.audit)
        nbctl("--wait=sb", "acl-add", *acl, "drop")
        until(lambda: verdict() is Effect.STOPS, "the new ACL to be seen")
        assert load_simulator(session).value is not first
        nbctl("--wait=sb", "acl-del", *acl, "--", "set", "Logical_Switch", "ovn-default", vlan)
        until(lambda: verdict() is Effect.PASSES, "the ACL to be gone")
        fetched = [r.query for r in running_lab.audit[asked:] if "command=gzip" in r.query]
        # No object explains the ACL, so the northbound database is fetched to compare it.
        assert ["ovnnb_db" in query for query in fetched] == [True], "what is followed is not fetched again"
    finally:
        nbctl("acl-del", *acl)
        nbctl("--wait=sb", "remove", "Logical_Switch", "ovn-default", "other_config", "vlan-passthru")
        session.close()
