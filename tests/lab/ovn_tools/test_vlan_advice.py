"""The advised repair of a localnet port's VLAN, with the real ovn-northd."""

from itertools import product
from pathlib import Path

from ko_tui.backend.network.subnets.vlan_advice import vlan_advice
from tests.lab.ovn_tools.northd import running_northd
from tests.support.prerequisites import needs_ovn

pytestmark = needs_ovn
STATES = ("tag=[] tag_request=[]", "tag=7 tag_request=[]", "tag=7 tag_request=7", "tag=7 tag_request=0")


def test_the_command_sets_changes_and_removes_a_vlan(tmp_path: Path) -> None:
    with running_northd(tmp_path) as northd:
        northd.nbctl("ls-add net -- lsp-add net uplink -- lsp-set-type uplink localnet")
        for state, vlan in product(STATES, (100, 0)):
            northd.nbctl(f"set Logical_Switch_Port uplink {state}")
            northd.nbctl(vlan_advice("uplink", vlan).partition("ko-tui --allow-write nbctl ")[2])
            northd.nbctl("lr-add other")  # ovn-northd runs again
            northd.nbctl("lr-del other")
            assert northd.bound_tag("uplink") == vlan, state
