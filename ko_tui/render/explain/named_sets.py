"""An address set or a port group, with its members."""

from collections.abc import Iterable

from rich.cells import cell_len

from ko_tui.backend.model.flows.named_sets import NamedSet, SetMember
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.explain.set_purposes import set_purpose
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, padded, text_lines
from ko_tui.texts.i18n import plural, tr
from ko_tui.util.escaping import one_line


def sets_lines(sets: Iterable[NamedSet]) -> list[Line]:
    """Return the :func:`set_lines` of each set, with an empty line between them."""
    return [line for each in sets for line in (BLANK, *set_lines(each))][1:]


def set_lines(named: NamedSet, matched: str = "") -> list[Line]:
    """Return a set's owner, purpose and members. The one for the address or port ``matched`` comes first."""
    count = len(named.members)
    if named.kind == "address_set":
        title = plural(count, "address set with {count:,} address", "address set with {count:,} addresses")
    else:
        title = plural(count, "port group with {count:,} port", "port group with {count:,} ports")
    owner = tr("Owner: {owner}", owner=describe_object(named.owner)) if named.owner else ""
    origin = named.port_group and tr(
        "OVN fills it with the addresses of port group @{name}.", name=named.port_group
    )
    purpose = set_purpose(f"@{named.port_group}" if named.port_group else named.reference, named.owner)
    hit = named.member_for(matched) if matched else None
    width = max((cell_len(one_line(member.value)) for member in named.members), default=0)
    return [
        [(one_line(named.reference), "head"), (f": {title}", "strong")],
        *text_lines(owner, origin, purpose, "" if count else tr("It is empty, so it matches no packet.")),
        *(
            _member_line(member, width, member is hit)
            for member in sorted(named.members, key=lambda each: each is not hit)
        ),
    ]


def _member_line(member: SetMember, width: int, is_matched: bool) -> Line:
    value = one_line(member.value)
    owner = one_line(describe_object(member.owner)) if member.owner else ""
    return [
        (f"{glyphs().filled} " if is_matched else "  ", "accent"),
        (padded(value, width + 2) if owner else value, "code"),
        (owner, "name"),
        (f"  {tr('matched')}" if is_matched else "", "accent"),
    ]
