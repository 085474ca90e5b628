"""The backends in EndpointSlices."""

from typing import Any

import pytest

from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.services.backends import Backend, backends_in, proxy_backends

DRAINING = {"addresses": ["10.0.0.3"], "conditions": {"ready": False, "serving": True, "terminating": True}}


def backends(*entries: dict[str, Any]) -> list[Backend]:
    item = KubeObject(Metadata("web-1", "prod"), endpoints=list(entries), ports=[{"port": 80}])
    return list(backends_in([item]))


@pytest.mark.parametrize(
    ("conditions", "ready"), [(None, True), ({"ready": None}, True), ({"ready": False}, False)]
)
def test_backend_is_ready_unless_marked(conditions: dict[str, Any] | None, ready: bool) -> None:
    (backend,) = backends({"addresses": ["10.0.0.1"], "conditions": conditions})
    assert backend.ready is ready


def test_proxy_uses_the_first_address_of_ready_entries() -> None:
    listed = backends({"addresses": ["10.0.0.1", "10.0.0.2"]}, DRAINING)
    assert len(listed) == 3
    assert proxy_backends(listed, "", 4) == listed[:1]


def test_proxy_falls_back_to_serving_backends_of_the_family() -> None:
    listed = backends(DRAINING, {"addresses": ["fd00::1"]})
    assert proxy_backends(listed, "", 4) == listed[:1]


def test_malformed_slice_is_unread() -> None:
    with pytest.raises(UnreadError, match="prod/web-1"):
        backends({"addresses": "10.0.0.1"})
