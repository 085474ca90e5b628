"""The kernel's counters in ``drops``, from outputs that were recorded under Linux 6.1."""

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.guard.tables import ALL_FLOWS, COMPLETE
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.commands.drops import counters
from ko_tui.backend.commands.drops.counters import DropReport, read_drop_counters
from ko_tui.backend.commands.drops.query import DropsResult
from ko_tui.backend.model.facts import drop_counters
from ko_tui.backend.model.facts.kernel_counters import REASONS, parse_kernel_counters
from ko_tui.ovn.explain.catalogue import section_text
from ko_tui.render.drops import drops_lines, summary_line
from ko_tui.render.lines import plain
from tests.support.folders import FIXTURES

RECORDED = FIXTURES / "kernel_state"
NODE = "kube-ovn-worker"


def recorded(name: str) -> str:
    return (RECORDED / f"{name}.txt").read_text()


def read(model: Cluster, *outputs: str) -> DropReport:
    """Return the last report of a node on which the script prints these outputs in turn."""
    report = None
    for output in outputs:
        run = CommandRun(("sh",), PodRef("kube-system", "ovs-ovn"), "\n".join((*COMPLETE, output)), "", 0)
        reading = drop_counters.with_kernel_state(
            model, NODE, run, drop_counters.parse_filtered(run, ALL_FLOWS, None)
        )
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(counters, "read_node", lambda *_, reading=reading: reading)
            report = read_drop_counters(model, report, only=[NODE])
    assert report is not None
    return report


def faults(report: DropReport) -> dict[str, int | None]:
    return {row.reason: row.new for row in report.rows if not row.routine}


def test_a_healthy_node_has_only_routine_counters(model: Cluster) -> None:
    report = read(model, recorded("drops-healthy"))
    assert {row.reason for row in report.rows} == {"device_tx_unwanted", "udp_no_port"}
    assert DropsResult.of(report).ok is True
    assert "firewalls" in plain(drops_lines(report)[-1])


def test_a_tunnel_device_that_is_down(model: Cluster) -> None:
    report = read(model, recorded("drops-healthy"), recorded("drops-down"))
    assert faults(report) == {"tunnel_closed": 294}
    assert "294" in summary_line(report)[0][0]
    silent = read(model, recorded("drops-down"), recorded("drops-down"))  # as on the sender
    assert not silent.dropped and DropsResult.of(silent).ok is False
    assert summary_line(silent)[0][1] != "good"


def test_conntrack_and_qdiscs() -> None:
    for source in ("conntrack-statistics", "proc-conntrack"):
        assert parse_kernel_counters(recorded(source)) == {"conntrack_refused": 3}
    assert parse_kernel_counters(recorded("qdiscs")) == {"qdisc_limit abc_h": 5, "qdisc_ingress abc_h": 28}


def test_clashes_are_routine_until_they_grow(model: Cluster) -> None:
    old, new = (
        recorded("conntrack-statistics").replace(
            "insert_failed=0 drop=3", f"insert_failed={count} drop={count}"
        )
        for count in (3, 5)
    )
    assert faults(read(model, old, old)) == {}
    assert faults(read(model, old, new)) == {"conntrack_clash": 2}
    assert faults(read(model, old, new, new)) == {"conntrack_clash": 0}


@pytest.mark.parametrize(("per_second", "routine"), [(None, True), (2.0, True), (5000.0, False)])
def test_a_nic_that_drops_quickly_is_a_fault(model: Cluster, per_second: float | None, routine: bool) -> None:
    row = replace(read(model, recorded("drops-healthy")).rows[0], reason="device_rx_unwanted")
    row = replace(row, new=per_second and int(per_second), per_second=per_second)
    assert replace(row, has_grown=row.growing).routine is routine


def test_a_tool_that_fails_is_not_checked(model: Cluster) -> None:
    result = DropsResult.of(read(model, recorded("drops-healthy") + "unread tc\n"))
    assert result.ok is None and [finding.facts["tools"] for finding in result.findings] == [["tc"]]


def test_every_reason_has_a_text() -> None:
    assert all(section_text("outcomes", reason) for reason in REASONS)
