#!/bin/sh
# kubelet.sh DIRECTORY NODE CGROUP...: run containerd and a kubelet, in new mount, cgroup and UTS namespaces.
# They see only the given cgroups, and cannot write to the machine's kernel settings.
set -eu
cd "$1"
node=$2
shift 2
for cgroup; do
    mount --bind "$cgroup" "$(stat -c %m "$cgroup")"
done
for directory in /run /var/lib /var/log; do
    mount -t tmpfs tmpfs $directory
done
mount --bind -o ro /proc/sys /proc/sys
# A kubelet starts only with these values.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" > "$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
done
containerd --config containerd.toml &
until [ -S /run/containerd/containerd.sock ]; do kill -0 $!; sleep 0.1; done
ctr -n k8s.io images import --snapshotter native image.tar
exec kubelet --config kubelet.json --hostname-override "$node"
