"""Read the iptables rules of a node or pod. Kube-OVN's image (1.12 to 1.16) has both variants of iptables."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.errors import KoError

IPTABLES_TABLES = ("filter", "raw", "mangle", "nat", "security")
FILTERING_TABLES = IPTABLES_TABLES[:3]  # nat has no drops, and kube-proxy makes it large
_LEGACY_WARNING = "tables-legacy tables present"  # on the stderr of iptables-nft-save, if it runs as root
NO_NFTABLES = "Protocol not supported"  # the error in a kernel without nf_tables

Run = Callable[..., CommandRun]
"""Runs its arguments as root in a network namespace. Raises KoError if the command fails."""


def read_iptables(run: Run, family: int, tables: Sequence[str] = ()) -> str:
    """Return some tables of both variants, or all of them, as iptables-save prints them. Raises KoError."""
    prefix = "ip6" if family == 6 else "ip"
    selections: Sequence[Sequence[str]] = [("-t", table) for table in tables] or [()]
    try:
        runs = [run(f"{prefix}tables-nft-save", "-c", *selection) for selection in selections]
    except KoError as error:
        if NO_NFTABLES not in error.what:
            raise
        return _read_legacy(run, prefix, tables)
    rules = "".join(saved.stdout for saved in runs)
    return rules + _read_legacy(run, prefix, tables) if _LEGACY_WARNING in runs[0].stderr else rules


def _read_legacy(run: Run, prefix: str, tables: Sequence[str]) -> str:
    """Return the rules of iptables-legacy. It creates a table that is named, so only existing ones are."""
    save = (f"{prefix}tables-legacy-save", "-c")
    if not tables:
        return run(*save).stdout
    existing = run("cat", f"/proc/net/{prefix}_tables_names").stdout.split()
    return "".join(run(*save, "-t", table).stdout for table in tables if table in existing)
