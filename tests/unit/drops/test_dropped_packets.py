"""Samples of dropped packets, as Open vSwitch 3.1 sends them."""

from __future__ import annotations

import struct
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.drops.acl_samples import decode_acl_sample, listen_to_acls
from ko_tui.backend.commands.drops.listeners import SampleStream
from ko_tui.backend.commands.drops.packets import DropSample, SampleResolver
from ko_tui.backend.commands.operations.temporary.collectors import COLLECTOR_SET, DOMAIN
from ko_tui.backend.commands.operations.temporary.drop_sampling import plan_sampling, table_behind_tunnels
from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.errors import ClusterError, UsageError
from ko_tui.ovn.explain.objects import owner_label
from tests.integration.screens.recorded import kube, open_recorded, recording
from tests.support.folders import FIXTURES
from tests.support.saved import uncached

RECORDED = (FIXTURES / "ipfix/ovs-3.1.bin").read_bytes()
"""The output of a listener: the templates of one observation domain, and records of four."""


def read(size: int) -> tuple[SampleStream, list[DropSample]]:
    stream = SampleStream("worker")
    parts = (RECORDED[at : at + size] for at in range(0, len(RECORDED), size))
    return stream, [sample for part in parts for sample in stream.feed(part)]


@pytest.mark.parametrize("size", [1, 700, len(RECORDED)])
def test_records_of_every_domain(size: int) -> None:
    stream, samples = read(size)
    assert stream.port == 45783
    assert [(s.datapath, f"{s.observation_point:08x}", s.fields["dst_addr"]) for s in samples[::2]] == [
        (5, "2b64279e", "10.16.0.21"),
        (5, "4bf99f85", "10.16.0.10"),
        (9, "f8b71a54", "ff02::2"),
        (8, "ae998ea1", "198.51.100.1"),
    ]
    assert samples[0].time == pytest.approx(1797913849.368)


HEADER = struct.pack("!HHIII", 10, 24, 0, 0, 0)
FOREIGN = {
    "nothing": b"",
    "text": b"GET / HTTP/1.1",
    "a length that is not its own": HEADER + b"x" * 40,
    "a set without end": HEADER + struct.pack("!HHHH", 2, 0, 256, 1),
    "records without bytes": HEADER + struct.pack("!HHHH", 2, 8, 256, 0),
    "records without a template": HEADER + struct.pack("!HHHH", 999, 8, 1, 1),
}


@pytest.mark.parametrize("datagram", FOREIGN.values(), ids=FOREIGN)
def test_what_other_processes_send_is_ignored(datagram: bytes) -> None:
    """Any process of the node may send to the listener; the records before and after it count."""
    stream = SampleStream("worker")
    port, messages = RECORDED.split(b"\n", 1)
    foreign = len(datagram).to_bytes(2) + datagram
    first = 2 + int.from_bytes(messages[:2])
    samples = [*stream.feed(port + b"\n" + foreign + messages[:first] + foreign + messages[first:])]
    assert len(samples) == 8 and stream.ignored == 2


def test_lost_records_are_counted() -> None:
    stream, samples = read(4096)
    numbers = [2, 3, 12, 13, 22, 23, 24, 25]  # in the recording, the others were left out of it
    assert len(samples) == len(numbers)
    assert stream.lost == numbers[-1] - numbers[0] + 1 - len(numbers)


def sample(stage: str, source: str, destination: str, **fields: object) -> DropSample:
    """A packet between addresses of the switch ovn-default, dropped by the flow that carries verdicts out."""
    session, southbound = open_recorded(kind="snapshot"), recording()[0]["sb"]
    flows = southbound.find("Logical_Flow", ("_uuid", "match", "external_ids"), (), "")
    cookie = next(
        int(str(flow["_uuid"])[:8], 16)
        for flow in flows
        if flow["external_ids"]["stage-name"] == stage and flow["match"] == "reg8[17] == 1"
    )
    mac = {ip: end.mac for end in session.inventory().endpoints for ip in end.ips}
    datapath = next(each.tunnel_key for each in datapaths(session).value if each.name == "ovn-default")
    known = {
        "observation_point_id": cookie,
        "src_mac": mac[source],
        "src_addr": source,
        "dst_addr": destination,
    }
    return DropSample("kube-ovn-worker", 0.0, datapath, {**known, **fields})


def test_the_acl_behind_a_common_drop_is_found() -> None:
    """Since OVN 23.06 a flow sets the verdict and another one drops: it is the same for all ACLs."""
    to_api = sample("ls_out_acl_action", "10.16.0.12", "10.16.0.21", proto=6, dst_port=80)
    (packet,) = SampleResolver(open_recorded(kind="snapshot")).resolve([to_api])
    assert (packet.source, packet.protocol) == ("default/web-1", "tcp")
    assert packet.destination == "prod/api-6b9f7c5d4-zt8wq:80"
    assert owner_label(packet.owner) == "NetworkPolicy prod/np1"
    assert packet.dropped_by == "blocked by NetworkPolicy prod/np1"
    assert packet.stage == "ls_out_acl_eval"


def test_a_packet_from_outside_has_its_acl_too(monkeypatch: pytest.MonkeyPatch) -> None:
    to_api = sample("ls_out_acl_action", "10.16.0.12", "10.16.0.21", proto=6, dst_port=80)
    outside = replace(to_api, fields={**to_api.fields, "src_mac": "", "src_addr": "192.0.2.7"})
    names = SampleResolver(open_recorded(kind="snapshot"))
    monkeypatch.setattr("ko_tui.backend.commands.drops.packets.TRACE_SECONDS", 0.0)
    (packet,) = names.resolve([outside])
    assert packet.dropped_by == "denied by an ACL (Subnet ovn-default)"  # there was no time for a trace
    monkeypatch.undo()
    (packet,) = names.resolve([outside])
    assert (packet.source, packet.dropped_by) == ("192.0.2.7", "blocked by NetworkPolicy prod/np1")


OWN = """NXST_FLOW reply (xid=0x4):
 table=38, priority=0 actions=resubmit(,39)
 table={}, priority=0 actions={}
 table=0, priority=0 actions={}
 table=40, priority=100,reg10=0/0x1,reg14=0x4,reg15=0x4,metadata=0x5 actions=drop
 table=65, priority=0 actions={}
"""


@pytest.mark.parametrize("action", ["drop", "sample(probability=65535,collector_set_id=5,obs_point_id=40)"])
@pytest.mark.parametrize(("last", "found"), [(40, 40), (43, 43), (0, 0)])  # OVN 22.12, 25.03, one without it
def test_the_table_behind_tunnels(
    monkeypatch: pytest.MonkeyPatch, action: str, last: int, found: int
) -> None:
    """A flow is added there: in any other table it would stop packets."""
    session = open_recorded()
    monkeypatch.setattr(uncached(session), "answer", lambda _: OWN.format(last, action, action, action))
    assert table_behind_tunnels(session, "kube-ovn-worker") == found


def test_an_old_ovn_has_no_drop_sampling(monkeypatch: pytest.MonkeyPatch) -> None:
    session = open_recorded()
    session.options = SessionOptions(kube_ovn_namespace="kube-system", mode="allow-write")
    options = {"northd_internal_version": "22.03.8-20.21.0-58.3"}
    monkeypatch.setattr(session, "rows", lambda *_, **__: Cached([{"options": options}], 0.0))
    with pytest.raises(UsageError, match="needs OVN 22"):
        plan_sampling(session)
    options["northd_internal_version"] = "22.12.1-20.27.0-70.6"
    plan = plan_sampling(session)
    assert [setting.name for setting in plan.options] == [COLLECTOR_SET, DOMAIN]
    monkeypatch.setattr("ko_tui.backend.commands.operations.temporary.drop_sampling.MAX_NODES", 2)
    with pytest.raises(UsageError, match="3 nodes at once"):
        plan_sampling(session)
    assert plan_sampling(session, ["kube-ovn-worker"]).nodes == ("kube-ovn-worker",)


# -- Numbers of samples --


@pytest.fixture
def sampling(monkeypatch: pytest.MonkeyPatch) -> Cluster:
    """A cluster whose policy np1 has a sample, written to its database as Kube-OVN does."""
    northbound = recording()[0]["nb"]
    denied = northbound.find("ACL", ("_uuid",), ("name=prod/np1", "direction=to-lport"), "")[0]["_uuid"]
    rows: dict[str, list[dict[str, object]]] = {
        "Sample": [{"_uuid": "5a"}],
        "Sampling_App": [{"id": 102, "type": "acl-new"}, {"id": 103, "type": "acl-est"}],
        "ACL": [{"_uuid": denied}],
    }
    wanted = {"Sample": ("metadata=200",), "Sampling_App": (), "ACL": ("sample_new=5a",)}
    session = open_recorded(kind="snapshot")
    ask = session.rows

    def answer(database: Any, table: str, columns: Any = (), *, where: Any = (), **more: Any) -> Any:
        if table in rows and columns:
            return Cached(rows[table] if where == wanted[table] else [], 0.0)
        return ask(database, table, columns, where=where, **more)

    monkeypatch.setattr(session, "rows", answer)
    return session


@pytest.mark.parametrize("number", ["0x66000005000000c8", str(0x66000005000000C8), "200"])
def test_a_cookie_leads_to_the_policy(sampling: Cluster, number: str) -> None:
    sample = decode_acl_sample(sampling, number)
    assert owner_label(sample.acl_row) == "NetworkPolicy prod/np1"
    assert sample.acl_row is not None and "outport == @np1.prod && ip" in sample.acl_row.detail
    assert (sample.application, sample.metadata) == (None if number == "200" else "acl-new", 200)


def test_the_number_of_a_dropped_packet(sampling: Cluster) -> None:
    """Drop sampling reports the beginning of a logical flow's UUID instead."""
    flows = recording()[0]["sb"].find("Logical_Flow", ("_uuid", "external_ids"), (), "")
    row = next(flow for flow in flows if flow["external_ids"]["stage-name"] == "lr_in_ip_routing")
    sample = decode_acl_sample(sampling, f"0x01000001{str(row['_uuid'])[:8]}")
    assert sample.acl_row is None and sample.rule is not None and sample.rule.stage == "lr_in_ip_routing"


@pytest.mark.parametrize("number", ["", "x", "-1", "0", "0x100000000", "0x10000000000000000"])
def test_what_is_no_number_of_a_sample(sampling: Cluster, number: str) -> None:
    with pytest.raises(UsageError, match="is not the cookie or metadata"):
        decode_acl_sample(sampling, number)


def cni(session: Cluster, *args: str) -> None:
    """Have kube-ovn-cni run with these arguments."""
    template = {"spec": {"containers": [{"name": "cni-server", "args": args}]}}
    daemons = kube(metadata={"name": "kube-ovn-cni", "namespace": "kube-system"}, spec={"template": template})
    pod = kube(
        metadata={"name": "kube-ovn-cni-x", "namespace": "kube-system", "labels": {"app": "kube-ovn-cni"}},
        spec={"nodeName": "kube-ovn-worker"},
        status={"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    )
    source: Any = uncached(session)
    source.objects = {"daemonsets": [daemons], "pods": [pod, *session.app_pods("ovs")]}


def test_listening_gives_each_cookie(sampling: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    cni(sampling, "--enable-acl-sampling=true", "--acl-sampling-local-group-id=142")
    monkeypatch.setattr(
        uncached(sampling), "answer", lambda words: "0x1\n0x2\n" if "--group-id=142" in words else ""
    )
    cookies: list[str] = []
    listen_to_acls(sampling, "kube-ovn-worker", cancel=Cancel(), on_cookie=cookies.append)
    assert cookies == ["0x1", "0x2"]


def test_listening_without_acl_sampling_says_why(sampling: Cluster) -> None:
    cni(sampling, "--enable-mirror=true", "--acl-sampling-local-group-id=142")
    with pytest.raises(ClusterError, match="runs without --enable-acl-sampling=true"):
        listen_to_acls(sampling, "kube-ovn-worker", cancel=Cancel(), on_cookie=print)
