"""Read the iptables rules of a node or pod. Kube-OVN's image (1.12 to 1.16) has both variants of iptables.

iptables-nft-save fetches the rules of all tables, whichever it prints. ``iptables-nft -S`` fetches only what it lists,
so nodes are read with that, and with iptables-nft-save where it fails. The legacy variant is always saved: its kernel
returns only whole tables, and its ``-S`` takes the xtables lock that kube-proxy needs.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import ToolFailedError
from ko_tui.backend.access.guard.tables import LIST_NAT_CHAINS
from ko_tui.backend.access.source import ForbiddenError, ProgramStartError
from ko_tui.backend.model.unread import UnreadError
from ko_tui.errors import KoError
from ko_tui.ovn.linux.netfilter import Table, as_saved, parse_tables
from ko_tui.ovn.linux.netlink import are_of_iptables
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
    selections: Sequence[Sequence[str]] = [("-t", table) for table in tables] or [()]
    try:
        runs = [run(f"{family_name(family)}tables-nft-save", "-c", *selection) for selection in selections]
    except KoError as error:
        if not any(message in error.what for message in (NO_NFTABLES, _NO_NFT_MODULE)):
            raise
        return _read_legacy(run, family, tables)
    rules = "".join(saved.stdout for saved in runs)
    reads_legacy = _LEGACY_WARNING in runs[0].stderr or (not is_root and " -A " not in rules)
    return rules + _read_legacy(run, family, tables) if reads_legacy else rules


def list_iptables(run: Run, family: int, table: str) -> str:
    """Return :func:`read_iptables` for one table of a node other than nat, at a cost that nat hardly affects."""
    if listed := _list_table(run, family, table):
        with suppress(ValueError):
            return as_saved(table, listed.stdout) + legacy_rules(run, family, table, listed)
    return read_iptables(run, family, (table,))


def list_nat_chains(run: Run, family: int, start: str) -> CommandRun | None:
    """Return a run of the script LIST_NAT_CHAINS; None if the whole table has to be read. Raises KoError."""
    return _run_if_possible(run, *LIST_NAT_CHAINS, f"{family_name(family)}tables-nft", start)


def parse_nat_chains(text: str, family: int) -> Table | None:
    """Return the chains in the output of that script; None if iptables may have misprinted one."""
    with suppress(ValueError):
        listing, loads, omitted, _ = text.rsplit("\n", 3)
        [table] = parse_tables(as_saved("nat", listing))
        table.omitted = tuple(omitted.split())
        if are_of_iptables(family_name(family), loads.split()):
            return table
    return None


def legacy_rules(run: Run, family: int, table: str, listed: CommandRun) -> str:
    """Return a table of the legacy variant, if a run of the other one has warned of any. Raises KoError."""
    return _read_legacy(run, family, (table,)) if _LEGACY_WARNING in listed.stderr else ""


def may_have_legacy(run: Run, family: int) -> bool:
    """Return False if a node has no table of the legacy variant. Raises KoError."""
    listed = _list_table(run, family, "filter")
    return listed is None or _LEGACY_WARNING in listed.stderr


def family_name(family: int) -> str:
    """Return ``ip`` or ``ip6``, as in the names of the programs and in nft(8)."""
    return "ip6" if family == 6 else "ip"


def _list_table(run: Run, family: int, table: str) -> CommandRun | None:
    return _run_if_possible(run, f"{family_name(family)}tables-nft", "-v", "-S", "-t", table)


def _run_if_possible(run: Run, *argv: str) -> CommandRun | None:
    """Return None if a command fails or is refused, as by the policy of an older ko-tui. Raises other errors."""
    try:
        return run(*argv)
    except KoError as error:
        cause = error.cause if isinstance(error, UnreadError) else error
        if isinstance(cause, (ToolFailedError, ForbiddenError, ProgramStartError)):
            return None
        raise


def _read_legacy(run: Run, family: int, tables: Sequence[str]) -> str:
    """Return the rules of iptables-legacy. All tables are read, because -t creates the table that it names."""
    rules = run(f"{family_name(family)}tables-legacy-save", "-c").stdout
    return only_tables(rules, tables) if tables else rules


def only_tables(rules: str, tables: Sequence[str]) -> str:
    """Return some tables of the output of iptables-save."""
    return _TABLE.sub(lambda table: table[0] if table[1] in tables else "", rules)
