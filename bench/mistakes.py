"""Twenty mistakes, each made in a copy of the bundled cluster with a real ovn-northd: how many do its tests find?

The tests are those that ``ko-tui test --write`` makes from the cluster as it is. Goal: all.
"""

from __future__ import annotations

import shlex

from ko_tui.backend.commands.reach.check_files import format_baseline
from ko_tui.backend.commands.what_if.ovn_copy import OvnCopy
from ko_tui.backend.paths.reach.baseline import make_baseline
from ko_tui.backend.paths.reach.connectivity import check_connectivity
from ko_tui.backend.paths.reach.connectivity_file import parse_tests
from ko_tui.backend.paths.reach.network_state import NetworkState
from tests.support.saved import open_model

VIP = "set Load_Balancer cluster-{0}-loadbalancer vips:'\"{1}\"'='\"{2}\"'"
MISTAKES = {
    "policy removed": "pg-del np1.prod",
    "policy admits a subnet": 'set Address_Set np1.prod.ingress.allow.IPv4.0 addresses="10.16.0.0/16"',
    "policy admits nobody": "clear Address_Set np1.prod.ingress.allow.IPv4.0 addresses",
    "policy selects no pod": "clear Port_Group np1.prod ports",
    "policy allows every port": "acl-add np1.prod to-lport 2002 'outport==@np1.prod && ip4' allow-related",
    "DNS blocked": "acl-add ovn-default to-lport 2500 'ip4.dst==10.16.0.4 && udp' drop",
    "subnet blocked": "acl-add ovn-default to-lport 1005 'ip4.src==10.17.0.0/16 && ip4' drop",
    "Service without endpoints": VIP.format("tcp", "10.96.0.100:80", ""),
    "Service selects another pod": VIP.format("tcp", "10.96.0.100:80", "10.16.0.30:8080"),
    "DNS selects another pod": VIP.format("udp", "10.96.0.10:53", "10.16.0.13:53"),
    "Service not in OVN": "remove Load_Balancer cluster-tcp-loadbalancer vips '\"10.96.0.101:80\"'",
    "default route missing": "lr-route-del ovn-cluster 0.0.0.0/0 -- lr-policy-del ovn-cluster 29000",
    "source route to outside": "--policy=src-ip lr-route-add ovn-cluster 10.16.0.4/32 203.0.113.1",
    "policy route drops": "lr-policy-add ovn-cluster 31500 'ip4.dst == 10.16.0.5' drop",
    "subnet without router": "lrp-del ovn-cluster-ovn-default",
    "port disabled": "lsp-set-enabled web-1.default disabled",
    "wrong port security": "lsp-set-port-security server.default '00:00:00:00:00:01 10.16.9.9'",
    "port missing": "lsp-del coredns-7d9c4-fghij.kube-system",
    "security group too wide": "acl-add ovn.sg.sg1 to-lport 2300 'outport==@ovn.sg.sg1 && ip4' allow-related",
    "security group too narrow": "acl-del ovn.sg.sg1 to-lport",
}


def main() -> None:
    session = open_model()
    inventory = session.inventory()

    def changed(command: str) -> NetworkState:
        with OvnCopy(session) as copy:
            if command:
                copy.nbctl(shlex.split(command))
            else:
                copy.settle()
            return NetworkState(session, inventory, copy.databases())

    state = changed("")
    tests = parse_tests(format_baseline(make_baseline(state.cluster), "network.toml"), "network.toml")
    assert all(result.passed for result in check_connectivity(state.cluster, tests))
    found = 0
    for name, command in MISTAKES.items():
        state = changed(command)
        if any(result.passed is False for result in check_connectivity(state.cluster, tests)):
            found += 1
        else:
            print(f"# not found: {name}", flush=True)
        state.close()
    good = found == len(MISTAKES)
    print(f"mistakes_found {found} =={len(MISTAKES)} {'ok' if good else 'short'}", flush=True)
    session.close()


if __name__ == "__main__":
    main()
