#!/usr/bin/env bash
# Linux 6.1 with Open vSwitch 3.1.0: the module openvswitch turns on connection tracking in every network namespace.
#
# Behaviour: a namespace without any firewall rule tracks its own connections, although no flow has the action ct.
#   nf_conntrack_max applies to each of these tables separately.
# Seen: with a limit of 10, the client's 11th connection times out. The node's table is empty, and has no drop.
# For users: a pod can fill its own table, and then lose packets before they reach Open vSwitch. The node's counters do not
#   show that. Read /proc/sys/net/netfilter/nf_conntrack_count and /proc/net/stat/nf_conntrack in the pod.
. "$(dirname "$0")/scratch-guest.sh"

entries() { "$@" cat /proc/sys/net/netfilter/nf_conntrack_count; }
drops() { echo $((16#$("$@" awk 'NR == 2 { print $11 }' /proc/net/stat/nf_conntrack))); }
in_a() { ip netns exec a "$@"; }

modprobe nf_conntrack
ip netns add alone
ip -n alone link set lo up
ip netns exec alone ping -c 1 127.0.0.1 >/dev/null
expect "entries after a ping, with nf_conntrack alone" 0 "$(entries ip netns exec alone)"
start_switch
ip netns exec alone ping -c 1 127.0.0.1 >/dev/null
expect "entries after a ping, with openvswitch" 1 "$(entries ip netns exec alone)"

connect_namespaces system
start_server
sysctl -qw net.netfilter.nf_conntrack_max=10
expect "connections of 11 that work" 10 "$(in_a /usr/bin/python3 -ISc '
import socket
sockets = [socket.socket() for _ in range(11)]
for each in sockets:
    each.settimeout(3)
print(sum(not each.connect_ex(("10.0.0.2", 80)) for each in sockets))')"
expect "drops in the client" yes "$([ "$(drops in_a)" -gt 0 ] && echo yes)"
expect "entries and drops of the node" "0 0" "$(entries) $(drops)"
