#!/usr/bin/env bash
# Open vSwitch 3.1.0 with its userspace datapath (DPDK), and OVN 23.03.1: where the conntrack zone of a pod is full, the
# pod's new connections are not refused. Their first packet passes, and a NetworkPolicy then drops the replies.
#
# Behaviour: a connection beyond the zone's limit (dpctl/ct-set-limits) is forwarded without being tracked. Its reply is
#   then new for conntrack, and meets the rules for connections to the pod instead of passing as a reply.
# Seen: with room for one connection, the reply to the first arrives, and the reply to the second does not.
# For users: drops by a policy on the return path, while the request arrives, may mean a full zone rather than a wrong policy.
#   Compare count and limit in ovs-appctl dpctl/ct-get-limits.
. "$(dirname "$0")/scratch-ovn.sh"
start_ovn

ovn-nbctl ls-add net -- lsp-add net pod -- lsp-set-addresses pod "02:00:00:00:05:09 10.5.0.9" \
    -- lsp-add net server -- lsp-set-addresses server "02:00:00:00:05:0a 10.5.0.10" \
    -- acl-add net from-lport 1001 'inport == "pod" && ip4' allow-related \
    -- acl-add net to-lport 1000 'outport == "pod" && ip4' drop
plug pod server

answer() { # TCP-PORT
    ovs-appctl -t "$there/switch.ctl" netdev-dummy/receive server "in_port(1),eth(src=02:00:00:00:05:0a,\
dst=02:00:00:00:05:09),eth_type(0x0800),ipv4(src=10.5.0.10,dst=10.5.0.9,proto=6,tos=0,ttl=64,frag=no),\
tcp(src=$1,dst=40000),tcp_flags(syn|ack)" >/dev/null
    sleep 1
}
connect() { # TCP-PORT
    send_tcp pod 02:00:00:00:05:09 02:00:00:00:05:0a 10.5.0.9 10.5.0.10 "$1"
    answer "$1"
}

zone=$(ovn-appctl -t "$there"/ovn-controller.*.ctl ct-zone-list | sed -n 's/^pod //p')
ovs-appctl -t "$there/switch.ctl" dpctl/ct-set-limits "zone=$zone,limit=1"
connect 80
expect "answers at the pod" 1 "$(left_by pod | wc -l)"
connect 81
expect "requests at the server" 2 "$(left_by server | wc -l)"
expect "answers at the pod, its zone being full" 1 "$(left_by pod | wc -l)"
