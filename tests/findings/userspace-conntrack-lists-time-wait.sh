#!/usr/bin/env bash
# Open vSwitch 3.1.0 on Linux 6.1: with the userspace datapath, dpctl/dump-conntrack lists a connection as TIME_WAIT that
# has never worked, and one that is still open in one direction.
#
# Behaviour: the userspace datapath has a state for each direction. Without -m, the later of the two is printed, and
#   FIN_WAIT_2 as TIME_WAIT.
# Seen: a refused connection has no entry in the kernel, and TIME_WAIT in userspace. After the client's FIN alone, the
#   kernel has CLOSE_WAIT, and userspace TIME_WAIT.
# For users: with DPDK, TIME_WAIT does not show that a request was answered. Use -m: a connection that both ends have
#   closed has FIN_WAIT_2 in both directions.
. "$(dirname "$0")/scratch-guest.sh"

state_after() { # PORT: connect, send a FIN if that works, and print the state of the entry
    ip netns exec a /usr/bin/python3 -ISc '
import socket, sys, time
own = socket.socket()
if not own.connect_ex(("10.0.0.2", int(sys.argv[1]))):
    own.shutdown(socket.SHUT_WR)
time.sleep(1)' "$1"
    ovs-appctl dpctl/dump-conntrack zone=5 | sed -n "s/.*dport=$1),reply.*state=\([A-Z_]*\).*/\1/p"
}

start_switch
for datapath in system netdev; do
    connect_namespaces $datapath
    [ $datapath = netdev ] || start_server
    ovs-ofctl add-flow br 'priority=9,tcp,actions=ct(commit,zone=5),NORMAL'
    seen+=("$(state_after 81)" "$(state_after 80)")
done
expect "kernel: refused" "" "${seen[0]}"
expect "kernel: half closed" CLOSE_WAIT "${seen[1]}"
expect "userspace: refused" TIME_WAIT "${seen[2]}"
expect "userspace: half closed" TIME_WAIT "${seen[3]}"
