"""Every command that ko-tui runs of itself runs in the lab's pods as the guard lets it, and changes nothing."""

import shlex

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.guard.check import guard_for
from ko_tui.backend.access.guard.tables import (
    COMPLETE,
    DROPPING,
    FAULT_COUNTERS,
    FIXED,
    LIST_CONNTRACK,
    LIST_NAT_CHAINS,
    LIST_NFT_TABLES,
    LIST_SOCKETS,
    find_fixed,
)
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import ProgramStartError
from ko_tui.backend.commands.ko.log.archive import LINUX
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.pods import pod_netns
from ko_tui.backend.model.names.lookup import find_endpoint
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES

pytestmark = pytest.mark.lab
CENTRAL = (
    *(f"ovsdb-client {belt} backup unix:/var/run/ovn/ovn{short}_db.sock OVN_{name}bound"
      for belt in ("", "--no-leader-only", "-t 60") for short, name in (("nb", "North"), ("sb", "South"))),
    "ls -1A /etc/ovn",
    "df -m --output=avail,pcent /etc/ovn",
    "sha256sum /etc/ovn/ovnnb_db.db",
    "stat -c %s /etc/ovn/ovnsb_db.db",
    "nice gzip -c /etc/ovn/ovnnb_db.db",
    "tail -c +100 /etc/ovn/ovnnb_db.db",
    "ovn-nbctl --version",
    "head -c 100 /etc/ovn/ovnnb_db.db",
    "df --block-size=1M --output=avail,pcent /etc/ovn",
)  # fmt: skip
NODE = (
    "cat /proc/net/snmp",
    "cat /proc/net/netstat /proc/net/snmp /proc/net/snmp6 /proc/net/dev",
    "grep -m 20 'src=10.16.0.11 dst=10.16.0.12 .*dport=80 ' /proc/net/nf_conntrack",
    "cat /proc/sys/net/ipv4/ip_forward",
    "cat /proc/sys/net/ipv6/conf/all/forwarding",
    "cat /proc/sys/net/netfilter/nf_conntrack_count",
    "cat /etc/resolv.conf",
    "cat /sys/devices/system/cpu/cpu0/cpufreq/scaling_governor",
    "ls /etc/cni/net.d",
    "ip -j route show table all",
    "ps -eo comm",
    "tail -n 5 /var/log/openvswitch/ovs-vswitchd.log",
    "tar -C /var/log -cf - openvswitch",
    "find /tmp -maxdepth 1 -name openvswitch-kmod*.rpm",
    "dmesg -T",
    *(f"/usr/sbin/ip{six}tables-nft -S{table}" for six in ("", "6") for table in ("", " -t nat")),
    "iptables-legacy-save -c",
    "nft -j list table ip kube-ovn",
    "ip6tables-nft-save -c -t filter",
    "iptables-nft-save -c",
    "cat /proc/net/xfrm_stat",
    "ip -4 route show",
    "ip -j route get 100.64.0.1",
    "ip -j route get 100.64.0.1 from 10.16.0.11",
    "ip -j route get 100.64.0.1 ipproto udp dport 6081",
    "ip -j route get 100.64.0.1 from 10.16.0.11 ipproto udp dport 6081",
    "ip -4 route show table all",
    "ip -4 rule show",
    "ip -j addr show",
    "ip -d -s link show",
    "ip -6 neigh",
    "ip addr show",
    "ip xfrm policy",
    "cat /proc/net/xfrm_stat",
    "tc -s qdisc show",
    "tc -s filter show dev ovn0 ingress",
    "free -m",
    "top -b -n 1",
    *map(" ".join, LINUX["sysctl"]),
    "ss -tunlp",
    "ipset list",
    "ipset save",
    "ipvsadm -Sn",
    "ss -Hlntu",
    shlex.join(LIST_SOCKETS),
    shlex.join((*LIST_CONNTRACK, "server.default", "10.16.0.11 fd00:10:16::b")),
    shlex.join((*LIST_NFT_TABLES, "filter,nat")),
    shlex.join((*LIST_NAT_CHAINS, "iptables-nft", "common")),
    "iptables-nft -v -S -t filter",
    "tc -s filter show dev ovn0",
    "cat /proc/sys/net/ipv4/conf/all/src_valid_mark",
    "ipsec statusall",
    "gobgp neighbor",
    "ethtool -k ovn0",
    "pkill -TERM -f ^timeout\x20-k\x202\x2099[.]123456\x20",
    "/kube-ovn/kube-ovn-acl-sample listen --group-id=142",
)  # fmt: skip


DROPS = (*DROPPING, "table=8 reg0=0x8000/0x8000")
WRITES = ("tail", "-c", "1", "-F", "/etc/ovn/ovnsb_db.db")  # never ends; test_replica.py runs it
IN_PODS = ("arping -c 3 -C 1 -i eth0 10.16.0.1", "ndisc6 -q -n -r 3 -1 fd00:10:16::1 eth0")
WITH_TLS = (
    "openssl x509 -noout -dates -in /var/run/tls/cert",
    "grep -c BEGIN.CERTIFICATE /var/run/tls/cacert",
)
MAY_BE_ABSENT = {
    "/usr/sbin/ip6tables-nft", "iptables-legacy-save",
    "/usr/sbin/iptables-nft", "/kube-ovn/kube-ovn-acl-sample", "gobgp",
    "ip6tables-nft-save", "iptables-nft-save",
    "nft", "ethtool", "ipset", "ipvsadm", "ipsec",
}  # fmt: skip


def words(line: str) -> tuple[str, ...]:
    if line.startswith("pkill"):  # its pattern has blanks
        head, _, tail = line.partition("^")
        return (*head.split(), "^" + tail)
    return tuple(shlex.split(line) if line.startswith(("grep", "python3", "sh ")) else line.split())


def state(lab: RunningLab) -> list[str]:
    """What is configured and programmed; not what the daemons write of themselves all the time."""
    cluster = lab.cluster
    found = [cluster.nbctl("show"), cluster.nbctl("--columns=_uuid,match,action,priority", "list", "ACL")]
    found.append(cluster.sbctl("--columns=_uuid,match,actions,priority", "list", "Logical_Flow"))
    found.append(cluster.sbctl("--columns=logical_port,tunnel_key,type,chassis", "list", "Port_Binding"))
    for node in NODES:
        place = cluster.node_place(node.name)
        found.append(place.run("ovs-vsctl", "show").stdout)
        found.append(place.run("ovs-ofctl", "--no-stats", "--names", "dump-flows", "br-int").stdout)
    return ["\n".join(sorted(text.splitlines())) for text in found]


def test_an_example_for_every_entry() -> None:
    examples = [words(line) for line in (*CENTRAL, *NODE, *IN_PODS, *WITH_TLS)] + [
        DROPS,
        FAULT_COUNTERS,
        WRITES,
    ]
    assert not [e for e in examples if find_fixed(e) is None]
    assert not [entry.words for entry in FIXED if not any(entry.matches(e) for e in examples)]


@pytest.mark.gate
def test_they_run_and_change_nothing(running_lab: RunningLab) -> None:
    options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin")
    session = open_session(options)
    guard = guard_for("read-only")
    before, absent = state(running_lab), set[str]()
    try:
        pods = [(session.leader("nb").pod, CENTRAL[0::2]), (session.leader("sb").pod, CENTRAL[1::2])]
        pods.append((session.ovs(NODES[1].name), NODE))
        for pod, lines in pods:
            for line in lines:
                guard(words(line))
                try:
                    run = session.run(pod, words(line), timeout=20)
                except ProgramStartError:
                    absent.add(words(line)[0])
                else:
                    assert run.exit_code is not None, line
        client = find_endpoint(session, "client", "default")
        for line in IN_PODS:
            argv = ("nsenter", f"--net={pod_netns(current_model(session), client)}", *words(line))
            assert session.run_on_node(client.node, argv, timeout=20).exit_code == 0, line
        assert COMPLETE.issubset(session.run(session.ovs(NODES[1].name), DROPS).stdout.splitlines())
    finally:
        session.close()
    assert state(running_lab) == before
    assert absent <= MAY_BE_ABSENT, absent
