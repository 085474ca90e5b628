"""The command lines whose output on the demo is recorded. Each runs in the project's root folder."""

from ko_tui.command_list import QUERIES
from ko_tui.syntax.query_loader import load_query

WITH_JSON = {
    "trace-delivered": "trace default/client default/server icmp",
    "trace-dropped": "trace default/server prod/api tcp 80",
    "trace-service": "trace default/client svc/default/web tcp 80",
    "trace-outside": "trace default/dhcp-pod 8.8.8.8 udp 53",
    "trace-unbound": "trace vpc2/tenant-a vpc2/tenant-b icmp",
    "trace-why-not": "trace default/server prod/api tcp 80 --why-not",
    "trace-misrouted": "trace default/web-0 svc/kube-system/kube-dns udp 53",
    "trace-no-endpoints": "trace default/client svc/default/empty tcp 80",
    "why-port": "why prod/api tcp 80",
    "why-service": "why svc/default/web",
    "why": "why vpc2/tenant-b",
    "whois-pod": "whois 10.16.0.11",
    "whois-underlay": "whois 192.168.100.10",
    "why-policy": "why sg1",
    "whois-free": "whois 10.16.0.200",
    "pods": "pods",
    "follow": "follow default/client default/server icmp",
    "changes": "changes --all",
    "acl-sample": "acl-sample decode 200",
    "explain-trace": "explain tests/fixtures/pasted/ko-trace-receiver-drops.txt",
    "explain-match": "explain --match 'ip4.src == 10.16.0.0/16 && tcp.dst == 80 && reg0[7] == 1'",
    "status": "status",
    "nb-status": "nb status",
    "sb-dbstatus": "sb dbstatus",
    "diagnose": "diagnose --all",
    "env-check": "env-check",
    "tuning": "tuning check",
    "preflight": "preflight",
}
"""Recorded as text and with ``--json``."""

TEXT_ONLY = {
    "trace-verbose": "trace default/server prod/api tcp 80 -v",
    "ovn-trace": "ovn-trace default/client default/server icmp --raw",
    "sbctl": "sbctl show",
    "icnbctl": "icnbctl show",
    "icsbctl": "icsbctl show",
    "vsctl": "vsctl kube-ovn-worker show",
    "ofctl": "ofctl kube-ovn-worker show br-int",
    "dpctl": "dpctl kube-ovn-worker show",
    "appctl": "appctl kube-ovn-worker dpif/show",
    "tcpdump": "tcpdump default/client",
    "log": "log ovn",
    "reload": "reload",
    "snapshot": "snapshot show ko_tui/demo/demo.kosnap",
    "rbac": "rbac --explain",
    "config": "config --defaults",
}
"""Commands without ``--json``. Those that need a live cluster are recorded with their refusal."""

WIDE = {"status-wide": "status -o wide", "pods-wide": "pods -l role=client -o wide"}

IN_CHINESE = {
    name: WITH_JSON[name] for name in ("trace-dropped", "why", "status", "explain-match", "changes")
}
"""A few of each layout. Lint checks that every text has a translation with the same placeholders."""


def _add_examples() -> None:
    """Add the first example of each command that has no line above."""
    listed = {line.split()[0] for line in (WITH_JSON | TEXT_ONLY).values()}
    for name, command in QUERIES.items():
        if name not in listed and name != "mcp":  # a server, tested in tests/integration
            lines = WITH_JSON if "json" in load_query(command).output_formats else TEXT_ONLY
            lines[name] = f"{name} {next(iter(command.examples))}".rstrip()


_add_examples()
