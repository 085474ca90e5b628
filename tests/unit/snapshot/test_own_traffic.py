"""A snapshot keeps only the sockets and conntrack entries of its recorded connections."""

from ko_tui.backend.access.guard.tables import LIST_CONNTRACK, LIST_SOCKETS
from ko_tui.backend.commands.snapshot.own_traffic import only_own_traffic

OWN = {("tcp", "10.16.0.2:40000", "10.16.0.3:80"), ("udp", "[fd00::2]:5000", "[fd00::3]:53")}


def saved(argv: tuple[str, ...], lines: list[str]) -> list[str]:
    return only_own_traffic(argv, "\n".join(lines).encode(), OWN).decode().splitlines()


def entry(target: str, port: int) -> str:
    request = f"src=10.16.0.2,dst={target},sport=40000,dport={port}"
    return (
        f"tcp,orig=({request}),reply=(src={target},dst=10.16.0.2,sport={port},dport=40000),zone=5,timeout=20"
    )


def test_sockets() -> None:
    kept = [
        "tcp LISTEN 0 128 *:80 *:*",
        "tcp ESTAB 0 0 10.16.0.2:40000 10.16.0.3:80 rto:204",
        "tcp ESTAB 0 0 [::ffff:10.16.0.3]:80 [::ffff:10.16.0.2]:40000",
        "udp ESTAB 0 0 [fd00::2]:5000 [fd00::3]:53",
    ]
    others = ["tcp ESTAB 0 0 10.16.0.2:40000 203.0.113.9:80", "tcp ESTAB 0 0 10.16.0.3:80 10.16.0.9:40000"]
    assert saved(LIST_SOCKETS, [*others, *kept]) == kept


def test_conntrack() -> None:
    kept = ["/proc/sys/net/netfilter/nf_conntrack_udp_timeout:30", "count:12", entry("10.16.0.3", 80)]
    assert saved(LIST_CONNTRACK, [*kept, entry("203.0.113.9", 80), entry("10.16.0.3", 5432)]) == kept


def test_a_line_in_another_format_is_not_saved() -> None:
    assert saved(LIST_SOCKETS, ["tcp 203.0.113.9:80"]) == ["unreadable"]
    assert saved(LIST_CONNTRACK, [entry("203.0.113.9", 80)[:50]]) == []
