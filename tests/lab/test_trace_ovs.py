"""The same packet through the OpenFlow of the real switches, held against the logical trace."""

import json
import re
from collections.abc import Iterator

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.ofproto import NoDatapathTrace, trace_datapath
from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace
from ko_tui.backend.paths.trace.outdated import trace_requested_datapath
from ko_tui.backend.paths.trace.request import TraceRequest, parse_line
from ko_tui.cli.entry import main
from ko_tui.ovn.output.ofproto_trace import parse
from tests.support.folders import ROOT
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.vips import vip_without_backends
from tests.support.rendered import holds_lookups
from tests.support.saved import open_model

pytestmark = [pytest.mark.lab, pytest.mark.taped]


@pytest.fixture(scope="module", autouse=True)
def empty_vip(running_lab: RunningLab) -> Iterator[None]:
    with vip_without_backends(running_lab.cluster):
        yield


def traced(session: Cluster, line: str, **changes: object) -> Connection:
    request = replace(parse_line(line), **changes)  # type: ignore[arg-type]
    result = trace_request(session, request)
    return replace(result, datapath=trace_datapath(session, result.leg))


WAYS = [
    # what is traced, changes, the nodes asked, how the last one ends, and words of that end
    ("default/client default/server icmp", {}, ["kube-ovn-worker"], "delivered", "server.default"),
    ("default/client default/web-0 tcp 8080", {}, ["kube-ovn-worker", "kube-ovn-worker2"], "delivered", "web-0"),
    ("default/client default/web-0 icmp", {"family": 6}, ["kube-ovn-worker", "kube-ovn-worker2"], "delivered", "web"),
    ("default/client prod/db-0 tcp 80", {}, ["kube-ovn-worker"], "dropped", "ls_out_acl"),
    ("default/server prod/api-6b9f7 tcp 80", {}, ["kube-ovn-worker", "kube-ovn-worker2"], "dropped", "ls_out_acl"),
    ("default/client svc/default/empty tcp 80", {}, ["kube-ovn-worker"], "dropped", "ls_in_lb"),
    ("default/client default/server icmp", {"src_ip": "10.16.0.99"}, ["kube-ovn-worker"], "dropped", "port_sec"),
    ("default/client 10.16.0.1 arp request", {}, ["kube-ovn-worker"], "delivered", "client.default"),
    ("node//kube-ovn-worker default/web-0 tcp 8080", {}, ["kube-ovn-worker", "kube-ovn-worker2"], "delivered", "web"),
    ("vpc2/tenant-a vpc2/tenant-b icmp", {}, ["kube-ovn-worker", "kube-ovn-worker2"], "delivered", "tenant-b"),
]  # fmt: skip


@pytest.mark.sample(cases=6)
@pytest.mark.parametrize(("line", "changes", "nodes", "end", "ends"), WAYS, ids=lambda v: str(v)[:40])
def test_the_nodes_agree(
    session: Cluster, line: str, changes: dict[str, object], nodes: list[str], end: str, ends: str
) -> None:
    result = traced(session, line, **changes)
    found = result.datapath
    assert found is not None
    assert found.agrees and not found.findings, found.summary
    # As in the Path, a tier of ACLs in which nothing matches is not counted.
    assert found.compared == found.stages == sum(not stage.is_idle_tier for stage in result.explained.stages)
    assert [part.node for part in found.passes] == nodes
    assert found.passes[-1].end == end and ends in found.passes[-1].end_text
    for part in found.passes:
        assert holds_lookups(parse(part.text), part.text)
        assert part.actions
        for step in part.lookups:
            assert step.stage or step.bridge != "br-int"
            assert step.logical or not step.stage_index >= 0 or step.rule.no_match
    met = [step.stage_index for part in found.passes for step in part.lookups if step.stage_index >= 0]
    assert met == list(range(len(result.explained.stages)))


def test_a_service_is_followed_with_the_choice_of_the_logical_trace(session: Cluster) -> None:
    result = traced(session, "default/client svc/default/web tcp 80", backend="10.16.0.13:8080")
    found = result.datapath
    assert found is not None and found.agrees, found
    first, second, third = found.passes
    assert first.end == "chosen" and second.assumed and "10.16.0.13:8080" in second.continuation
    assert (second.node, second.end) == ("kube-ovn-worker", "tunnel")
    assert (third.node, third.end) == ("kube-ovn-control-plane", "delivered")
    assert "web-1.default" in third.end_text
    assert found.compared == found.stages
    # ovn-trace keeps the conntrack state after a commit, the switch forgets it: told, and no finding.
    assert any("clears it on commit" in step.fit_reason for step in second.lookups)


def test_a_hairpin_is_not_followed_wrongly(session: Cluster) -> None:
    found = traced(session, "default/client svc/default/hairpin tcp 80").datapath
    assert found is not None and found.agrees and len(found.passes) == 1
    assert any("hash" in note for note in found.notes)


def test_what_ovn_controller_answers(session: Cluster) -> None:
    found = traced(session, "default/client default/server icmp", ttl=1).datapath
    assert found is not None and not found.findings


def test_through_the_gateway_to_the_outside(session: Cluster, running_lab: RunningLab) -> None:
    """The router's gateway port is on another node; there the source is rewritten and the packet leaves."""
    cluster = running_lab.cluster
    assert cluster.ping("default/dhcp-pod", "203.0.113.1")
    until(
        lambda: cluster.sbctl("--bare", "--columns=mac", "find", "MAC_Binding", "ip=203.0.113.1"),
        "the MAC binding",
    )
    found: DatapathTrace | None = None

    def through() -> bool:
        """Until the node has made flows of the binding, its OpenFlow rightly differs."""
        nonlocal found
        found = traced(session, "default/dhcp-pod 203.0.113.1 icmp").datapath
        return found is not None and [part.end for part in found.passes] == ["tunnel", "delivered"]

    until(through, "the binding in the node's OpenFlow", step=0.2)
    assert found is not None and found.agrees, found
    assert "patch-br-int-to-localnet.ovn-external" in found.passes[-1].end_text
    assert any("with the source rewritten to" in action for action in found.passes[-1].actions)


def test_an_established_connection(session: Cluster) -> None:
    """Behind the states that are given both traces take the same."""
    found = traced(session, "default/client default/web-0 tcp 8080", ct=("est",)).datapath
    assert found is not None and found.agrees and found.compared == found.stages
    assert all(step.fit in ("same", "quiet", "") for part in found.passes for step in part.lookups)


def test_on_the_command_line(running_lab: RunningLab, capsys: pytest.CaptureFixture[str]) -> None:
    words = ["--kubeconfig", str(running_lab.kubeconfig), "--context", "admin", "trace", "--ovs"]
    words += ["default/client", "default/web-0", "tcp", "8080"]
    assert main([*words, "-v"]) == 0
    shown = " ".join(capsys.readouterr().out.split())
    assert "Allowed in both directions" in shown and "default/web-0" in shown and "(--ovs)" not in shown
    assert re.search(r"\b(\d+) of \1 stages compared", shown) and "kube-ovn-worker2 in via ovn-" in shown
    assert "→ sent out of web-0.default" in shown and "ofproto/trace --ct-next trk,new" in shown
    assert main([*words, "--json"]) == 0
    form = json.loads(capsys.readouterr().out)["openflow"]
    assert form["agrees"] is True and form["stages_met"] == form["stages"] > 10
    assert [part["end"] for part in form["passes"]] == ["tunnel", "delivered"]
    page = (ROOT / "docs/reference/json.md").read_text()
    for name in [*form, *form["passes"][0], *form["passes"][0]["lookups"][0]]:
        assert f"`{name}`" in page, name
    assert main([*words, "--raw"]) == 0
    raw = capsys.readouterr().out
    assert raw.startswith("# tcp") and raw.count("Datapath actions: ") == 4


def test_a_saved_cluster_has_no_switch(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["trace", "--ovs", "--datapath", "net", "--microflow", 'inport == "a"']) == 2
    assert "--ovs cannot be used with --microflow" in capsys.readouterr().err
    saved = open_model()
    try:
        source = next(
            e for e in saved.inventory().endpoints if e.kind == "pod" and e.lsp and not e.why_untraceable
        )
        other = next(e for e in saved.inventory().endpoints if e.kind == "pod" and e.lsp and e is not source)
        result = trace_request(saved, TraceRequest(source.key, other.key))
        with pytest.raises(NoDatapathTrace) as caught:
            trace_requested_datapath(saved, result, Cancel())
        assert "recording" in caught.value.what
    finally:
        saved.close()


def test_a_tunnel_whose_next_hop_must_be_asked_for() -> None:
    """A switch in userspace drops what it would send before ARP has told it the next hop's MAC address."""
    line, hop = "default/client default/web-0 icmp", "172.18.0.4 on br-phys"
    with RunningLab() as broken:
        cluster = broken.cluster
        opened = open_session(SessionOptions(kubeconfig=str(broken.kubeconfig), context="admin"))
        switch = cluster.node_place("kube-ovn-worker")

        def forget() -> None:
            """As after a quiet quarter of an hour. A datapath flow left for ARP would hide the answer."""
            switch.run("ovs-appctl", "tnl/neigh/flush")
            switch.run("ovs-appctl", "dpctl/del-flows")

        try:
            forget()
            found = traced(opened, line).datapath
            assert found is not None and found.agrees and found.passes[-1].end == "delivered", found
            cluster.node_place("kube-ovn-worker2").run("ip", "link", "set", "eth0", "down")
            forget()
            lost = traced(opened, line).datapath
            assert lost is not None and lost.agrees is False and len(lost.passes) == 1
            assert (lost.passes[0].end, lost.passes[0].no_neighbour) == ("dropped", hop)
            assert hop in lost.passes[0].end_text
            assert [finding.title for finding in lost.findings] == ["The tunnel's next hop does not respond"]
            assert hop in lost.summary and "ARP" in lost.summary
        finally:
            opened.close()
