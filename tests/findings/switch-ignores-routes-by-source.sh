#!/usr/bin/env bash
# Open vSwitch 3.5.0 does not use a kernel route whose source address belongs to another device than the route does. The
# kernel does, and so did Open vSwitch 3.1.
#
# Behaviour: ovs-vswitchd copies the kernel's routes for its own tunnels, and leaves out those where the address after "src"
#   is not one of the outgoing device.
# Seen: "ip route get" finds the next hop; ovs/route/lookup prints "Not found", and with the userspace datapath (DPDK) a
#   packet for the tunnel is dropped: native tunnel routing failed. A route without "src" works.
# For users: such routes are usual where nodes announce a loopback address by BGP and use it as their tunnel address. Ping
#   between these addresses works, the tunnels do not. ovs-appctl ovs/route/add PREFIX BRIDGE GATEWAY adds the route by hand.
#   It also means that ovs/route/show is not the node's routing table.
#
# Needs root, for a network namespace of its own.
set -euo pipefail
OVS=3.5.0-1+b1
there=$(mktemp -d)
trap 'rm -rf "$there"' EXIT
"$(dirname "$0")/../unpack-packages" trixie "$there/root" openvswitch-common=$OVS openvswitch-switch=$OVS libc6 \
    libssl3t64 libunbound8 libxdp1 libbpf1 libevent-2.1-7t64 libelf1t64 libnuma1 zlib1g libzstd1

# In the namespaces: a node that has 192.0.2.1 on its bridge uplink and 198.51.100.1 on a device of its own, and two tunnels:
# to 203.0.113.7 by a route with that second address as its source, and to 10.9.0.7 by a route without one.
node='
mount -t overlay overlay -o "lowerdir=$1/root/usr:/usr" /usr
cd "$1"
export OVS_RUNDIR="$1"
ovsdb-tool create db /usr/share/openvswitch/vswitch.ovsschema
ovsdb-server db --remote=punix:db.sock --unixctl="$1/db.ctl" --no-chdir -vconsole:off &
until [ -S db.sock ]; do sleep 0.1; done
vsctl() { ovs-vsctl --db=unix:db.sock "$@"; }
vsctl --no-wait init
ovs-vswitchd "unix:$1/db.sock" --disable-system --unixctl="$1/switch.ctl" --no-chdir -vconsole:off &
vsctl add-br uplink -- set bridge uplink datapath_type=netdev -- add-br br0 -- set bridge br0 datapath_type=netdev
ip link add own type veth peer name own-end
for name in uplink own own-end; do ip link set $name up; done
ip address add 192.0.2.1/24 dev uplink
ip address add 198.51.100.1/32 dev own
ip route add 203.0.113.0/24 via 192.0.2.254 src 198.51.100.1
ip route add 10.9.0.0/16 via 192.0.2.254
for remote in 203.0.113.7 10.9.0.7; do
    vsctl --if-exists del-port tunnel -- add-port br0 tunnel \
        -- set interface tunnel type=geneve options:remote_ip=$remote ofport_request=9
    ovs-ofctl add-flow "$1/br0.mgmt" actions=output:9
    echo "$remote, kernel: $(ip route get $remote | head -n 1)"
    echo "$remote, switch: $(ovs-appctl -t "$1/switch.ctl" ovs/route/lookup $remote 2>&1 | head -n 1)"
    ovs-appctl -t "$1/switch.ctl" ofproto/trace br0 in_port=LOCAL | grep -E "routing|neighbor|tunneling"
done
kill %1 %2
'
seen=$(unshare --net --mount bash -euc "$node" - "$there")
echo "$seen"
case $seen in
*"203.0.113.7 via 192.0.2.254"*"switch: Not found"*"routing failed"*"10.9.0.7, switch: src 192.0.2.1"*"neighbor cache miss"*) ;;
*) echo "This has changed: the switch had no route to 203.0.113.7, and asked for the next hop to 10.9.0.7." >&2 && exit 1 ;;
esac
