# Sourced by the scripts here: a scratch OVN with one node, from Debian 12's packages, in a temporary folder.
# Open vSwitch runs with its userspace datapath and dummy interfaces: no root, no kernel module, nothing on a network.
set -euo pipefail
OVN=23.03.1-1~deb12u2 OVS=3.1.0-2+deb12u1
there=$(mktemp -d)
pids=()
finish() {
    [ ${#pids[@]} = 0 ] || kill "${pids[@]}" 2>/dev/null || true
    rm -rf "$there"
}
trap finish EXIT

# With NEWEST=1: OVN 26.09 from Debian experimental. Its programs run through the C library that they were built with.
install_newest_ovn() {
    local ovn=26.09.0-1 ovs=4.0.0-2+b1 libraries="$there/root/usr/lib/$(uname -m)-linux-gnu" program
    "${BASH_SOURCE[0]%/*}/../unpack-packages" sid+experimental "$there/root" ovn-common=$ovn ovn-central=$ovn \
        ovn-host=$ovn openvswitch-common=$ovs openvswitch-switch=$ovs libc6 libssl3t64 libssl4 libcap-ng0 libudev1 \
        libunbound8 libxdp1 libbpf1 libevent-2.1-7t64 libelf1t64 libnuma1 zlib1g libzstd1
    mkdir "$there/bin"
    for program in "$there"/root/usr/{bin,sbin,lib/openvswitch-switch}/ov[ns]*; do
        printf '#!/bin/sh\nexec %s --library-path %s %s "$@"\n' "$libraries"/ld-linux*.so.? "$libraries" "$program" \
            >"$there/bin/${program##*/}"
    done
    chmod +x "$there"/bin/*
    export PATH="$there/bin:$PATH"
}

install_ovn() {
    export OVS_RUNDIR="$there" OVN_RUNDIR="$there" OVN_NB_DB="unix:$there/nb.sock" OVN_SB_DB="unix:$there/sb.sock"
    [ -z "${NEWEST:-}" ] || { install_newest_ovn; return; }
    "${BASH_SOURCE[0]%/*}/../unpack-packages" bookworm "$there/root" ovn-common=$OVN ovn-central=$OVN ovn-host=$OVN \
        openvswitch-common=$OVS openvswitch-switch=$OVS libunbound8 libxdp1 libbpf1 libevent-2.1-7 libnuma1 libelf1
    export PATH="$there/root/usr/bin:$there/root/usr/sbin:$there/root/usr/lib/openvswitch-switch:$PATH"
    export LD_LIBRARY_PATH="$there/root/usr/lib/$(uname -m)-linux-gnu"
}

serve() { # NAME SCHEMA
    ovsdb-tool create "$there/$1.db" "$there/root/usr/share/$2"
    ovsdb-server "$there/$1.db" --remote="punix:$there/$1.sock" --unixctl="$there/$1.ctl" --no-chdir -vconsole:off &
    pids+=($!)
}

start_ovn() {
    install_ovn
    serve nb ovn/ovn-nb.ovsschema
    serve sb ovn/ovn-sb.ovsschema
    serve db openvswitch/vswitch.ovsschema
    for name in nb sb db; do until [ -S "$there/$name.sock" ]; do sleep 0.05; done; done
    ovs-vsctl --no-wait init
    ovs-vswitchd "unix:$there/db.sock" --enable-dummy --disable-system --unixctl="$there/switch.ctl" --no-chdir -vconsole:off &
    pids+=($!)
    ovn-northd --no-chdir --unixctl="$there/northd.ctl" -vconsole:off &
    pids+=($!)
    ovn-nbctl init
    ovs-vsctl set open . external-ids:system-id=node external-ids:ovn-remote="$OVN_SB_DB" \
        external-ids:ovn-encap-type=geneve external-ids:ovn-encap-ip=127.0.0.1 \
        -- add-br br-int -- set bridge br-int datapath_type=dummy fail-mode=secure
    ovn-controller "unix:$there/db.sock" --no-chdir -vconsole:off &
    pids+=($!)
}

# A client on switch out, a gateway router with the Service 10.96.0.1:80 and forced source NAT, its server on switch in.
service_behind_gateway() {
    ovn-nbctl ls-add in -- ls-add out -- lr-add gw -- set Logical_Router gw options:chassis=node \
        options:lb_force_snat_ip=router_ip
    ovn-nbctl lrp-add gw gw-in 02:00:00:00:05:01 10.5.0.1/24 -- lrp-add gw gw-out 02:00:00:00:20:01 172.20.0.1/24
    for switch in in out; do
        ovn-nbctl lsp-add $switch $switch-gw -- lsp-set-type $switch-gw router -- lsp-set-addresses $switch-gw router \
            -- lsp-set-options $switch-gw router-port=gw-$switch
    done
    ovn-nbctl lsp-add in server -- lsp-set-addresses server "02:00:00:00:05:0a 10.5.0.10"
    ovn-nbctl lsp-add out client -- lsp-set-addresses client "02:00:00:00:20:09 172.20.0.9"
    ovn-nbctl lb-add web 10.96.0.1:80 10.5.0.10:8080 -- lr-lb-add gw web
}

# A gateway router gets the port ROUTER-SWITCH: router_on SWITCH ROUTER MAC NETWORK ...
router_on() {
    ovn-nbctl --may-exist lr-add "$2" -- set Logical_Router "$2" options:chassis=node -- lrp-add "$2" "$2-$1" "${@:3}" \
        -- lsp-add "$1" "$1-$2" -- lsp-set-type "$1-$2" router -- lsp-set-addresses "$1-$2" router \
        -- lsp-set-options "$1-$2" router-port="$2-$1"
}

# A next hop that runs the BFD of Open vSwitch, on another bridge: bfd_peer SWITCH PORT MAC ADDRESS ROUTER-MAC ROUTER-ADDRESS
bfd_peer() {
    ovn-nbctl lsp-add "$1" "$2" -- lsp-set-addresses "$2" "$3 $4"
    plug "$2"
    ovs-vsctl set interface "$2" options:pstream="punix:$there/$2.wire"
    ovs-vsctl --may-exist add-br peers -- set bridge peers datapath_type=dummy fail-mode=secure \
        -- add-port peers "$2-peer" -- set interface "$2-peer" type=dummy options:stream="unix:$there/$2.wire" \
        bfd:enable=true bfd:bfd_local_src_mac="$3" bfd:bfd_src_ip="$4" bfd:bfd_local_dst_mac="$5" bfd:bfd_dst_ip="$6"
}

bfd_status() { ovn-sbctl --bare --columns=status find BFD dst_ip="$1"; } # NEXT-HOP

# Ports get a wire whose outgoing frames are kept: plug PORT ...
plug() {
    for port; do
        ovs-vsctl add-port br-int "$port" -- set interface "$port" type=dummy \
            options:tx_pcap="$there/$port.pcap" external-ids:iface-id="$port"
    done
    ovn-nbctl --wait=hv sync
    ovn-appctl -t "$there"/ovn-controller.*.ctl recompute
    ovn-nbctl --wait=hv sync
}

send_tcp() { # PORT MAC-FROM MAC-TO IP-FROM IP-TO TCP-PORT
    ovs-appctl -t "$there/switch.ctl" netdev-dummy/receive "$1" "in_port(1),eth(src=$2,dst=$3),eth_type(0x0800),\
ipv4(src=$4,dst=$5,proto=6,tos=0,ttl=64,frag=no),tcp(src=40000,dst=$6),tcp_flags(syn)" >/dev/null
    sleep 1
}

left_by() { ovs-ofctl parse-pcap "$there/$1.pcap" | grep -o 'nw_src=.*' || true; } # PORT: the frames that left there

dropped_for() { ovs-appctl -t "$there/switch.ctl" coverage/read-counter "$1"; }

expect() { # WHAT WANTED SEEN
    echo "$1: $3"
    [ "$2" = "$3" ] || { echo "This has changed: it was '$2'." >&2; exit 1; }
}
