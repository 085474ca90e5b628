"""Two traces held against each other: whose packet they are makes no difference, another flow does."""

import json
import re
from math import inf
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.debugger.fork import compare_connections
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.entry import main
from ko_tui.ovn.explain.trace.comparison import TraceComparison, compare
from ko_tui.render.lines import plain
from ko_tui.render.trace.fork import fitting_fork_rows
from tests.support.saved import ON_MODEL


def compared(model: Cluster, *lines: str) -> TraceComparison:
    a, b = (trace_request(model, parse_line(line)).explained for line in lines)
    return compare(a, b)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("a", "b", "stage"),
    [
        ("default/client prod/api-6b9f7 tcp 80", "default/web-1 prod/api-6b9f7 tcp 80", "ls_out_acl"),
        ("default/web-1 prod/api-6b9f7 tcp 80", "default/client prod/api-6b9f7 tcp 80", "ls_out_acl"),
        ("default/client default/web-0 tcp 80", "default/client default/web-0 tcp 81", ""),
        ("default/client default/web-0 tcp 80", "default/client default/web-1 tcp 80", "ls_in_l2_lkup"),
        ("default/web-0 default/web-1 icmp", "default/client default/web-1 icmp", ""),
        ("default/client default/web-1 icmp", "default/server default/web-1 icmp", "ls_in_qos_mark"),
        ("default/client 8.8.8.8 icmp", "default/client 172.18.0.2 icmp", "lr_in_policy"),
        ("default/client default/server icmp", "default/client default/server icmp src-ip=10.16.0.99",
         "ls_in_apply_port_sec"),
    ],
)  # fmt: skip
def test_where_two_packets_part(model: Cluster, a: str, b: str, stage: str) -> None:
    parts = compared(model, a, b).fork
    assert (parts.stage.stage.name if parts else "") == stage


def test_every_stage_of_both_is_in_it_once_and_in_order(model: Cluster) -> None:
    found = compared(
        model, "default/client svc/kube-system/kube-dns udp 53", "vpc2/tenant-a vpc2/tenant-b icmp"
    )
    assert [pair.a for pair in found.pairs if pair.a is not None] == found.a.stages
    assert [pair.b for pair in found.pairs if pair.b is not None] == found.b.stages


def test_only_the_field_that_decides_is_named(model: Cluster) -> None:
    lines = ("default/client prod/api-6b9f7 tcp 80", "default/client prod/api-6b9f7 tcp 81 src-port=5")
    comparison = compare_connections(*(trace_request(model, parse_line(line)) for line in lines))
    assert comparison.fields == ["tcp.dst"]
    assert comparison.reasons[comparison.fork] == "the flow of A needs tcp.dst == 80, not 81"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("width", [60, 80, 160])
def test_stages_that_are_alike_are_folded(model: Cluster, width: int) -> None:
    found = compared(model, "default/client prod/api-6b9f7 tcp 80", "default/web-1 prod/api-6b9f7 tcp 80")
    folded, unfolded = ([*map(plain, fitting_fork_rows(found, width, height))] for height in (0, inf))
    assert [row[0] for row in folded if re.search(r"\d+ l[sr]_", row)] == ["◆"]
    assert sum(bool(re.search(r"\d+ l[sr]_", row)) for row in unfolded) == len(found.pairs)
    assert max(map(len, unfolded)) <= width


def test_all_stages_are_unfolded_where_they_fit(model: Cluster) -> None:
    found = compared(model, "default/client prod/api-6b9f7 tcp 80", "default/web-1 prod/api-6b9f7 tcp 80")
    assert fitting_fork_rows(found, 155, 36) == fitting_fork_rows(found, 155, inf)
    assert len(fitting_fork_rows(found, 75, 12)) <= 12


def test_recorded_traces_are_compared_without_a_cluster(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    files = []
    for source in ("client", "server"):
        assert main([ON_MODEL, "trace", f"default/{source}", "prod/api-6b9f7", "tcp", "80", "--raw"]) in (
            0,
            1,
        )
        files.append(tmp_path / f"{source}.txt")
        files[-1].write_text(capsys.readouterr().out)
    assert main(["explain", str(files[0]), "--compare", str(files[1]), "--json"]) == 1
    made = json.loads(capsys.readouterr().out)["comparison"]
    assert made["verdicts"] == ["passes", "stops"]
    assert made["differences"][-1]["stage"] != "" and any(
        d["stage"] == "ls_out_acl" for d in made["differences"]
    )
    assert main(["explain", str(files[0]), "--compare", str(files[0])]) == 0
    assert "Same path" in capsys.readouterr().out


def test_the_command_line_traces_both(capsys: pytest.CaptureFixture[str]) -> None:
    line = [ON_MODEL, "trace", "default/web-1", "prod/api-6b9f7", "tcp", "80"]
    assert main([*line, "--compare", "default/client prod/api-6b9f7 tcp 80"]) == 1
    said = capsys.readouterr().out
    assert "Fork at ls_out_acl of ovn-default" in said
    assert "A default/web-1" in said and "B default/client" in said
