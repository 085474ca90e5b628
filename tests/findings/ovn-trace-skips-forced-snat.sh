#!/usr/bin/env bash
# ovn-trace (OVN 23.03.1; the same code is in main of 2026) shows no source NAT for a router's lb_force_snat_ip.
#
# Behaviour: with lb_force_snat_ip a router gives traffic to a load balancer its own address as the source. Its
#   pipeline passes that setting from ingress to egress in the logical flags. Nodes keep the flags there; ovn-trace sets
#   them to zero, so the flow of lr_out_snat that needs them is never hit.
# Seen: the packet arrives with the router's address 10.5.0.1; ovn-trace ends with the client's 172.20.0.9.
# For users: do not conclude from ovn-trace that an endpoint sees the client's address, nor that an ACL which names the
#   client's address applies there. Look at a capture, or at lr_out_snat in the list of logical flows.
. "$(dirname "$0")/scratch-ovn.sh"
start_ovn

service_behind_gateway
plug server client

send_tcp client 02:00:00:00:20:09 02:00:00:00:20:01 172.20.0.9 10.96.0.1 80
expect "source address at the server" 10.5.0.1 "$(left_by server | sed 's/nw_src=\([^,]*\).*/\1/')"

traced=$(ovn-trace --ct=new --ct=new --ct=new --ct=new 'inport == "client" && eth.src == 02:00:00:00:20:09 &&
    eth.dst == 02:00:00:00:20:01 && ip4.src == 172.20.0.9 && ip4.dst == 10.96.0.1 && ip.ttl == 64 &&
    tcp.src == 40000 && tcp.dst == 80')
expect "outputs to the server in ovn-trace" 1 "$(grep -c 'output to "server"' <<<"$traced")"
expect "source translations in ovn-trace" 0 "$(grep -c 'ct_snat(10.5.0.1)' <<<"$traced" || true)"
