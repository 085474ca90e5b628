#!/usr/bin/env bash
# Open vSwitch 3.1, and 4.0 with NEWEST=1: clients of a daemon that is stuck first time out, and later fail at once with
# "Protocol error".
#
# Behaviour: each client that has timed out stays in the listen queue of the Unix socket. Once that is full, connect()
# fails with EAGAIN, which the tools report as EPROTO.
# Seen: with a paused ovsdb-server, 65 clients wait for their time limit. The next prints "Protocol error" without waiting.
# For users: the message does not mean that versions differ. A monitor that retries only slow reads less often speeds up.
. "$(dirname "$0")/scratch-ovn.sh"
install_ovn
serve sb ovn/ovn-sb.ovsschema
until [ -S "$there/sb.ctl" ]; do sleep 0.05; done

query() { ovs-appctl -T 3 -t "$there/sb.ctl" ovsdb-server/list-dbs 2>&1 || true; }

kill -STOP "${pids[0]}"
expect "clients that time out" 65 "$(for _ in $(seq 65); do query & done 2>/dev/null | grep -c '|terminating with signal 14')"
expect "the next client" "(Protocol error)" "$(query | tail -1 | grep -o '(.*)')"
kill -CONT "${pids[0]}"
sleep 1
expect "after the server has resumed" OVN_Southbound "$(query | head -1)"
