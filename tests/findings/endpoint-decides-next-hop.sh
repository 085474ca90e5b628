#!/usr/bin/env bash
# OVN 23.03.1 with Open vSwitch 3.1.0 (userspace datapath): a Service's endpoints are reached by ECMP routes with two
# next hops. The choice of the endpoint also decides the next hop.
#
# Behaviour: a packet is hashed once on a node, and every later choice there uses the same hash. A load balancer with two
#   endpoints and a route with two next hops then always make the same choice.
# Seen: 64 connections to the endpoints' own addresses: each endpoint gets some by both next hops. 64 connections to the
#   Service: each endpoint gets all of its connections by one next hop. OVN 26.03.1 with Open vSwitch 4.0.0 does the same.
# For users: when one next hop fails, half of the connections to a Service are lost, and all of them are those to one
#   endpoint. This endpoint looks broken, but it responds to half of the connections that are made to it directly.
. "$(dirname "$0")/scratch-ovn.sh"
start_ovn

ovn-nbctl ls-add clients -- ls-add hops -- lr-add router
ovn-nbctl lrp-add router to-clients 02:00:00:00:01:01 10.1.0.1/24 -- lrp-add router to-hops 02:00:00:00:02:01 10.2.0.1/24
for switch in clients hops; do
    ovn-nbctl lsp-add $switch $switch-up -- lsp-set-type $switch-up router -- lsp-set-addresses $switch-up router \
        -- lsp-set-options $switch-up router-port=to-$switch
done
ovn-nbctl lsp-add clients client -- lsp-set-addresses client "02:00:00:00:01:0a 10.1.0.10"
for hop in 1 2; do
    ovn-nbctl lsp-add hops hop$hop -- lsp-set-addresses hop$hop "02:00:00:00:02:1$hop 10.2.0.1$hop"
    ovn-nbctl --ecmp lr-route-add router 10.3.0.0/24 10.2.0.1$hop
done
ovn-nbctl lb-add web 10.96.0.1:80 10.3.0.10:80,10.3.0.20:80 -- ls-lb-add clients web
plug client hop1 hop2

connect() { # ADDRESS FIRST-PORT: 64 connections from different ports
    for port in $(seq "$2" $(($2 + 63))); do
        ovs-appctl -t "$there/switch.ctl" netdev-dummy/receive client "in_port(1),eth(src=02:00:00:00:01:0a,\
dst=02:00:00:00:01:01),eth_type(0x0800),ipv4(src=10.1.0.10,dst=$1,proto=6,tos=0,ttl=64,frag=no),\
tcp(src=$port,dst=80),tcp_flags(syn)" >/dev/null
    done
    sleep 1
}
ways() { # how many of the four pairs of next hop and endpoint packets have taken
    for hop in hop1 hop2; do left_by $hop | grep -o 'nw_dst=[0-9.]*' | sort -u; done | wc -l
}

connect 10.96.0.1 40000
expect "pairs of next hop and endpoint, to the Service" 2 "$(ways)"
connect 10.3.0.10 41000
connect 10.3.0.20 42000
expect "pairs of next hop and endpoint, to the endpoints themselves" 4 "$(ways)"
