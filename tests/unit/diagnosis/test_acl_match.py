"""A cause quotes the match of an ACL as its author wrote it."""

import pytest

from ko_tui.backend.paths.diagnosis.kube_ovn_policies import acl_match


@pytest.mark.parametrize(
    "flow",
    ["{}", "reg0[9] == 1 && ({})", "(reg0[9] == 1) && {}", "reg8[30..31] == 2 && reg0[9] == 1 && ({})"],
)
def test_what_northd_adds_is_left_out(flow):
    written = "ip4.src == 10.0.0.1 && (tcp || udp)"
    assert acl_match(flow.format(written)) == written
