"""Why not, on a live cluster: the object behind each flow is named from the northbound leader's rows."""

import pytest

from ko_tui.backend.access.guard.modes import READ_ONLY, STRICT, Mode
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.debugger.fork import compare_connections
from ko_tui.backend.paths.debugger.nearest_packet import nearest_request
from ko_tui.backend.paths.debugger.rivals import find_visit, list_rivals
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.explain.objects import ObjectNames
from tests.lab.command_line import CommandLine
from tests.lab.sessions import opened_session
from tests.support.generated_faults.states import run_json
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import pod

pytestmark = [pytest.mark.lab, pytest.mark.taped]


def test_the_policy_is_named(running_lab: RunningLab) -> None:
    answer = run_json(running_lab, "trace", "default/client", "prod/api-6b9f7", "tcp", "8080", "--why-not")
    nearest = answer.document["why_not"]["drops"][0]["nearest"]
    assert answer.status == 1 and "NetworkPolicy prod/np1" in {near["object"] for near in nearest}


def test_a_drop_at_one_endpoint_of_a_service_is_explained(running_lab: RunningLab, line: CommandLine) -> None:
    """``ovn-trace`` chooses an endpoint at random; the explanation is of the one that refuses."""
    cluster, service = running_lab.cluster, "one-endpoint-refuses"
    endpoints = f"{pod('default/web-0').ips[0]}:8080,{pod('prod/api-6b9f7').ips[0]}:8080"
    cluster.nbctl("lb-add", service, "10.96.0.150:80", endpoints, "tcp")
    cluster.nbctl("--wait=hv", "ls-lb-add", "ovn-default", service)
    try:
        done = line(running_lab, "trace", "default/client", "10.96.0.150", "tcp", "80", "--why-not")
    finally:
        cluster.nbctl("--wait=hv", "lb-del", service)
    assert done.status == 1 and done.out.startswith(
        "⊘ Blocked: 1 of 2 endpoints of 10.96.0.150 are reachable."
    )
    assert "NetworkPolicy prod/np1" in done.out and "No flow drops this packet." not in done.out


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("mode", [READ_ONLY, STRICT])
def test_the_search_for_a_rival_packet_runs_no_exec(
    running_lab: RunningLab, mode: Mode, monkeypatch: pytest.MonkeyPatch
) -> None:
    with opened_session(running_lab, mode=mode) as cluster:
        trace = trace_request(cluster, parse_line("default/server prod/api-6b9f7 tcp 80"))
        cluster.cache.renew()  # as if the user had studied the trace for a while
        monkeypatch.setattr(cluster.source, "exec", lambda *args, **_: pytest.fail(f"exec: {args}"))
        stages = trace.explained.stages
        visit = find_visit(trace, next(each for each in stages if each.stage.priority == 3000))
        assert visit is not None
        request = nearest_request(cluster, trace.leg, list_rivals(visit, ObjectNames())[0].flows[1].rival)
        monkeypatch.undo()
        other = trace_request(cluster, request)
        assert other.works
        assert compare_connections(trace, other).fields == ["ip4.src"]
