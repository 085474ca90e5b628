#!/usr/bin/env bash
# Open vSwitch 3.1.0 with its userspace datapath (DPDK) drops packets of an ordinary OVN path: a Service behind a
# gateway router with forced source NAT, between two switches with stateful ACLs (OVN 23.03.1).
#
# Behaviour: each use of connection tracking and each choice of an endpoint sends a packet through the datapath once
#   more. The userspace datapath of 3.1 drops a packet at the seventh pass, that of 3.3 and later at the ninth.
# Seen: without ACLs the packet arrives. With an allow-related ACL on each switch, it is lost: no
#   flow drops it, ovn-trace delivers it, only the counter datapath_drop_recirc_error grows.
# For users: when packets vanish on DPDK nodes though every trace delivers them, read that counter
#   (ovs-appctl coverage/read-counter datapath_drop_recirc_error), and avoid one pass: no forced source NAT, or a load
#   balancer on the switch instead of the router.
. "$(dirname "$0")/scratch-ovn.sh"
start_ovn

service_behind_gateway
plug server client

request() { send_tcp client 02:00:00:00:20:09 02:00:00:00:20:01 172.20.0.9 10.96.0.1 80; }
request
expect "packets at the server without ACLs" 1 "$(left_by server | wc -l)"

ovn-nbctl --wait=hv acl-add out from-lport 1000 ip4 allow-related -- acl-add in to-lport 1000 ip4 allow-related
ovs-appctl -t "$there/switch.ctl" dpctl/flush-conntrack
request
expect "packets at the server with ACLs that allow them" 1 "$(left_by server | wc -l)"
expect "packets that recirculated too often" 1 "$(dropped_for datapath_drop_recirc_error)"
