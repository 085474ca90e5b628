"""Read the saved output of a command. Most parsers skip unknown lines, so a damaged firewall would look empty."""

import re
from string import ascii_letters, digits
from textwrap import shorten

import msgspec

from ko_tui.backend.access.guard.tables import LIST_NFT_TABLES
from ko_tui.backend.access.snapshot.archive import Archive, SavedRun
from ko_tui.ovn.linux.netlink import parse_nft_tables
from ko_tui.ovn.ovsdb.rows import parse_table
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import json_decoder
from ko_tui.util.regex import regex

_REST_OF_RULE = rb'(?>(?>(?:"(?:[^"\\]|\\.)*"|[^"\n]++)*)\n|.*\n)'  # a quoted comment can have line breaks
_IPTABLES_TABLE = rb"\*\w+\n(?::\S+ \S.*\n|(?:\[\d+:\d+\] )?-A \S%b|#.*\n|\n)*COMMIT\n?" % _REST_OF_RULE
_FORMS = {
    r"ip6?tables[a-z-]*-save": rb"(?:#.*\n|\n|%b)*" % _IPTABLES_TABLE,
    r"ip addr show": rb"(?:\d+: \S+ <.*\n(?:[ \t].*\n)*)+",
    r"ip -\d rule": rb"(?:\d+:\s.+\n)*",
    r"ip -\d route": rb"(?:(?:[a-z]+ )?(?:default|(?:\d+(?:\.\d+){3}|[\da-f]*:[\da-f.:]+)(?:/\d+)?)(?: .*)?\n|\s.*\n)*",
    r"ip -\d neigh": rb"(?:\S+ dev .+\n)*",
    r"ip -\d netconf": rb"(?:(?:inet6?|ipv[46]) \S+ .+\n|\n)*",
    r"ip xfrm policy": rb"(?:(?:src |\s).*\n)*",
    r"ipset save": rb"(?:(?:create|add) \S+ %b)*" % _REST_OF_RULE,
    r"ipvsadm -Sn": rb"(?:-[Aa] .+\n)*",
    r"ss -Hlntu": rb"(?:\S+ +\S+ +\d+ +\d+ .+\n)*",
    r"tc -s qdisc": rb"(?:qdisc .+\n(?:.*\n)*)?",
    r"cat /proc/sys/net/": rb"-?\d.*\n",
    r"ovs-ofctl .*dump-(?:flows|groups)": rb"(?:(?>.*actions=| ?group_id=|\w+ reply).*\n|\n)*",
    r"ovs-ofctl .*--no-names dump-flows br-int$": rb"\s*\S(?s:.*)",  # even an empty bridge has a header
    r"ovn-appctl .*(?:connection-|debug/)status": rb"(?:(?:not )?connected|running|paused)\n?",
    r"ov[ns]-appctl .*(?:ovn-northd |get-db-storage-)status": rb"[Ss]tatus: (?s:.+)",
    r"ovs-ofctl .*dump-aggregate": rb"(?s:.*)flow_count=\d+\n",
    r"ovs-appctl .*ofproto/trace": rb"(?s:(?>.*\nDatapath actions: ).*\n)",
    r"ov[ns]-appctl .*cluster/status": rb"(?s:(?>.*?\nServers:).*\n)",
}
"""The whole output of a successful command, by the start of that command."""
_NSENTER = regex(r"^nsenter (?:-\S+ )*")
_FREE_TEXT = ("kubectl", "tail", "python3")  # logs, and netlink messages in hexadecimal
_MAX_RUNS = {digits: 300, digits + ascii_letters + "_": 4096, " \t\n": 4096}
"""Longer runs of these characters overflow a number, or slow down the patterns of parsers."""


def read_output(archive: Archive, run: SavedRun) -> bytes:
    """Return the standard output of a command. Raises SnapshotError if the command cannot have printed it."""
    output = archive.read(run.out)
    command = _NSENTER.sub("", " ".join(run.argv))
    with archive.decoding(f"{run.out} ({run.pod}: {shorten(command, 60, placeholder=' ...')})".lstrip()):
        if "gzip" in run.argv:
            archive.check_gzip(run.out)
        elif not run.exit_code and LIST_NFT_TABLES[-1] in run.argv:
            parse_nft_tables(output.decode())
        elif not run.exit_code and not command.startswith(_FREE_TEXT):
            _check_runs(output)
            _check_form(command, output)
    return output


def _check_runs(output: bytes) -> None:
    for characters, most in _MAX_RUNS.items():
        as_zeros = bytes.maketrans(characters.encode(), bytes(len(characters)))
        if bytes(most + 1) in output.translate(as_zeros):
            raise ValueError(tr("a word or number is too long"))


def _check_form(command: str, output: bytes) -> None:
    if command.startswith("nft -j "):
        json_decoder(dict[str, list[msgspec.Raw]]).decode(output)
    elif command.startswith("ip -j "):
        json_decoder(list[dict[str, msgspec.Raw]]).decode(output)
    elif command.startswith("ovs-vsctl ") and "--format=json" in command:
        parse_table(output.partition(b"\n")[0].decode())
    for start, form in _FORMS.items():
        if re.match(start, command) and not re.match(rb"(?>%b)\Z" % form, output):
            raise ValueError(tr("it is truncated or has an unknown format"))
