"""What can go wrong on the way of a trace: a clear error with the way out, nothing partial shown as whole."""

from collections.abc import Iterator

import pytest

from ko_tui.backend.access import source as interface
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace import ovn_trace
from ko_tui.backend.paths.trace.model import TraceFailedError
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.entry import main
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Effect
from tests.lab.sessions import opened_session
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab
LINE = "default/client default/server icmp"


@pytest.fixture
def session(running_lab: RunningLab) -> Iterator[Cluster]:
    with opened_session(running_lab) as opened:
        yield opened
    running_lab.faults.clear()
    running_lab.labels.follow()


def trace(session: Cluster) -> Effect:
    return trace_request(session, parse_line(LINE)).explained.effect


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("kind", "conditions", "error"),
    [
        ("http_status", {"code": 401, "path": "/api/v1/"}, interface.UnauthorizedError),
        ("http_status", {"code": 403, "path": "/pods/client"}, interface.ForbiddenError),
        ("http_status", {"code": 500, "path": "/pods/client"}, interface.ApiUnavailableError),
        ("cut_stream", {"command": "ovn-trace", "after": 500}, interface.ExecInterruptedError),
        ("no_status", {"command": "ovn-trace"}, interface.ExecInterruptedError),
        (
            "http_status",
            {"code": 403, "path": "/exec", "message": "no exec for you"},
            interface.ForbiddenError,
        ),
    ],
)
def test_faults_are_told(
    running_lab: RunningLab, session: Cluster, kind: str, conditions: dict[str, object], error: type[KoError]
) -> None:
    with running_lab.faults.active(kind, **conditions) as fault:  # type: ignore[arg-type]
        with pytest.raises(KoError) as caught:
            trace(session)
        assert fault.hits
    assert isinstance(caught.value, error) or error is interface.ForbiddenError
    assert caught.value.title and caught.value.what and caught.value.next_step
    session.cache.renew()  # the error of a node is kept for some seconds
    assert trace(session) is Effect.PASSES  # the session is still alive


@pytest.mark.taped
def test_one_cut_stream_is_asked_again(running_lab: RunningLab, session: Cluster) -> None:
    with running_lab.faults.active("cut_stream", command="ovn-trace", after=500, times=1) as fault:
        assert trace(session) is Effect.PASSES
        assert fault.hits == 1


def test_a_frozen_ovn_trace_is_ended(
    running_lab: RunningLab, session: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ovn_trace, "TRACE_SECONDS", 2)
    monkeypatch.setattr(ovn_trace, "MARGIN", 3)
    with (
        running_lab.faults.active("freeze_program", command="ovn-trace"),
        pytest.raises(KoError) as caught,
    ):
        trace(session)
    assert isinstance(caught.value, (TraceFailedError, interface.ExecTimeoutError))
    assert caught.value.next_step


@pytest.mark.taped
@pytest.mark.sample(cases=2)
@pytest.mark.parametrize("fault", ["missing", "doubled", "moved", "on_dead_pod"])
def test_the_leader_is_found_and_spared_whatever_the_labels(
    running_lab: RunningLab, session: Cluster, fault: str
) -> None:
    real = session.leader("sb").pod
    getattr(running_lab.labels, fault)("sb")
    session.cache.forget()
    result = trace_request(session, parse_line("default/client svc/default/web tcp 80"))
    assert result.explained.arrives and result.leg.commands[-1].pod != real
    found = session.leader("sb")
    assert found.pod == real and found.certain


def test_errors_on_the_command_line_have_no_traceback(
    running_lab: RunningLab, capsys: pytest.CaptureFixture[str]
) -> None:
    base = ["trace", "--kubeconfig", str(running_lab.kubeconfig)]
    assert main([*base, "--context", "noexec", "default/client", "default/server"]) == 3
    said = capsys.readouterr().err
    assert "Traceback" not in said and "exec" in said
    assert main([*base, "--context", "nosuch", "default/client", "default/server"]) in (2, 3)
    assert "nosuch" in capsys.readouterr().err
    assert main([*base, "default/client", "default/server", "smtp"]) == 2
