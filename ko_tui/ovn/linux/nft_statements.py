"""The statements of nftables that are evaluated. Any other is unknown. Source: libnftables-json(5)."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple

from msgspec.structs import replace

from ko_tui.ovn.linux.logic import any_holds, negate
from ko_tui.ovn.linux.nft_expressions import AbsentError, Elements, constant, equals, evaluate, is_within
from ko_tui.ovn.linux.nft_text import describe
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.rules import (
    MISS,
    UNKNOWN,
    UNKNOWN_CONDITION,
    Context,
    Effect,
    condition,
    grow_set,
    notrack,
)
from ko_tui.ovn.work import spend

_CONDITIONS = ("limit", "quota", "ct count", "meter")  # they can only end their rule
_FAMILIES = {"ip": 4, "icmp": 4, "ip6": 6, "icmpv6": 6}
_NAT_FLAGS = {"", "random", "fully-random", "persistent"}
_ROUTE_TYPES = ("blackhole", "unreachable", "prohibit")  # of fib: only the table local is searched for a type


class Scope(NamedTuple):
    """A packet in a table with its named ``sets``."""

    packet: KernelPacket
    context: Context
    sets: Callable[[str], Elements]

    def value(self, node: Any) -> Any:
        """Return the value of an expression."""
        return evaluate(node, self.packet, self.context)

    def elements(self, node: Any, *, is_map: bool) -> Elements:
        """Return a named or an anonymous set."""
        return self.sets(node[1:]) if isinstance(node, str) else Elements(node["set"], is_map=is_map)

    def effect(self, target: str = "", to: str = "") -> Sequence[Effect]:
        """Return an effect that leaves the packet as it is."""
        return [Effect(self.packet, target, to)]


def run_statement(
    sets: Callable[[str], Elements], node: Any, packet: KernelPacket, context: Context
) -> Sequence[Effect]:
    """Return the effects of a statement. Raises one of NOT_UNDERSTOOD."""
    try:
        return _run(node, Scope(packet, context, sets))
    except AbsentError:
        return [Effect(packet, MISS)]


def _run(node: Any, scope: Scope) -> Sequence[Effect]:
    spend(4)
    [(kind, body)] = dict(node).items()
    if kind in _CONDITIONS or (kind == "xt" and body["type"] == "match"):
        return UNKNOWN_CONDITION(scope.packet, scope.context)
    return STATEMENTS[kind](body, scope)


def _match(body: Any, scope: Scope) -> Sequence[Effect]:
    test = condition(lambda *_: _holds(body["left"], body["op"], body["right"], scope))
    return test(scope.packet, scope.context)


def _holds(left: Any, relation: str, right: Any, scope: Scope) -> bool | None:
    if relation in ("in", "!"):
        return bool(scope.value({"&": [left, right]})) == (relation == "in")
    value = scope.value(left)
    if "fib" in left and any(kind in describe(right) for kind in _ROUTE_TYPES):
        return None
    if isinstance(right, list) and "&" not in left:  # releases of nft differ in what that means
        return None
    if relation in ("==", "!="):
        return negate(_is_in(value, right, scope), relation == "!=")
    below = {"<": 1, ">=": 1, "<=": 0, ">": 0}[relation]
    return negate(is_within(value, 0, constant(right) - below), relation.startswith(">"))


def _is_in(value: Any, right: Any, scope: Scope) -> bool | None:
    is_named = isinstance(right, str) and right.startswith("@")
    if not is_named and not (isinstance(right, dict) and "set" in right):
        return equals(value, right)
    found = any_holds(fits for fits, _ in scope.elements(right, is_map=False).find(value))
    return scope.context.is_member(right, found) if is_named else found


def _map(body: Any, scope: Scope, use: Callable[[Any, Scope], Sequence[Effect]]) -> Sequence[Effect]:
    """Return the effects of using the data that a map has for the packet."""
    elements = scope.elements(body["data"], is_map=True)
    if "numgen" in body["key"]:
        found, may_miss = _draw(body["key"]["numgen"], elements)
    else:
        found = elements.find(scope.value(body["key"]))
        may_miss = not any(fits for fits, _ in found)
    effects = [effect._replace(is_guess=not fits) for fits, data in found for effect in use(data, scope)]
    spend(2 * len(effects))
    return [*effects, *scope.effect(MISS)] if may_miss else effects


def _draw(numgen: Any, elements: Elements) -> tuple[list[tuple[bool | None, Any]], bool]:
    """Return the data that a generated number can select, and whether some number selects none."""
    spend(len(elements.all))
    found: list[tuple[bool | None, Any]] = [
        (True, data) for key, data in elements.all if 0 <= key - numgen["offset"] < numgen["mod"]
    ]
    return found, len(found) < numgen["mod"]


def _require_family(name: str, packet: KernelPacket) -> None:
    """Raise AbsentError for the other IP family. nft does not print the match that such a statement implies."""
    if _FAMILIES.get(name, packet.family) != packet.family:
        raise AbsentError


def _reject(body: Any, scope: Scope) -> Sequence[Effect]:
    kind = (body or {}).get("type", "")
    _require_family(kind, scope.packet)
    return scope.effect(MISS if kind == "tcp reset" and scope.packet.protocol != "tcp" else "REJECT")


def _translate(target: str, body: Any, scope: Scope) -> Sequence[Effect]:
    options = dict(body or {})
    _require_family(options.pop("family", ""), scope.packet)
    address = options.pop("addr", "")
    port = options.pop("port", "")
    if not _NAT_FLAGS.issuperset(describe(options.pop("flags", "")).split(",")) or options:
        return scope.effect(UNKNOWN)

    def translate_to(data: Any, scope: Scope) -> Sequence[Effect]:
        host, number = map(describe, data["concat"] if isinstance(data, dict) else (data, port))
        return scope.effect(target, f"{f'[{host}]' if ':' in host else host}:{number}" if number else host)

    return (
        _map(address["map"], scope, translate_to)
        if isinstance(address, dict)
        else translate_to(address, scope)
    )


def _mangle(body: Any, scope: Scope) -> Sequence[Effect]:
    packet = scope.packet
    match body["key"]:
        case {"meta": {"key": "mark"}}:
            return [Effect(replace(packet, mark=constant(scope.value(body["value"]))))]
        case {"ct": {"key": "mark"}}:
            mark = constant(scope.value(body["value"]))
            return [Effect(replace(packet, ct_mark=mark) if packet.is_tracked else packet)]
        case {"meta": {"key": "nftrace"}}:
            return scope.effect()
        case {"tcp option": {"name": "maxseg"}}:
            return UNKNOWN_CONDITION(packet, scope.context)
    return scope.effect(UNKNOWN)


def _update_set(body: Any, scope: Scope) -> Sequence[Effect]:
    if body["op"] == "delete":
        return scope.effect(UNKNOWN)
    scope.value(body["elem"])  # raises if the packet lacks a field
    effects = grow_set(body["set"])(scope.packet, scope.context)
    return UNKNOWN_CONDITION(scope.packet, scope.context) if "stmt" in body else effects


STATEMENTS: Mapping[str, Callable[[Any, Scope], Sequence[Effect]]] = {
    "accept": lambda _, scope: scope.effect("ACCEPT"),
    "continue": lambda _, scope: scope.effect(),
    "counter": lambda _, scope: scope.effect(),
    "dnat": partial(_translate, "DNAT"),
    "drop": lambda _, scope: scope.effect("DROP"),
    "goto": lambda body, scope: scope.effect("GOTO", str(body["target"])),
    "jump": lambda body, scope: scope.effect("JUMP", str(body["target"])),
    "log": lambda _, scope: scope.effect(),
    "mangle": _mangle,
    "masquerade": partial(_translate, "MASQUERADE"),
    "match": _match,
    "notrack": lambda _, scope: notrack(scope.packet, scope.context),
    "redirect": partial(_translate, "REDIRECT"),
    "reject": _reject,
    "return": lambda _, scope: scope.effect("RETURN"),
    "set": _update_set,
    "snat": partial(_translate, "SNAT"),
    "vmap": partial(_map, use=_run),
}
