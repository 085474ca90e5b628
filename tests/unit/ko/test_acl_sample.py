"""``acl-sample``: the ACL or the drop behind the number of a sample."""

from typing import Any

import pytest

from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ko.acl_sample import decode_acl_sample, listen_to_acls
from ko_tui.errors import ClusterError, UsageError
from ko_tui.ovn.explain.objects import owner_label
from tests.integration.screens.recorded import kube, open_recorded, recording
from tests.support.saved import uncached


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
