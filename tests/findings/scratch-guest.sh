# Sourced by the scripts that need the kernel datapath. The script then runs again as root, in QEMU without a network.
# There it has Debian 12's kernel and Open vSwitch, and the namespaces a (10.0.0.1) and b (10.0.0.2).
. "$(dirname "$0")/scratch-ovn.sh"
if [ -z "${IN_GUEST:-}" ]; then
    install_ovn
    GUEST="$there/guest" KERNEL_PACKAGE=linux-image-6.1.0-61-amd64 "$(dirname "$0")/../in-guest" \
        env IN_GUEST="$there/root" PATH="$PATH:/usr/sbin:/sbin" LD_LIBRARY_PATH="$LD_LIBRARY_PATH" bash "$(realpath "$0")"
    exit
fi
export OVS_RUNDIR="$there"

start_switch() {
    modprobe -a openvswitch tun
    ln -s "$IN_GUEST" "$there/root"
    serve db openvswitch/vswitch.ovsschema
    until [ -S "$there/db.sock" ]; do sleep 0.2; done
    ovs-vsctl --no-wait init
    ovs-vswitchd --no-chdir --pidfile -vconsole:off &
    pids+=($!)
}

# Join the two namespaces by a new bridge: connect_namespaces system|netdev
connect_namespaces() {
    local number=0 name
    ovs-vsctl --if-exists del-br br
    ovs-vsctl add-br br -- set bridge br datapath_type="$1"
    for name in a b; do
        if [ ! -e "/run/netns/$name" ]; then
            ip netns add $name
            ip link add "to-$name" up type veth peer name eth0 netns $name
            ip -n $name address add "10.0.0.$((++number))/24" dev eth0
            ip -n $name link set eth0 up
            ip netns exec $name ethtool -K eth0 tx off >/dev/null
        fi
        ovs-vsctl add-port br "to-$name"
    done
}

# Listen on TCP 80 in b, and never close a connection.
start_server() {
    ip netns exec b /usr/bin/python3 -ISc 'import signal, socket; s = socket.create_server(("", 80), backlog=99); signal.pause()' &
    pids+=($!)
    until ip netns exec b ss -Hlt | grep -q .; do sleep 0.2; done
}
