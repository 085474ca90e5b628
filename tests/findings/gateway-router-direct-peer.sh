#!/usr/bin/env bash
# OVN 23.03.1 (all releases before 25.03): a gateway router that is connected directly to a distributed router gets and
# sends nothing through that connection, while ovn-trace delivers.
#
# Behaviour: ovn-northd accepts the two router ports as peers and makes one of type l3gateway, the other of type patch.
#   ovn-controller before 25.03 connects only ports of the same type and silently ignores others.
# Seen: ovn-trace outputs to the server; a packet that is sent never arrives. With a switch between the routers it does.
# For users: when traffic ends silently at a gateway router of an older OVN, compare the types of both ports in
#   Port_Binding; put a switch between the routers, or upgrade to 25.03.
. "$(dirname "$0")/scratch-ovn.sh"
start_ovn

attach() { # SWITCH ROUTER MAC NETWORK
    ovn-nbctl lrp-add "$2" "$2-$1" "$3" "$4" -- lsp-add "$1" "$1-$2" -- lsp-set-type "$1-$2" router \
        -- lsp-set-addresses "$1-$2" router -- lsp-set-options "$1-$2" router-port="$2-$1"
}
ovn-nbctl ls-add in -- ls-add out -- ls-add join -- lr-add gw -- set Logical_Router gw options:chassis=node -- lr-add dr
attach out gw 02:00:00:00:20:01 172.20.0.1/24
attach in dr 02:00:00:00:05:01 10.5.0.1/24
ovn-nbctl lsp-add in server -- lsp-set-addresses server "02:00:00:00:05:0a 10.5.0.10"
ovn-nbctl lsp-add out client -- lsp-set-addresses client "02:00:00:00:20:09 172.20.0.9"
ovn-nbctl lrp-add gw gw-dr 02:00:00:00:64:01 100.64.0.1/24 peer=dr-gw -- \
    lrp-add dr dr-gw 02:00:00:00:64:02 100.64.0.2/24 peer=gw-dr -- lr-route-add gw 10.5.0.0/24 100.64.0.2
plug server client

request() { send_tcp client 02:00:00:00:20:09 02:00:00:00:20:01 172.20.0.9 10.5.0.10 80; }
request
expect "packets at the server" 0 "$(left_by server | wc -l)"
expect "outputs to the server in ovn-trace" 1 "$(ovn-trace --minimal 'inport == "client" &&
    eth.src == 02:00:00:00:20:09 && eth.dst == 02:00:00:00:20:01 && ip4.src == 172.20.0.9 && ip4.dst == 10.5.0.10 &&
    ip.ttl == 64 && tcp.dst == 80' | grep -c 'output("server")')"

ovn-nbctl lrp-del gw-dr -- lrp-del dr-gw
attach join gw 02:00:00:00:64:01 100.64.0.1/24
attach join dr 02:00:00:00:64:02 100.64.0.2/24
ovn-nbctl --wait=hv sync
request
expect "packets at the server by a switch between the routers" 1 "$(left_by server | wc -l)"
