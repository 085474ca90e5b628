"""The filter for flows that drop, run by a real shell."""

import subprocess

import pytest

from ko_tui.backend.access.guard.tables import DROP_ACTIONS
from ko_tui.backend.model.facts.drop_counters import has_dropped
from ko_tui.ovn.output.dump_flows import parse_line

LOG = "controller(userdata=00.00.00.07.00.00.00.00.{}.06.73.75.62.6e.65.74)"
SAMPLE = "sample(probability=65535,collector_set_id=5,obs_domain_id=16777221,obs_point_id=1)"
NO_VERDICT = ",".join(f"load:0->OXM_OF_PKT_REG4[{bit}]" for bit in (48, 49, 50))
INSTEAD = "controller(userdata=00.00.00.{}.00.00.00.00.ff.ff.00.18)"
BLOCK = "ct(commit,zone=NXM_NX_REG13[0..15],nat(src),exec(load:{}->NXM_NX_CT_MARK[0]))"


@pytest.mark.parametrize(
    ("actions", "drops"),
    [
        ("drop", True),
        ("load:0x1->NXM_NX_REG10[12]", True),  # port security
        ("load:0->NXM_NX_REG10[12]", False),
        ("load:0x1->OXM_OF_PKT_REG4[49],resubmit(,17)", True),  # an ACL since OVN 23.06
        ("load:0x1->OXM_OF_PKT_REG4[48],resubmit(,17)", False),
        (LOG.format("01"), True),
        (f"{LOG.format('01')},load:0x1->OXM_OF_PKT_REG4[49],resubmit(,52)", True),
        (f"{LOG.format('00')},resubmit(,47)", False),
        (BLOCK.format("0x1"), True),  # a connection that is no longer allowed
        (f"{BLOCK.format('0x1')},{LOG.format('01')}", True),
        (f"{BLOCK.format('0')},resubmit(,47)", False),
        (SAMPLE, True),  # while OVN samples drops
        (f"{SAMPLE},resubmit(,47)", False),  # what an ACL allows may be sampled too
        (f"{BLOCK.format('0x1')},{SAMPLE}", True),
        ("load:0x1->OXM_OF_PKT_REG4[50],resubmit(,17)", True),  # an ACL that rejects, since OVN 23.06
        (INSTEAD.format("16"), True),
        (f"load:0->NXM_NX_XXREG0[96..127],{INSTEAD.format('16')}", True),
        (f"{BLOCK.format('0x1')},load:0->NXM_NX_XXREG0[96..127],{INSTEAD.format('16')}", True),
        (f"{LOG.format('02')},load:0->NXM_NX_XXREG0[96..127],{INSTEAD.format('16')}", True),
        (INSTEAD.format("0a"), True),  # TTL exceeded
        (INSTEAD.format("00"), True),  # an ARP request for the next hop
        (f"{INSTEAD.format('03')},resubmit(,30)", False),  # a neighbour advertisement
        (f"{INSTEAD.format('02')},resubmit(,26)", False),  # DHCP
        (NO_VERDICT, True),  # default_acl_drop since OVN 23.06
        (f"{NO_VERDICT},{SAMPLE}", True),
        (f"{NO_VERDICT},resubmit(,19)", False),
    ],
)
def test_which_flows_drop(actions: str, drops: bool) -> None:
    line = (
        f" cookie=0x1, duration=1.0s, table=46, n_packets=1, n_bytes=60, priority=2000,ip actions={actions}"
    )
    assert has_dropped(parse_line(line)) == drops
    found = subprocess.run(
        ("grep", "-E", f"actions={DROP_ACTIONS}"), input=line, text=True, capture_output=True
    )
    assert bool(found.stdout) == drops
