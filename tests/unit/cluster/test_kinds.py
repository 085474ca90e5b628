"""The typed kinds of Kubernetes objects."""

import pytest

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError
from tests.support.changed_rows import ChangedCluster
from tests.support.recordings import RELEASES, load_crds


def test_null_fields_read_as_missing_fields() -> None:
    for kind in KINDS.values():
        missing = kind(KubeObject())
        spec = dict.fromkeys(missing.spec.__struct_encode_fields__)
        status = {**dict.fromkeys(missing.status.__struct_encode_fields__), "conditions": [None]}
        null = kind(KubeObject(spec=spec, status=status))
        assert (null.spec, null.status, null.conditions) == (missing.spec, missing.status, [])


def test_every_field_is_in_the_crds() -> None:
    declared = set()
    defined = set()
    for crd in load_crds(RELEASES[-1]):
        if kind := KINDS.get(crd["spec"]["names"]["kind"]):
            schema = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]
            for name in ("spec", "status"):
                part = type(getattr(kind(KubeObject()), name))
                declared |= {(part, field) for field in part.__struct_encode_fields__}
                defined |= {(part, field) for field in schema.get(name, {}).get("properties", ())}
    assert declared
    assert declared - defined == set()


@pytest.mark.parametrize(
    ("status", "deleted", "ready"),
    [
        ({"phase": "Running"}, None, True),
        ({"phase": "Running"}, "2026-01-01T00:00:00Z", False),
        ({"phase": "Running", "conditions": [{"type": "Ready", "status": "False"}]}, None, False),
        ({"phase": "Pending"}, None, False),
    ],
)
def test_pod_readiness(status: dict[str, object], deleted: str | None, ready: bool) -> None:
    assert Pod(KubeObject(Metadata(deletion_timestamp=deleted), status=status)).is_ready is ready


def test_subnet() -> None:
    spec = {"gatewayNode": "a:172.18.0.2, b", "vlan": "v1"}
    subnet = Subnet(KubeObject(spec=spec, status={"v4availableIPs": "7"}))
    assert subnet.gateway_nodes == ["a", "b"]
    assert subnet.vpc == "ovn-cluster"
    assert not subnet.is_routed
    assert (subnet.available_ips(4), subnet.available_ips(6)) == (7, None)


@pytest.mark.parametrize("is_narrow", [False, True])
def test_an_undecodable_object_is_unread_until_it_is_corrected(is_narrow: bool) -> None:
    cluster = ChangedCluster()
    cluster.edit_object("Subnet", "join", lambda item: item["spec"].update(mtu="large"))
    model = Model(cluster.session, cluster.database, is_narrow=is_narrow)
    with pytest.raises(UnreadError, match="mtu"):
        model.object(Subnet, "join")

    cluster.edit_object("Subnet", "join", lambda item: item["spec"].update(mtu=1400))
    model.update()
    subnet = model.object(Subnet, "join")
    assert subnet is not None
    assert subnet.spec.mtu == 1400
