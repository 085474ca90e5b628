"""``acl-list``, ``lr-route-list`` and their like on a saved database print what ovn-nbctl prints."""

import shlex
import subprocess

from ko_tui.backend.access.snapshot.saved_tools import tool_output
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import loads
from tests.lab.differential.ovn import ScratchOvn
from tests.support.prerequisites import needs_ovn

pytestmark = needs_ovn

MADE = """
ls-add s1
ls-add Zeta
ls-add "with space"
create Logical_Switch name=Zeta
lr-add r1
lr-add r0
lrp-add r1 r1-s1 00:00:00:00:00:01 10.0.0.1/24 fd00::1/64
lrp-add r1 r1-ext 00:00:00:00:00:02 172.16.0.1/24
lsp-add s1 b
lsp-add s1 a
lsp-add s1 child a 5
pg-add pg1 a b
acl-add s1 from-lport 100 'inport == "a" && ip' drop
--log --name=deny --severity=info acl-add s1 to-lport 1000 'outport == "a" && ip' reject
--log --severity=debug --meter=m acl-add s1 from-lport 501 ip allow
--log acl-add s1 from-lport 500 ip drop
--apply-after-lb --log --name=x --label=78 acl-add s1 from-lport 502 ip4 allow-related
--label=1234 acl-add s1 to-lport 1001 ip4 allow-related
acl-add s1 to-lport 32767 'tcp.dst == {1,2}' allow
acl-add pg1 to-lport 1001 'outport == @pg1 && ip4' allow-stateless
qos-add s1 from-lport 100 'inport == "a"' dscp=10
qos-add s1 to-lport 300 ip rate=1000 burst=100 dscp=5
lb-add lb1 10.1.1.1:80 10.0.0.2:8080,10.0.0.3:8080
lb-add lb1 10.1.1.2:80 ""
lb-add lb0 10.1.1.3 10.0.0.2
lb-add a-very-long-load-balancer-name [fd00::a]:53 [fd00::b]:53 udp
create Load_Balancer name=empty
create Load_Balancer name=odd vips:\\"9.9.9.9:1\\"=\\"1.1.1.1:1\\"
ls-lb-add s1 lb1
lr-lb-add r1 lb0
lr-route-add r1 0.0.0.0/0 172.16.0.254
lr-route-add r1 9.0.0.0/16 172.16.0.77
lr-route-add r1 192.168.0.0/16 172.16.0.77
--ecmp lr-route-add r1 10.6.0.0/16 172.16.0.9
--ecmp lr-route-add r1 10.6.0.0/16 172.16.0.10 r1-ext
--ecmp-symmetric-reply lr-route-add r1 10.7.0.0/16 172.16.0.3
--ecmp-symmetric-reply lr-route-add r1 10.7.0.0/16 172.16.0.8 r1-ext
--policy=src-ip lr-route-add r1 10.0.0.7 172.16.0.3
--policy=src-ip lr-route-add r1 10.6.0.0/16 172.16.0.4
--bfd lr-route-add r1 10.8.0.0/16 172.16.0.3 r1-ext
lr-route-add r1 10.9.0.0/16 discard
--route-table=t1 lr-route-add r1 10.9.0.0/16 172.16.0.9
--route-table=t1 lr-route-add r1 fd02::/64 fd00::9
lr-route-add r1 fd01::/64 fd00::9
lr-route-add r1 fd03::5 fd00::9
lr-nat-add r1 snat 172.16.0.1 10.0.0.0/24
lr-nat-add r1 dnat_and_snat 172.16.0.11 10.0.0.11 a 00:00:00:00:00:0a
lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.0.9
--portrange lr-nat-add r1 dnat 172.16.0.12 10.0.0.12 1-3000
lr-nat-add r1 snat fd00::33 fd00:55::/64
lr-policy-add r1 100 'ip4.src == 10.0.0.0/24' allow
lr-policy-add r1 100 'ip4.dst == 10.0.0.0/24' drop
lr-policy-add r1 200 'ip4.src == 10.0.1.0/24' reroute 172.16.0.5,172.16.0.6 pkt_mark=100
lr-policy-add r1 201 'ip6.src == fd00::/64' reroute fd00::5
lr-policy-add r1 202 'ip4.src == 10.0.1.0/24 && ip4.dst == 10.200.0.0/16 && udp' allow pkt_mark=1
"""
LISTS = """
ls-list
lr-list
lsp-list s1
lsp-list nowhere
lrp-list r1
acl-list s1
acl-list pg1
--type=port-group acl-list pg1
--type=switch acl-list pg1
acl-list Zeta
qos-list s1
lb-list
lb-list lb1
lb-list nowhere
ls-lb-list s1
lr-lb-list r1
lr-route-list r1
lr-route-list r0
--route-table=t1 lr-route-list r1
lr-nat-list r1
lr-nat-list r0
lr-policy-list r1
lr-policy-list r0
"""


def saved_northbound(ovn: ScratchOvn) -> Database:
    backup = subprocess.run(
        ["ovsdb-client", "backup", ovn.remote("nb"), "OVN_Northbound"], capture_output=True, check=True
    )
    return loads(backup.stdout, "northbound")


def test_a_route_with_an_invalid_prefix_is_named_above_the_list() -> None:
    """ovn-nbctl 23.03 leaves it out of the list, and names it on stderr."""
    prefix = "10.0.0.0/8,11.0.0.0/8"
    with ScratchOvn() as ovn:
        ovn.nbctl("lr-add", "r1", "--", "lr-route-add", "r1", "10.5.0.0/16", "172.16.0.1")
        create = f'--id=@r create Logical_Router_Static_Route ip_prefix="{prefix}" nexthop=172.16.0.1'
        ovn.nbctl(*f"{create} -- add Logical_Router r1 static_routes @r".split())
        real = ovn.nbctl("lr-route-list", "r1") or ""
        first, rest = tool_output(saved_northbound(ovn), ["lr-route-list", "r1"]).split("\n", 1)
    assert prefix in first
    assert rest.split() == real.split()


def test_every_list_is_that_of_the_tool() -> None:
    with ScratchOvn() as ovn:
        refused = [line for line in MADE.strip().splitlines() if ovn.nbctl(*shlex.split(line)) is None]
        assert not refused
        saved = saved_northbound(ovn)
        for line in LISTS.strip().splitlines():
            real = subprocess.run(
                ["ovn-nbctl", f"--db={ovn.remote('nb')}", *line.split()], capture_output=True, text=True
            )
            try:
                text = tool_output(saved, line.split())
            except KoError:
                assert real.returncode == 1, line
            else:
                assert real.returncode == 0, line
                # Two switches have one name: which of them comes first is chance.
                order = sorted if line == "ls-list" else list
                assert order(text.splitlines()) == order(real.stdout.splitlines()), line
