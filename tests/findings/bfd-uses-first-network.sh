#!/usr/bin/env bash
# OVN 23.03, and 26.09 with NEWEST=1: BFD packets leave a router port from its first address, whatever the next hop.
#
# Behaviour: ovn-controller takes the first network of the port, and the database sorts the networks as text.
# Seen: with 10.0.2.1/24 and 10.0.10.1/24 on one port, the packets to 10.0.2.2 come from 10.0.10.1.
# For users: the session to a next hop that checks the sender, such as FRR 8.4, stays down. Open vSwitch does not check.
. "$(dirname "$0")/scratch-ovn.sh"
start_ovn

ovn-nbctl ls-add net
router_on net gw 02:00:00:00:00:01 10.0.2.1/24 10.0.10.1/24
bfd_peer net hop 02:00:00:00:02:02 10.0.2.2 02:00:00:00:00:01 10.0.2.1
ovn-nbctl --wait=hv --bfd lr-route-add gw 192.0.2.0/24 10.0.2.2 gw-net
sleep 20
expect "addresses of the BFD packets" nw_src=10.0.10.1,nw_dst=10.0.2.2 "$(left_by hop | cut -d, -f1,2 | sort -u)"
expect "session to Open vSwitch" up "$(bfd_status 10.0.2.2)"
