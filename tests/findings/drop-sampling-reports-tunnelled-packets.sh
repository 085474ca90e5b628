#!/usr/bin/env bash
# OVN 22.12 and later: with drop sampling on (debug_drop_collector_set), each packet that leaves through a tunnel is
# reported as dropped too.
#
# Behaviour: ovn-controller sends a packet for another node to the tunnel, then to the table of the ports on this node. No
#   flow matches there, and the last flow samples what it drops.
# Seen: a delivered packet gives a sample whose observation point is the number of that table.
# For users: on a busy node the samples cost more than the drops. A flow of priority 1 in that table, with the action drop,
#   keeps them out.
. "$(dirname "$0")/scratch-ovn.sh"
start_ovn

ovn-nbctl ls-add net -- lsp-add net here -- lsp-set-addresses here "02:00:00:00:05:09 10.5.0.9" \
    -- lsp-add net there -- lsp-set-addresses there "02:00:00:00:05:0a 10.5.0.10"
plug here
ovn-sbctl chassis-add other geneve 127.0.0.2
ovn-sbctl lsp-bind there other
ovs-vsctl -- --id=@bridge get Bridge br-int -- create Flow_Sample_Collector_Set id=1 bridge=@bridge >/dev/null
ovn-nbctl --wait=hv set NB_Global . options:debug_drop_collector_set=1 options:debug_drop_domain_id=1

sampled() { # packets by the last flow of the table that TABLE names
    ovs-ofctl dump-flows br-int cookie=0/-1 | sed -nE 's/.*table=[1-5][0-9]?, n_packets=([0-9]+),.*priority=0 actions=sample.*/\1/p'
}
before=$(sampled)
send_tcp here 02:00:00:00:05:09 02:00:00:00:05:0a 10.5.0.9 10.5.0.10 80
expect "samples of a packet that left through the tunnel" 1 "$(($(sampled) - before))"
