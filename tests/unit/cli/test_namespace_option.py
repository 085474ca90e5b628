"""``-n`` is the namespace of pods and Services, as in kubectl; what could not be read is never a verdict."""

import json
from typing import Any, NoReturn

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.pods import ComponentNotFoundError, OvsNotReadyError
from ko_tui.backend.commands.pod_states.pod_network import pod_network
from ko_tui.backend.commands.pod_states.row_state import RowState
from ko_tui.backend.model.flows.owners import flow_objects
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.severity import Severity
from ko_tui.cli.entry import main
from ko_tui.errors import ClusterError
from ko_tui.render.endpoint import state_piece, state_rank
from tests.support.changed_model import changed_model
from tests.support.pod_states import read_states
from tests.support.saved import ON_MODEL


def answer(capsys: pytest.CaptureFixture[str], line: str) -> tuple[int, Any]:
    status = main([ON_MODEL, *line.split(), "--json"])
    return status, json.loads(capsys.readouterr().out)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("short", "qualified"),
    [
        ("why tenant-b -n vpc2", "why vpc2/tenant-b"),
        ("-n prod why api-6b9f7 tcp 80", "why prod/api-6b9f7 tcp 80"),
    ],
)
def test_n_qualifies_names(capsys: pytest.CaptureFixture[str], short: str, qualified: str) -> None:
    assert answer(capsys, short) == answer(capsys, qualified)


def test_n_qualifies_both_ends_of_a_trace(capsys: pytest.CaptureFixture[str]) -> None:
    status = main([ON_MODEL, "trace", "db-0", "api-6b9f7", "tcp", "80", "-n", "prod", "--plan"])
    assert status == 0
    assert "db-0.prod" in capsys.readouterr().out


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("word", ["rbac", "drops"])
def test_n_is_not_ignored_silently(capsys: pytest.CaptureFixture[str], word: str) -> None:
    main([ON_MODEL, word, "-n", "prod"])
    assert "--kube-ovn-namespace" in capsys.readouterr().err


def test_changes_keeps_objects_without_a_namespace(capsys: pytest.CaptureFixture[str]) -> None:
    main([ON_MODEL, "changes", "-n", "prod"])
    printed = capsys.readouterr().out
    assert "Vpc ovn-cluster" in printed
    assert "default/empty" not in printed


def test_rbac_reads_the_variable(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBE_OVN_NS", "net-system")
    main(["rbac"])
    assert "namespace: net-system" in capsys.readouterr().out


def test_offered_commands_keep_both_namespaces() -> None:
    options = SessionOptions(namespace="prod", kube_ovn_namespace="net-system")
    assert (
        options.add_cluster_flags("ko-tui why api")
        == "ko-tui --kube-ovn-namespace net-system --namespace prod why api"
    )
    assert options.add_cluster_flags("kubectl get nodes") == "kubectl get nodes"


@pytest.mark.parametrize("error", [ComponentNotFoundError, OvsNotReadyError, ClusterError])
def test_a_running_pod_whose_steps_cannot_be_read_is_unknown(
    monkeypatch: pytest.MonkeyPatch, error: type[ClusterError]
) -> None:
    def fail(*_: object, **__: object) -> NoReturn:
        raise error("No answer.")

    session = changed_model()
    pod = find_endpoint(session, "default/client", "default")
    monkeypatch.setattr(session, "rows", fail)
    assert pod_network(session, pod).worst is Severity.UNKNOWN


def test_pods_whose_connections_cannot_be_traced_are_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object, **__: object) -> NoReturn:
        raise ClusterError("No answer.")

    monkeypatch.setattr("ko_tui.backend.commands.status.connection_cache.load_for_trace", fail)
    states = read_states(changed_model())
    assert states["prod/api-6b9f7"].key == "network.unread"


def test_an_acl_that_cannot_be_read_is_not_called_removed(monkeypatch: pytest.MonkeyPatch) -> None:
    session = changed_model()
    read_rows = session.rows

    def without_northbound(database: Any, *arguments: Any, **options: Any) -> Any:
        if database == "nb":
            raise ClusterError("No answer.")
        return read_rows(database, *arguments, **options)

    flows = read_rows("sb", "Logical_Flow", ("_uuid", "external_ids")).value
    of_acls = (flow for flow in flows if flow["external_ids"]["stage-name"] == "ls_out_acl")
    uuid = next(str(flow["_uuid"])[:8] for flow in of_acls if "stage-hint" in flow["external_ids"])
    monkeypatch.setattr(session, "rows", without_northbound)
    with pytest.raises(ClusterError):
        flow_objects(session, [uuid], required="ACL")


@pytest.mark.parametrize(
    "row", [RowState.CHECKING, RowState.UNTRACED, RowState.UNRECORDED, RowState.NODE_UNQUERIED]
)
def test_a_state_that_left_something_out_has_no_tick(row: RowState) -> None:
    state = row.finding()
    assert state_piece(state)[1] != "good"
    assert state_rank(state) < state_rank(None)
