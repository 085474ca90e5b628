"""A restore starts only if ovn-central will come back on the nodes that have its files."""

import json
from typing import Any

import pytest

from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kube.decoding import object_decoder
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import DEPLOYMENTS, NODES
from ko_tui.backend.commands.ko.database.restore.central import files_volume
from ko_tui.backend.commands.ko.database.restore.placement import central_nodes
from ko_tui.errors import UsageError

MASTER = {"kube-ovn/role": "master"}


def deployment(listed: str, replicas: int, **mount: Any) -> KubeObject:
    container = {
        "name": "ovn-central",
        "env": [{"name": "NODE_IPS", "value": ",".join(f"192.0.2.{number}" for number in listed)}],
        "volumeMounts": [{"name": "files", "mountPath": "/etc/ovn", **mount}],
    }
    volume = {"name": "files", "hostPath": {"path": "/etc/origin/ovn"}}
    pod = {"nodeSelector": MASTER, "containers": [container], "volumes": [volume]}
    item = {"metadata": {"name": "ovn-central"}, "spec": {"replicas": replicas, "template": {"spec": pod}}}
    return object_decoder(DEPLOYMENTS).decode(json.dumps(item))


def nodes(masters: str) -> list[Node]:
    items = (
        {
            "metadata": {"name": f"node{number}", "labels": MASTER if number in masters else {}},
            "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.{number}"}]},
        }
        for number in "1234"
    )
    return [Node(object_decoder(NODES).decode(json.dumps(item))) for item in items]


@pytest.mark.parametrize(
    ("listed", "masters", "replicas", "members"),
    [("312", "123", 3, "312"), ("123", "123", 0, "123"), ("2", "2", 1, "2"), ("", "2", 1, "2")],
)
def test_the_nodes_in_their_order(listed: str, masters: str, replicas: int, members: str) -> None:
    found = central_nodes(deployment(listed, replicas), nodes(masters))
    assert [member.node for member in found] == [f"node{number}" for number in members]


@pytest.mark.parametrize(
    ("listed", "masters", "replicas", "named"),
    [
        ("1", "12", 1, "node2"),
        ("123", "12", 3, "node3"),
        ("123", "123", 2, "2"),
        ("1", "1", 3, "3"),
        ("", "12", 1, "NODE_IPS"),
        ("19", "1", 2, "192.0.2.9"),
    ],
)
def test_an_uncertain_start_is_refused(listed: str, masters: str, replicas: int, named: str) -> None:
    with pytest.raises(UsageError) as refused:
        central_nodes(deployment(listed, replicas), nodes(masters))
    assert named in refused.value.what


def test_a_helper_pod_would_not_see_the_files_below_a_subpath() -> None:
    assert files_volume(deployment("1", 1))["name"] == "files"
    with pytest.raises(UsageError, match="subPath"):
        files_volume(deployment("1", 1, subPath="ovn"))
