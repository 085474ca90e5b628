"""Record what the programs of a Debian suite print for the fixed commands: ``python -m ... SUITE``, as root.

The programs run in a network namespace of their own, which has no way out. The suites stand in for Kube-OVN's images:
bookworm and trixie lie on both sides of Ubuntu 24.04 (1.14 to 1.16), trixie and forky of Ubuntu 26.04 (1.17).
"""

import json
import os
import shlex
import socket
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

from ko_tui.backend.access.guard.tables import LIST_NAT_CHAINS, LIST_NFT_TABLES, LIST_SOCKETS

FOLDER = Path(__file__).parents[1] / "fixtures" / "programs"
SUITES = ("bookworm", "trixie", "forky")
_SHARED = """iproute2 libc6 libsystemd0 libselinux1 libpcre2-8-0 libgcc-s1 libcap2 libbpf1 libelf1t64 libmnl0
    libtirpc3t64 libssl3t64 libzstd1 zlib1g iptables libxtables12 libnftnl11 libip4tc2 libip6tc2 ipset
    libipset13t64 nftables libnftables1 libjansson4 libgmp10 libedit2 ethtool openssl procps
    libonig5 rust-coreutils"""
_PACKAGES = {"trixie": f"{_SHARED} libproc2-0", "forky": f"{_SHARED} libproc2-1"}  # bookworm is this machine
_PROGRAMS = "ip ss tc ipset nft ethtool openssl ps sysctl iptables-nft iptables-nft-save iptables-legacy-save"
_COREUTILS = "cat df head ls nice sha256sum stat tail timeout"
_SETUP = """set -e
ip link set lo up
ip link add eth0 mtu 1400 address 02:00:00:00:00:01 type veth peer name peer0 address 02:00:00:00:00:02
ip link set eth0 up; ip link set peer0 up
ip addr add 10.16.0.2/16 dev eth0; ip addr add fd00::2/64 dev eth0 nodad
ip route add default via 10.16.0.1 mtu 1300; ip route add blackhole 10.99.0.0/16
ip route add 10.98.0.0/16 table 7 nexthop via 10.16.0.3 nexthop via 10.16.0.4
ip rule add pref 100 fwmark 0x90001/0x90001 ipproto tcp dport 80 lookup 7
ip neigh add 10.16.0.1 lladdr 02:00:00:00:00:09 dev eth0
ip xfrm policy add src 10.16.0.2 dst 10.97.0.0/16 dir out action block
tc qdisc add dev eth0 root tbf rate 1mbit burst 32kbit latency 400ms
ipset create ovn40subnets hash:net; ipset add ovn40subnets 10.16.0.0/16
iptables-nft -t nat -A POSTROUTING -m set --match-set ovn40subnets src -j MASQUERADE --random-fully
iptables-nft -A INPUT -p tcp --dport 81 -m conntrack --ctstate NEW -j DROP
nft 'add table inet own; add chain inet own in { type filter hook input priority 0; }'
nft 'add rule inet own in udp dport 53 drop'
mount -t tmpfs -o size=64m none /mnt; mkdir /mnt/up /mnt/work
mount -t overlay -o lowerdir=/etc,upperdir=/mnt/up,workdir=/mnt/work none /etc; mkdir -p /etc/ovn
mount -t tmpfs -o size=64m none /etc/ovn; printf 0123456789 > /etc/ovn/ovnnb_db.db
mount -t tmpfs none /run; mkdir /run/tls
openssl req -x509 -newkey rsa:2048 -nodes -keyout /dev/null -subj /CN=x -days 10 -out /run/tls/cert 2>/dev/null
"""
_LINES = """ip addr show; ip link show; ip -4 route show table all; ip -6 route show table all; ip -4 rule show
ip -4 neigh; ip -4 netconf; ip -6 netconf; ip xfrm policy; ip -j route get 192.0.2.1; ss -Hlntu; tc -s qdisc show
ipset save
iptables-nft-save -c; iptables-nft-save -c -t nat; iptables-nft -v -S -t filter; iptables-legacy-save -c
nft -j list table inet own; ethtool -k eth0; ethtool -i eth0; cat /proc/sys/net/ipv4/ip_default_ttl
cat /proc/net/netstat /proc/net/snmp /proc/net/snmp6 /proc/net/dev; openssl x509 -noout -dates -in /var/run/tls/cert
df -m --output=avail,pcent /etc/ovn; df --block-size=1M --output=avail,pcent /etc/ovn; ls -1A /etc/ovn
stat -c %s /etc/ovn/ovnnb_db.db; sha256sum /etc/ovn/ovnnb_db.db; head -c 3 /etc/ovn/ovnnb_db.db
tail -c +8 /etc/ovn/ovnnb_db.db"""
COMMANDS = {
    "sockets": LIST_SOCKETS,  # first: a timer must be running
    "nft tables": (*LIST_NFT_TABLES, "filter,nat"),
    "nat chains": (*LIST_NAT_CHAINS, "iptables-nft", "common"),
    **{line.strip(): tuple(line.split()) for line in _LINES.replace("\n", ";").split(";")},
}
_VERSIONS = (
    "ss -V",
    "df --version",
    "iptables-nft -V",
    "nft -v",
    "ipset -v",
    "ethtool --version",
    "openssl version",
)


def _write_wrappers(root: Path) -> Path:
    """Return a folder with a script for each program, which runs it with the libraries of its suite."""
    libraries = next(root.glob("usr/lib/*-linux-gnu"))
    loader = f"{next(libraries.glob('ld-linux-*'))} --library-path {libraries}"
    lines = {name: f"{root}/usr/bin/coreutils {name}" for name in _COREUTILS.split()}
    for name in _PROGRAMS.split():
        lines[name] = (
            f"--argv0 {name} {next(path for path in root.glob(f'usr/*bin/{name}') if path.is_file())}"
        )
    folder = root / "wrappers"
    folder.mkdir()
    for name, line in lines.items():
        (folder / name).write_text(
            f'#!/bin/sh\nXTABLES_LIBDIR={libraries}/xtables exec {loader} {line} "$@"\n'
        )
        (folder / name).chmod(0o755)
    return folder


def _run(argv: tuple[str, ...]) -> dict[str, object]:
    done = subprocess.run(("timeout", "-k", "2", "10", *argv), capture_output=True, text=True, check=False)
    return {"stdout": done.stdout, "stderr": done.stderr, "exit_code": done.returncode}


def _record(suite: str) -> None:
    """Record in the new namespaces. A connection to port 80 has been closed 54 s ago, and one to 81 is unanswered."""
    subprocess.run(("sh", "-c", _SETUP), check=True)
    with ExitStack() as stack:
        server = stack.enter_context(socket.create_server(("127.0.0.1", 80)))
        socket.create_connection(("127.0.0.1", 80)).close()
        server.accept()[0].close()
        time.sleep(45)
        waiting = stack.enter_context(socket.socket())
        waiting.setblocking(False)
        waiting.connect_ex(("127.0.0.1", 81))
        time.sleep(8.5)
        runs = {name: _run(argv) for name, argv in COMMANDS.items()}
    versions = [str(_run(tuple(shlex.split(line)))["stdout"]).partition("\n")[0] for line in _VERSIONS]
    (FOLDER / f"{suite}.json").write_text(json.dumps({"versions": versions, "runs": runs}, indent=1) + "\n")


def main(suite: str, *inside: str) -> None:
    if inside:
        _record(suite)
        return
    with TemporaryDirectory() as root:
        path = os.environ["PATH"]
        if suite in _PACKAGES:
            unpack = FOLDER.parents[1] / "unpack-packages"
            subprocess.run((unpack, suite, root, *_PACKAGES[suite].split()), check=True)
            path = f"{_write_wrappers(Path(root))}:{path}"
        argv = ("unshare", "--net", "--mount", sys.executable, "-m", __spec__.name, suite, "inside")
        subprocess.run(argv, env={**os.environ, "PATH": path}, check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
