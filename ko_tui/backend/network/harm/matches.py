"""The values that a match distinguishes, and whether it matches a connection."""

from collections.abc import Callable, Iterable, Iterator, Sequence

from ko_tui.backend.network.harm.connections import Connection, PortNumber
from ko_tui.ovn.language import lexer
from ko_tui.ovn.language.match import AddressSet, Compare, Constant, comparisons
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.packet import MAX_PORT, TRANSPORTS, Protocol
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.matching import Scope, UnknownName, compile_match
from ko_tui.ovn.versions import DEFAULT

PER_SET = 2  # members that are taken from each end of an address set
_OWN_PORT = 1
_OTHER_PORT = 2

type Members = Callable[[str], Sequence[str]]
"""Returns the addresses of a set."""


def _comparisons(matches: Iterable[str]) -> Iterator[Compare]:
    for match in dict.fromkeys(matches):
        if (expression := parse_or_none(match, DEFAULT)) is not None:
            yield from comparisons(expression)


def networks_in(matches: Iterable[str], members: Members) -> list[str]:
    """Return the addresses and CIDRs that matches name, with some members of each address set."""
    networks: list[str] = []
    for value in (value for comparison in _comparisons(matches) for value in comparison.values):
        if isinstance(value, AddressSet):
            addresses = members(value.name)
            networks += (*addresses[:PER_SET], *addresses[-PER_SET:])
        elif isinstance(value, Constant) and value.format in (lexer.IPV4, lexer.IPV6):
            networks.append(str(value))
    return list(dict.fromkeys(networks))


def ports_in(matches: Iterable[str]) -> list[PortNumber]:
    """Return the destination ports that matches name, and then the port after each."""
    named = [
        (Protocol(protocol), value.value)
        for comparison in _comparisons(matches)
        for protocol in TRANSPORTS
        if comparison.field.name == f"{protocol}.dst"
        for value in comparison.values
        if isinstance(value, Constant)
    ]
    ports = (*named, *((protocol, number + 1) for protocol, number in named))
    return [port for port in dict.fromkeys(ports) if 0 < port[1] <= MAX_PORT]


def matcher(match: str, members: Members, port: str, field: str = "inport") -> Callable[[Connection], bool]:
    """Return a test for the packets that have a logical ``port`` in a ``field``. That port is in every port group."""
    scope = Scope(
        DEFAULT,
        lambda name: tuple(members(name)),
        lambda _: (port,),
        lambda name: _OWN_PORT if name == port else _OTHER_PORT,
        bool,
    )
    expression = parse_or_none(match, DEFAULT)
    try:
        test = expression is not None and compile_match(expression, scope)
    except UnknownName:
        test = False
    return lambda connection: bool(test and test(state_of(connection.packet) | {field: _OWN_PORT}))
