#!/usr/bin/env bash
# OVN 26.03 and 26.09: with acl_ct_translation=true, an ACL that applies after load balancing compares the port of the
# Service, not that of the endpoint. ovn-trace does not show this.
#
# Behaviour: flows with the tag acl_ct_translation compare the original ports of the connection. In the sender's conntrack
#   zone, these are the ports before the load balancer.
# Seen: an egress rule allows TCP 8080, and a Service maps 80 to 8080. The call arrives without the option, and is dropped
#   with it. ovn-trace delivers it both times.
# For users: with this option, egress policies must allow the port of the Service too.
NEWEST=1
. "$(dirname "$0")/scratch-ovn.sh"
start_ovn

client=02:00:00:00:05:09 server=02:00:00:00:05:0a
ovn-nbctl ls-add net -- lsp-add net client -- lsp-set-addresses client "$client 10.5.0.9" \
    -- lsp-add net server -- lsp-set-addresses server "$server 10.5.0.10" \
    -- lb-add web 10.96.0.1:80 10.5.0.10:8080 -- ls-lb-add net web
ovn-nbctl --apply-after-lb acl-add net from-lport 2001 'inport == "client" && tcp.dst == 8080' allow-related
ovn-nbctl --apply-after-lb acl-add net from-lport 2000 'inport == "client" && ip' drop
plug client server

call() { # prints how many frames arrive
    local before
    before=$(left_by server | wc -l)
    ovs-appctl -t "$there/switch.ctl" dpctl/flush-conntrack
    send_tcp client $client $server 10.5.0.9 10.96.0.1 80
    echo $(($(left_by server | wc -l) - before))
}
expect "frames that arrive without the option" 1 "$(call)"
ovn-nbctl --wait=hv set NB_Global . options:acl_ct_translation=true
expect "frames that arrive with it" 0 "$(call)"
expect "ovn-trace with it" 'output("server")' "$(ovn-trace --minimal --ct=new --ct=new --ct=new net "inport == \"client\" &&
    eth.src == $client && eth.dst == $server && ip4.src == 10.5.0.9 && ip4.dst == 10.96.0.1 && ip.ttl == 64 &&
    tcp.dst == 80" | grep -o 'output("server")')"
ovn-nbctl --wait=hv --apply-after-lb acl-add net from-lport 2002 'inport == "client" && tcp.dst == 80' allow-related
expect "frames that arrive once port 80 is allowed" 1 "$(call)"
