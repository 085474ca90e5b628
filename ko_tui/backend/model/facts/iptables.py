"""Read the iptables rules of a node or pod. Kube-OVN's image (1.12 to 1.16) has both variants of iptables."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.errors import KoError
from ko_tui.util.regex import regex

IPTABLES_TABLES = ("filter", "raw", "mangle", "nat", "security")
FILTERING_TABLES = IPTABLES_TABLES[:3]  # nat has no drops, and kube-proxy makes it large
_LEGACY_WARNING = "tables-legacy tables present"  # on the stderr of iptables-nft-save, if it runs as root
NO_NFTABLES = "Protocol not supported"  # the error in a kernel without nf_tables
_NO_NFT_MODULE = "generation id: Invalid argument"  # the error if that module is missing or too old
_TABLE = regex(r"(?ms)^\*(\w+)$.*?^COMMIT$\n?")

Run = Callable[..., CommandRun]
"""Runs its arguments in a network namespace. Raises KoError if the command fails."""


def read_iptables(run: Run, family: int, tables: Sequence[str] = (), *, is_root: bool = True) -> str:
    """Return some tables of both variants, or all of them, as iptables-save prints them. Raises KoError.

    Only root is warned of legacy tables. For another user, they are read if the nft variant has no rules.
    """
    prefix = "ip6" if family == 6 else "ip"
    selections: Sequence[Sequence[str]] = [("-t", table) for table in tables] or [()]
    try:
        runs = [run(f"{prefix}tables-nft-save", "-c", *selection) for selection in selections]
    except KoError as error:
        if not any(message in error.what for message in (NO_NFTABLES, _NO_NFT_MODULE)):
            raise
        return _read_legacy(run, prefix, tables)
    rules = "".join(saved.stdout for saved in runs)
    may_have_legacy = _LEGACY_WARNING in runs[0].stderr or (not is_root and " -A " not in rules)
    return rules + _read_legacy(run, prefix, tables) if may_have_legacy else rules


def _read_legacy(run: Run, prefix: str, tables: Sequence[str]) -> str:
    """Return the rules of iptables-legacy. All tables are read, because -t creates the table that it names."""
    rules = run(f"{prefix}tables-legacy-save", "-c").stdout
    return _TABLE.sub(lambda table: table[0] if table[1] in tables else "", rules) if tables else rules
