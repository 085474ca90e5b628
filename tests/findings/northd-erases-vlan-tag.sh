#!/usr/bin/env bash
# OVN 26.09: ovn-northd erases the tag of a localnet port unless tag_request is set. 26.03.1 keeps it.
#
# Behaviour: ovn-northd derives tag from tag_request alone. By its source, since 26.03.2 (commit cbb71611b).
# Seen: after tag=100 the column is empty again. After tag_request=100 it has 100.
# For users: Kube-OVN 1.16 writes only tag, so with this OVN its underlay subnets would be untagged.
NEWEST=1
. "$(dirname "$0")/scratch-ovn.sh"
start_ovn

ovn-nbctl ls-add net -- lsp-add net uplink -- lsp-set-type uplink localnet
for setting in "tag=100 []" "tag_request=100 100"; do
    ovn-nbctl --wait=sb set Logical_Switch_Port uplink "${setting% *}"
    expect "tag after ${setting% *}" "${setting#* }" "$(ovn-nbctl get Logical_Switch_Port uplink tag)"
done
