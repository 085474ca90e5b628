#!/usr/bin/env bash
# OVN 26.09: a health check from the gateway's address cuts the subnet off, unless the router has the load balancer too.
#
# Behaviour: the switch answers ARP for the source of a check with the MAC address in Service_Monitor.
# Seen: pods learn that address for their gateway, and their packets are lost. In 23.03 also with it on the router.
# For users: give a health check an address that is otherwise unused.
NEWEST=1
. "$(dirname "$0")/scratch-ovn.sh"
start_ovn
ovn-nbctl ls-add net -- lsp-add net server -- lsp-set-addresses server "02:00:00:00:05:0a 10.5.0.10" \
    -- lb-add web 10.96.0.1:80 10.5.0.10:8080 -- ls-lb-add net web
ovn-nbctl ls-add far -- lsp-add far client -- lsp-set-addresses client "02:00:00:00:06:0a 10.6.0.10"
router_on net gw 02:00:00:00:05:01 10.5.0.1/24
router_on far gw 02:00:00:00:06:01 10.6.0.1/24
ovn-nbctl remove Logical_Router gw options chassis
plug server client

gateway_mac() {
    ovs-appctl -t "$there/switch.ctl" netdev-dummy/receive server "in_port(1),eth(src=02:00:00:00:05:0a,dst=ff:ff:ff:ff:ff:ff),\
eth_type(0x0806),arp(sip=10.5.0.10,tip=10.5.0.1,op=1,sha=02:00:00:00:05:0a,tha=00:00:00:00:00:00)" >/dev/null
    sleep 1
    ovs-ofctl parse-pcap "$there/server.pcap" | sed -n 's/.*arp_op=2,arp_sha=\([^,]*\).*/\1/p' | tail -n 1
}

delivered() { # TCP-PORT
    ovn-nbctl --wait=hv sync
    send_tcp server 02:00:00:00:05:0a "$(gateway_mac)" 10.5.0.10 10.6.0.10 "$1"
    left_by client | grep -c "tp_dst=$1" || true
}

expect "packets to another subnet" 1 "$(delivered 81)"
ovn-nbctl -- --id=@check create Load_Balancer_Health_Check 'vip="10.96.0.1:80"' -- add Load_Balancer web health_check @check \
    -- set Load_Balancer web 'ip_port_mappings={"10.5.0.10"="server:10.5.0.1"}' >/dev/null
expect "with the health check" 0 "$(delivered 82)"
ovn-nbctl lr-lb-add gw web
expect "with the load balancer on the router too" 1 "$(delivered 83)"
expect "MAC address of the check" 02:00:00:00:05:01 "$(ovn-sbctl --bare --columns=src_mac list Service_Monitor)"
