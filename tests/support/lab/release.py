"""The OVN release that is installed here, and what it calls the stages that were renamed."""

import shutil
import subprocess

from ko_tui.ovn.layout.releases import stage_position
from ko_tui.ovn.versions import nearest

RELEASE = nearest(
    subprocess.run(("ovn-nbctl", "--version"), capture_output=True, text=True).stdout
    if shutil.which("ovn-nbctl")
    else ""
)


def ingress_table(name: str) -> int:
    """The OpenFlow table of an ingress stage."""
    place = stage_position(RELEASE, name)
    assert place is not None and place[0] == "ingress"
    return 8 + place[1]


def stage(name: str) -> str:
    """The stage of this release that does what ``name`` did in OVN 23.03: since 24.03 ACLs are evaluated first."""
    return name if stage_position(RELEASE, name) else f"{name}_eval"
