"""The state of each endpoint's network: what decides it, and in which words."""

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.pod_states.cells import with_age
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.pod_states.port_states import (
    EndpointChecks,
    EndpointTraces,
    endpoint_state,
)
from ko_tui.backend.commands.status.overview import read_overview, trace_overview, with_last_connections
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.facts.nodes import OPEN_VSWITCH
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.row_subjects import row_subject
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.ports.subject import Port
from ko_tui.render.endpoint import state_piece
from ko_tui.render.status.observations import StatusObservations
from ko_tui.render.status.problems import assess
from tests.support.saved import open_model


def state_of_client(model: Cluster, checks: EndpointChecks) -> Finding | None:
    pod = next(end for end in model.inventory().endpoints if end.key == "default/client")
    return endpoint_state(pod, checks, EndpointTraces(), checks.problems.names)


@pytest.mark.parametrize(
    ("subject", "is_error", "key"),
    [
        (None, True, "network.unread"),
        (Port.named("a"), False, "network.unread"),
        (row_subject("NetworkPolicy", "a/b"), True, "network.unread"),
        (row_subject("NetworkPolicy", "a/b"), False, "network.checking"),
    ],
)
def test_what_cannot_be_read_is_unknown(
    model: Cluster, subject: Subject | None, is_error: bool, key: str
) -> None:
    result = CheckResult(unread={subject: [UnreadError("timed out", is_error=is_error)]})
    state = state_of_client(model, EndpointChecks(result))
    assert state and state.key == key


def test_an_unread_state_names_its_source_and_reason(model: Cluster) -> None:
    result = CheckResult(unread={None: [UnreadError("timed out", is_error=True, source="Subnet")]})
    state = state_of_client(model, EndpointChecks(result))
    assert state and (state.facts, state.evidence) == ({"name": "Subnet"}, "timed out")


def test_no_tick_until_the_connections_are_judged(model: Cluster) -> None:
    assert state_of_client(model, EndpointChecks(CheckResult(), is_preliminary=True)) is None
    state = state_of_client(model, EndpointChecks(CheckResult()))
    assert state_piece(state) == ("… checking connections", "dim")


def test_status_and_pods_share_their_results_and_their_count() -> None:
    session = open_model()
    overview = read_overview(session)
    trace_overview(session, overview)
    survey = PodSurvey()
    survey.read_ports(session)
    serious = [state for state in survey.states().values() if state.severity in ("critical", "warning")]
    assert (
        len(serious) == assess(with_last_connections(session, overview), StatusObservations()).problems == 3
    )
    shared = survey.traces.connections
    survey.read_all(session)
    assert survey.traces.connections.check("dns") is shared.check("dns")


def test_an_old_state_has_its_age_in_place_of_the_tick(model: Cluster) -> None:
    survey = PodSurvey({"default/client", "vpc2/tenant-b"})
    survey.read_all(model)
    rows = with_age(survey.cells(), "3 min ago")
    assert state_piece(rows["default/client"].state) == ("· checked 3 min ago", "dim")
    assert {cell.outcome for cell in rows["default/client"].cells.values()} == {"not_checked", None}
    assert rows["vpc2/tenant-b"].state.key == "port.unbound"
    assert rows["vpc2/tenant-b"].cells["port"].outcome == "fails"


def test_a_node_that_a_snapshot_lacks_is_not_recorded(model: Cluster) -> None:
    lacking = UnreadError("not in the file", source=OPEN_VSWITCH, node="kube-ovn-worker")
    state = state_of_client(model, EndpointChecks(CheckResult(unread={None: [lacking]}), is_saved=True))
    assert state and state.key == "network.unrecorded"
