"""Faults of the kernel datapath with offloads on, and healthy connections that look suspicious.

Each has a real connection as its ground truth.
"""

from dataclasses import replace

from tests.support.faults import (
    kernel_healthy,
    kernel_interface_faults,
    kernel_node_faults,
    kernel_port_faults,
    kernel_reported_faults,
    kernel_silent_faults,
)

# The finding that states the cause of each fault.
_KEYS = {
    "a chaos experiment has left its packet loss": "kernel.qdisc",
    "a redirect to a sidecar that does not run": "follow.iptables_redirect",
    "one endpoint has opened its port only for IPv4": "kernel.firewall",
    "a rate limit with a burst smaller than a write": "follow.policing",
    "the node's end of a veth has a small MTU": "follow.port_mtu",
    "a forgotten loss annotation, over IPv6": "kernel.qdisc",
    "the bandwidth plugin's device is down": "follow.filter_or_switch",
    "a pod has reached the limit of its conntrack zone": "node.conntrack_zone_full",
    "a stale tunnel port has the address of a node": "chassis.tunnel",
    "a node has no memory for fragments": "follow.reassembly",
    "the tunnel device is down": "chassis.tunnel_device",
    "a download from a node whose NIC has a lower MTU than at installation": "mtu.ovn0",
    "firewalld rejects the tunnel": "kernel.firewall",
    "the client's node accepts only known ports": "kernel.firewall",
    "a protection against UDP floods limits the tunnel": "kernel.firewall",
    "Tailscale drops the addresses of the join subnet": "kernel.firewall",
    "iptables-legacy drops what iptables-nft accepts for a node port": "kernel.firewall",
    "the conntrack table of a node is full": "follow.conntrack_full",
    "no route to the tunnel address": "kernel.rejecting_route",
    "a Docker network overlaps the nodes' network": "kernel.wrong_route",
    "strict reverse path filter with a second NIC": "kernel.reverse_path",
    "a cloud agent's source route hides the routes to pods": "kernel.wrong_route",
    "one node still requires IPsec": "follow.ipsec_required",
    "IPsec has no security association for the replies": "follow.ipsec_one_side",
    "another CNI has left a tc filter on the NIC": "kernel.tc_filter",
    "the NIC's queue for the tunnel overflows": "kernel.qdisc",
    "MTU black hole at the first write": "follow.mtu",
    "one link of a bundle is dead": "follow.wire_some",
    "a static ARP entry outlives a node's NIC": "kernel.wrong_neighbour",
    "tunnel packets arrive with a bad checksum": "follow.tunnel_checksum",
    "a Service's external IP is the address of a node": "kernel.wrong_route",
    "a VPN sidecar takes the route to the DNS Service": "kernel.wrong_route",
    "replies to a node are larger than the MTU of ovn0": "follow.ovn0_mtu",
    "packets from outside are larger than the pod's MTU": "follow.sender_mtu",
    "kube-proxy drops replies that return by another node": "kernel.firewall",
    "a flow is older than the rule that masquerades it": "follow.not_masqueraded",
    "tunnel packets leave with a second address of the node": "follow.tunnel_source",
    "an accepted VPN route takes the replies to a node": "kernel.wrong_route",
    "the route to a node has a lower MTU than the NIC": "follow.route_mtu",
    "a receiver has lost its IPsec key": "follow.ipsec_no_state",
    "two nodes have different IPsec keys": "follow.ipsec_error",
    "a VPN's packet mark has the kubelet's drop bit": "kernel.firewall",
    "the receive buffer of a log collector is full": "follow.receive_buffer",
    "the pod's end of a veth has a small MTU": "follow.pod_mtu",
    "the network loses a fifth of an upload": "follow.wire_some",
    "a tc filter is left on the tunnel device": "kernel.tc_filter",
    "a host port takes the tunnel's port": "follow.tunnel_dnat",
    "a pod has changed its MAC address": "pod.mac",
    "a node has a stale MAC address for the join gateway": "kernel.wrong_neighbour",
    "a packet mark sends the tunnel to another routing table": "kernel.wrong_route",
    "forwarding is off on the NIC alone": "kernel.no_forwarding",
    "a policer on the NIC loses part of an upload": "kernel.tc_filter",
    "netem in the client loses part of an upload": "follow.checksum_netem",
    "a client's firewall drops the replies": "kernel.firewall",
}

FAULTS = tuple(
    replace(fault, key=_KEYS[fault.name])
    for fault in (
        *kernel_port_faults.FAULTS,
        *kernel_node_faults.FAULTS,
        *kernel_reported_faults.FAULTS,
        *kernel_silent_faults.FAULTS,
        *kernel_interface_faults.FAULTS,
    )
)
HEALTHY = (
    *kernel_healthy.HEALTHY,
    *kernel_reported_faults.HEALTHY,
    *kernel_silent_faults.HEALTHY,
    *kernel_interface_faults.HEALTHY,
)
