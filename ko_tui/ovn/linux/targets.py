"""The targets of iptables that are evaluated. Any other is unknown. Source: iptables-extensions(8)."""

from collections.abc import Mapping, Sequence
from functools import partial

from msgspec.structs import replace

from ko_tui.ovn.linux.matches import Extension, Options
from ko_tui.ovn.linux.packet import KernelPacket, split_mark
from ko_tui.ovn.linux.rules import UNKNOWN, Context, Effect, Statement, action, grow_set, notrack

# With any options, these change nothing that a listed match or routing rule reads.
WITHOUT_EFFECT = ("AUDIT", "CHECKSUM", "CLASSIFY", "DSCP", "LOG", "NFLOG", "TCPMSS", "TOS", "TRACE")


def target_statement(name: str, options: Options) -> Statement:
    """Return the statement for ``-j NAME``."""
    if name in WITHOUT_EFFECT:
        return action()
    target = TARGETS.get(name)
    if target is None:
        return action("JUMP", name)
    return action(UNKNOWN) if options.keys() - target.options else target.build(options)


def _changed_mark(mark: int, options: Options) -> int:
    value, mask = split_mark(options["--set-xmark"])
    return mark & ~mask ^ value


def _mark(options: Options, packet: KernelPacket, _context: Context) -> Sequence[Effect]:
    return [Effect(replace(packet, mark=_changed_mark(packet.mark, options)))]


def _connmark(options: Options, packet: KernelPacket, _context: Context) -> Sequence[Effect]:
    if not packet.is_tracked:
        return [Effect(packet)]
    if "--set-xmark" in options:
        return [Effect(replace(packet, ct_mark=_changed_mark(packet.ct_mark, options)))]
    mask = int(options["--nfmask"], 0)
    ct_mask = int(options["--ctmask"], 0)
    if "--save-mark" in options:
        return [Effect(replace(packet, ct_mark=packet.ct_mark & ~ct_mask ^ packet.mark & mask))]
    return [Effect(replace(packet, mark=packet.mark & ~mask ^ packet.ct_mark & ct_mask))]


def _translation(name: str, to: str, *flags: str) -> Extension:
    prefix = ":" if to == "--to-ports" else ""
    return Extension((to, *flags), lambda options: action(name, prefix + options.get(to, "")))


TARGETS: Mapping[str, Extension] = {
    "ACCEPT": Extension((), lambda _: action("ACCEPT")),
    "CONNMARK": Extension(
        ("--set-xmark", "--save-mark", "--restore-mark", "--nfmask", "--ctmask"),
        lambda options: partial(_connmark, options),
    ),
    "CT": Extension(("--notrack",), lambda options: notrack if options else action(UNKNOWN)),
    "DNAT": _translation("DNAT", "--to-destination", "--persistent"),
    "DROP": Extension((), lambda _: action("DROP")),
    "MARK": Extension(("--set-xmark",), lambda options: partial(_mark, options)),
    "MASQUERADE": _translation("MASQUERADE", "--to-ports", "--random", "--random-fully"),
    "NOTRACK": Extension((), lambda _: notrack),
    "REDIRECT": _translation("REDIRECT", "--to-ports"),
    "REJECT": Extension(("--reject-with",), lambda _: action("REJECT")),
    "RETURN": Extension((), lambda _: action("RETURN")),
    "SET": Extension(
        ("--add-set", "--exist"), lambda options: grow_set(options.get("--add-set", "").partition(" ")[0])
    ),
    "SNAT": _translation("SNAT", "--to-source", "--random", "--random-fully", "--persistent"),
}
