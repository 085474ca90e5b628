"""Two traces held against each other: whose packet they are makes no difference, another flow does."""

from __future__ import annotations

import json
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.entry import main
from ko_tui.ovn.explain.trace.comparison import TraceComparison, compare, comparison_rows
from tests.support.saved import ON_MODEL, open_model


@pytest.fixture(scope="module")
def model() -> Iterator[Cluster]:
    found = open_model()
    yield found
    found.close()


def compared(model: Cluster, *lines: str) -> TraceComparison:
    a, b = (trace_request(model, parse_line(line)).explained for line in lines)
    return compare(a, b)


@pytest.mark.parametrize(
    ("a", "b", "stage"),
    [
        ("default/client prod/api-6b9f7 tcp 80", "default/server prod/api-6b9f7 tcp 80", "ls_out_acl"),
        ("default/server prod/api-6b9f7 tcp 80", "default/client prod/api-6b9f7 tcp 80", "ls_out_acl"),
        ("default/client default/web-0 tcp 80", "default/client default/web-0 tcp 81", ""),
        ("default/client default/web-0 tcp 80", "default/client default/web-1 tcp 80", ""),
        ("default/web-0 default/web-1 icmp", "default/web-1 default/web-0 icmp", ""),
        ("default/client 8.8.8.8 icmp", "default/client 172.18.0.2 icmp", "lr_in_policy"),
        ("default/client default/server icmp", "default/client default/server icmp src-ip=10.16.0.99",
         "ls_in_apply_port_sec"),
    ],
)  # fmt: skip
def test_where_two_packets_part(model: Cluster, a: str, b: str, stage: str) -> None:
    parts = compared(model, a, b).divergence
    assert (parts.stage.stage.name if parts else "") == stage


def test_every_stage_of_both_is_in_it_once_and_in_order(model: Cluster) -> None:
    found = compared(
        model, "default/client svc/kube-system/kube-dns udp 53", "vpc2/tenant-a vpc2/tenant-b icmp"
    )
    assert [pair.a for pair in found.pairs if pair.a is not None] == found.a.stages
    assert [pair.b for pair in found.pairs if pair.b is not None] == found.b.stages


@pytest.mark.parametrize("lang", ["en", "zh"])
def test_the_difference_names_both_flows_and_folds_what_is_alike(model: Cluster, lang: str) -> None:
    found = compared(model, "default/client prod/api-6b9f7 tcp 80", "default/server prod/api-6b9f7 tcp 80")
    said = list(comparison_rows(found))
    at = next(number for number, row in enumerate(said) if row.kind == "stage" and "ls_out_acl" in row.text)
    a, b = said[at + 1], said[at + 2]
    assert (a.kind, b.kind) == ("a", "b")
    assert "3001" in a.text and "tcp.dst == 80" in a.text
    assert "3000" in b.text and "reg0[9] == 1" in b.text
    assert said[-1].kind == "a" and "3" in said[-1].text, "the one that is let through goes on alone"
    assert len(said) < len(found.pairs)


def test_a_stage_of_one_packet_alone_begins_no_group(model: Cluster) -> None:
    line = "svc/default/web tcp 80 backend=10.16.0.13:8080"
    found = compared(model, f"default/multi-peer@net1 {line}", f"default/client {line}")
    groups = [row.text for row in comparison_rows(found) if row.kind == "group"]
    assert groups[0] == "attach-net | ovn-default  ingress"
    assert all(one != other for one, other in pairwise(groups)) and groups.count(groups[0]) == 1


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
    assert made["verdicts"] == ["delivered", "dropped"]
    assert made["differences"][-1]["stage"] != "" and any(
        d["stage"] == "ls_out_acl" for d in made["differences"]
    )
    assert main(["explain", str(files[0]), "--compare", str(files[0])]) == 0
    assert "Same path" in capsys.readouterr().out


def test_the_command_line_traces_both(capsys: pytest.CaptureFixture[str]) -> None:
    line = [ON_MODEL, "trace", "default/server", "prod/api-6b9f7", "tcp", "80"]
    assert main([*line, "--compare", "default/client prod/api-6b9f7 tcp 80"]) == 1
    said = capsys.readouterr().out
    assert "Paths diverge at ovn-default / ls_out_acl." in said
    assert "A  default/server" in said and "B  default/client" in said
