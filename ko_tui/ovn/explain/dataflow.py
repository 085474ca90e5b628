"""Which stage sets a register, and which stages read it.

Registers live for one pipeline: OVN clears them when a packet enters the next. ``outport`` is kept from the ingress to
the egress pipeline of a datapath, and so are the flags unless a tunnel is between them. The connection state ends at a
patch port. Stages are given by their index in a trace.
"""

from collections.abc import Iterator, Sequence
from functools import lru_cache

from msgspec.structs import replace

from ko_tui.ovn.explain.model import ExplainedStage, RegisterValue
from ko_tui.ovn.explain.trace.symbolic_packet import register_bits
from ko_tui.ovn.layout.register_layout import register_layout
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.util.regex import regex

OUTPORT = "outport"
_NAME = r"(?:x{0,2}reg\d+(?:\[[\d.]+\])?|flags(?:\.\w+|\[[\d.]+\])|outport)"
_REGISTER = regex(rf"(?<![\w.$@]){_NAME}(?![\w.\[])")
_ASSIGNED = regex(rf"{_NAME} = ")
_STRING = regex(r'"(?:[^"\\]|\\.)*"')
_JUMP = regex(r"\bnext\(")
_FIELD = regex(r"(?<![\w.$@:])(?:[a-z]\w*\.[a-z]\w*|inport|ct_(?:state|mark|label))")
_NUMBER = regex(r"\d+")


def is_register(name: str) -> bool:
    """Return whether a name is that of a register, a part of one, a flag or ``outport``."""
    return _REGISTER.fullmatch(name) is not None


@lru_cache(maxsize=4096)
def registers_read(match: str, actions: tuple[str, ...], version: OvnVersion = DEFAULT) -> tuple[str, ...]:
    """Return the registers that a flow tests in its match or takes a value from, in written order.

    The tier of ACLs comes last: every ACL tests it, so it explains the least.
    """
    texts = [_STRING.sub("", text) for text in (match, *actions)]
    operands = _ASSIGNED.sub("", " ".join(texts))
    return tuple(
        sorted(dict.fromkeys(_REGISTER.findall(operands)), key=register_layout(version).acl_tier.__eq__)
    )


def names_read(match: str, actions: tuple[str, ...] = ()) -> list[str]:
    """Return the registers that a flow reads, and then the fields that its match tests."""
    return list(dict.fromkeys((*registers_read(match, actions), *_FIELD.findall(_STRING.sub("", match)))))


def registers_written(actions: str) -> list[str]:
    """Return the registers that the actions of a flow assign."""
    return [assigned.removesuffix(" = ") for assigned in _ASSIGNED.findall(_STRING.sub("", actions))]


def share_bits(name: str, other: str) -> bool:
    """Return whether two registers or fields are the same, or overlap."""
    is_part = name == _whole_field(other) or other == _whole_field(name)
    return name == other or is_part or bool(register_bits(name) & register_bits(other))


def _whole_field(name: str) -> str:
    """Return ``ct_state`` for ``ct.new``, and ``ct_mark`` for ``ct_mark.blocked``."""
    return "ct_state" if name.startswith("ct.") else name.partition(".")[0]


def registers_set(stage: ExplainedStage) -> list[RegisterValue]:
    """Return the registers that a stage writes, without the header fields."""
    return [register for register in stage.registers if is_register(register.name)]


def values_first(stage: ExplainedStage) -> list[RegisterValue]:
    """Return the registers that a stage writes: numbered ones before flags and ``outport``, cleared ones last."""
    return sorted(
        registers_set(stage), key=lambda register: (register.value == "0", not register_bits(register.name))
    )


def values_set(stage: ExplainedStage, name: str) -> dict[str, str]:
    """Return what a stage writes to a register or field, by the name of each part."""
    written = {
        field: stage.packet.get(field, "?")
        for field in stage.changed
        if "." in field and not is_register(field)
    }
    if stage.effect.key.startswith("tracked."):  # the trace shows the result only at the next stage
        written["ct_state"] = stage.effect.key.removeprefix("tracked.")
    written |= {register.name: register.value for register in (*values_first(stage), *stage.registers)}
    return {part: value for part, value in written.items() if share_bits(name, part)}


def is_read(name: str, match: str, actions: Sequence[str] = ()) -> bool:
    """Return whether a flow reads a register or field, or a part of it."""
    return any(share_bits(name, other) for other in names_read(match, tuple(actions)))


def earlier_stages(stages: Sequence[ExplainedStage], index: int) -> Iterator[int]:
    """Yield the stages that this copy of the packet passed before stage ``index``, the latest first."""
    while (index := index - stages[index].distance) >= 0:
        yield index


def omitted_tables(stages: Sequence[ExplainedStage], index: int) -> range:
    """Return the tables that the packet passed just before a stage, but that the trace does not show.

    ovn-trace omits a table whose flow is ``1`` with ``next;`` (may_omit_stage).
    """
    stage = stages[index]
    previous = next((stages[earlier] for earlier in earlier_stages(stages, index)), None)
    if previous is None:
        return range(stage.stage.table)
    if _JUMP.search(" ".join(previous.stage.actions)):
        return range(0)
    return range(previous.stage.table + 1 if previous.block is stage.block else 0, stage.stage.table)


def find_setter(stages: Sequence[ExplainedStage], index: int, name: str) -> int | None:
    """Return the last stage before ``index`` that set the register; None if it still has its initial value."""
    for earlier in earlier_stages(stages, index):
        if not keeps_value(stages[earlier], stages[index], name):
            return None
        if values_set(stages[earlier], name) or (name == OUTPORT and replaces_outport(stages[earlier])):
            return earlier
    return None


def replaces_outport(stage: ExplainedStage) -> bool:
    """Return whether the ``output`` of a stage replaces a gateway port or a multicast group with another port."""
    is_group = stage.packet.get(OUTPORT, "").startswith("_MC_") and "output;" in stage.stage.actions
    return stage.pipeline == "ingress" and (is_group or "chassisredirect" in stage.assumption_keys)


def find_uses(stages: Sequence[ExplainedStage], index: int, name: str) -> list[int]:
    """Return the stages that set or read a register or field of stage ``index``, while OVN keeps its value."""
    return [
        other
        for other, stage in enumerate(stages)
        if not stage.is_idle_tier
        and keeps_value(stages[min(index, other)], stages[max(index, other)], name)
        and (values_set(stage, name) or is_read(name, stage.stage.match, stage.stage.actions))
    ]


def keeps_value(earlier: ExplainedStage, later: ExplainedStage, name: str) -> bool:
    """Return whether OVN keeps the value of a register or field from one stage to a later one."""
    if name.startswith(("ct.", "ct_")):
        return earlier.datapath == later.datapath
    if earlier.block is later.block or not is_register(name):
        return True
    if (earlier.pipeline, later.pipeline) != ("ingress", "egress") or earlier.datapath != later.datapath:
        return False
    return name == OUTPORT or (not register_bits(name) and earlier.node == later.node)


def registers_in_use(stages: Sequence[ExplainedStage], index: int) -> list[tuple[RegisterValue, int]]:
    """Return the registers that hold a value after a stage, each with the stage that set it, in the order of names."""
    stage = stages[index]
    in_use: dict[str, tuple[RegisterValue, int]] = {}
    for setter in (index, *earlier_stages(stages, index)):
        for register in registers_set(stages[setter]):
            if register.name in stage.packet and keeps_value(stages[setter], stage, register.name):
                in_use.setdefault(register.name, (_with_value(register, stage.packet[register.name]), setter))
    if OUTPORT in in_use and in_use[OUTPORT][1] != index:
        register, setter = in_use[OUTPORT]
        in_use[OUTPORT] = register, find_setter(stages, index, OUTPORT) or setter
    return [in_use[name] for name in sorted(in_use, key=_name_order)]


def _with_value(register: RegisterValue, value: str) -> RegisterValue:
    """Return a register with the value that later stages revealed, or that replaced a gateway port."""
    return register if value == register.value else replace(register, value=value, shown=value, fact="")


def _name_order(name: str) -> tuple[bool, list[int], str]:
    """Sort numbered registers by their numbers, and before flags and ``outport``."""
    return not register_bits(name), [int(number) for number in _NUMBER.findall(name)], name
