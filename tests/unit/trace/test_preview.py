"""The preview of the trace form on a live cluster: the verdict of the flows, without a request."""

from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.connection.preview import adapt_plan, can_adapt, trace_by_flows
from ko_tui.backend.paths.connection.tracing import trace_whole_path
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from tests.support.saved import open_model, uncached


@pytest.fixture
def model() -> Cluster:
    return open_model()


def go_live(session: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """Make a saved cluster look live, and fail at any request to it."""

    def refuse(*arguments: Any, **_options: Any) -> None:
        pytest.fail(f"a request: {arguments}")

    monkeypatch.setattr(Cluster, "live", True)
    for name in ("get", "list", "exec"):
        monkeypatch.setattr(type(uncached(session)), name, refuse)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("ends", "packet"),
    [
        ("default/client prod/api", "tcp 80"),
        ("default/client prod/api", "udp 80"),
        ("default/client prod/api", "tcp 81 ct=est,rpl"),
        ("default/client svc/kube-system/kube-dns", "udp 53"),
        ("default/client svc/default/empty", "tcp 80"),
        ("default/client 10.16.0.1", "icmp"),
        ("default/client default/completed", "tcp 80"),
    ],
)
def test_a_changed_field_needs_no_request(
    model: Cluster, monkeypatch: pytest.MonkeyPatch, ends: str, packet: str
) -> None:
    first = prepare_trace(model, parse_line(f"{ends} tcp 1"))
    request = parse_line(f"{ends} {packet}")
    planned = prepare_trace(model, request)
    traced = trace_whole_path(model, planned)
    go_live(model, monkeypatch)
    assert can_adapt(first, request)
    plan = adapt_plan(model, first, request)
    assert plan.packet == planned.packet
    preview = trace_by_flows(model, plan)
    assert preview is not None
    assert (preview.works, preview.diagnosis.reason_key) == (traced.works, traced.diagnosis.reason_key)


@pytest.mark.parametrize("other", ["default/server prod/api tcp 80", "default/client prod/api arp request"])
def test_other_ends_or_another_next_hop_are_looked_up(model: Cluster, other: str) -> None:
    assert not can_adapt(
        prepare_trace(model, parse_line("default/client prod/api tcp 80")), parse_line(other)
    )


def test_flows_are_not_read_for_a_preview(model: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    plan = prepare_trace(model, parse_line("default/client prod/api tcp 80"))
    go_live(model, monkeypatch)
    assert trace_by_flows(model, plan) is None
