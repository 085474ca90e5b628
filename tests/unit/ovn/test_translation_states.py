"""Conntrack marks a packet with the kind of translation that it has applied."""

import pytest

from ko_tui.ovn.simulate.conntrack import ConnectionKey, Ct, Eth, _translate

KEY = ConnectionKey(protocol=6, source=1, destination=2, source_port=40000, destination_port=80)


@pytest.mark.parametrize(
    ("change", "flags"), [({}, 0), ({"source": 3}, Ct.SNAT), ({"destination_port": 8080}, Ct.DNAT)]
)
def test_the_state_names_the_side_that_has_changed(change: dict[str, int], flags: int) -> None:
    state = {"eth.type": Eth.IP, "ct_state": 0}
    _translate(state, KEY, KEY._replace(**change))
    assert state["ct_state"] == flags
