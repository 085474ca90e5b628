"""Which faults can explain a problem, and which packets a problem concerns."""

from types import SimpleNamespace

import pytest

from ko_tui.backend.network.ports.guest_problems import NoDns
from ko_tui.backend.network.subnets.refusals.plugin import Capability, SetupFailed


@pytest.mark.parametrize(
    ("error", "needed"),
    [("provider network net1 has no bridge", Capability.UPLINK), ("no such file", Capability.KUBELET)],
)
def test_only_an_error_about_a_provider_network_is_blamed_on_the_uplink(
    error: str, needed: Capability
) -> None:
    assert SetupFailed.requires.fget(SimpleNamespace(error=error)) == needed


def test_a_guest_without_a_name_server_loses_no_packet() -> None:
    assert not NoDns.affects(None, None)
