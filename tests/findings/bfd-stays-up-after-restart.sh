#!/usr/bin/env bash
# OVN 23.03, and 26.09 with NEWEST=1: a BFD session stays "up" if its next hop fails while ovn-controller restarts.
#
# Behaviour: a new ovn-controller starts each session as down, and writes the status only when it changes.
# Seen: 35 s after the restart the table has "up" and the route is in use, though no BFD packet has arrived.
# For users: traffic goes to a dead next hop. Setting the status to down by hand corrects it.
. "$(dirname "$0")/scratch-ovn.sh"
start_ovn

routes() { ovn-sbctl lflow-list gw | grep -c 'ip4.dst == 192.0.2.0/24)' || true; }

ovn-nbctl ls-add net
router_on net gw 02:00:00:00:00:01 10.0.2.1/24
bfd_peer net hop 02:00:00:00:02:02 10.0.2.2 02:00:00:00:00:01 10.0.2.1
ovn-nbctl --bfd lr-route-add gw 192.0.2.0/24 10.0.2.2 gw-net
ovn-nbctl --wait=hv sync
sleep 20
expect "with a next hop" up "$(bfd_status 10.0.2.2)"

ovn-appctl -t "$there"/ovn-controller.*.ctl exit --restart
ovs-vsctl set interface hop-peer bfd:enable=false
ovn-controller "unix:$there/db.sock" --no-chdir -vconsole:off &
pids+=($!)
sleep 35
expect "without it, after the restart" up "$(bfd_status 10.0.2.2)"
expect "flows of the route" 1 "$(routes)"
expect "BFD packets since the restart" n_packets=0 \
    "$(ovs-ofctl dump-flows br-int udp,nw_dst=10.0.2.1,tp_dst=3784 | grep -o 'n_packets=[0-9]*')"

ovn-sbctl set BFD "$(ovn-sbctl --bare --columns=_uuid find BFD dst_ip=10.0.2.2)" status=down
sleep 3
expect "flows of the route after setting it down" 0 "$(routes)"
ovs-vsctl set interface hop-peer bfd:enable=true
sleep 20
expect "when the next hop is back" up "$(bfd_status 10.0.2.2)"
