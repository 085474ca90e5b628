"""What a traced stage writes to registers and headers, and which stage reads that next."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ko_tui.ovn.explain.dataflow import (
    OUTPORT,
    earlier_stages,
    find_setter,
    is_read,
    is_register,
    keeps_value,
    registers_set,
    replaces_outport,
    share_bits,
)
from ko_tui.ovn.explain.flow_names import find_names
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.model import ExplainedStage, RegisterValue
from ko_tui.ovn.explain.trace.stage import register_value
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN, register_bits
from ko_tui.util.regex import regex

CT_STATE = "ct_state"
_READ_BY_OUTPUT = (OUTPORT, "flags.loopback")  # ovn-sb(5), "output"
_CONNECTION_FIELDS = regex(r"(?:ip[46]|tcp|udp|sctp)\.(?:src|dst)")
# These look up the addresses and ports of the packet (controller/lflow.c, and conntrack).
_READ_CONNECTION = (
    "chk_lb_hairpin",
    "chk_lb_hairpin_reply",
    "chk_lb_aff",
    "ct_next",
    "ct_lb",
    "ct_lb_mark",
    "ct_lb_mark_local",
    "ct_dnat",
    "ct_dnat_in_czone",
    "ct_snat",
    "ct_snat_in_czone",
    "ct_commit",
)
_NO_PORT = "none"  # OVN's name for an empty outport


class Write(NamedTuple):
    """A register or field that a stage writes.

    ``before`` is "" if it had no value. If its bits held another register, ``overwrites`` names that one.
    ``reader`` is the index of the stage that reads it next, or None. Without one, ``replacer`` may be the stage that
    writes it again.
    """

    after: RegisterValue
    before: str
    overwrites: str
    reader: int | None
    replacer: int | None


def stage_writes(stages: Sequence[ExplainedStage], index: int, context: MatchContext) -> list[Write]:
    """Return what stage ``index`` writes: first the values that change, in the order of its actions."""
    stage = stages[index]
    written = {each.name: each for each in stage.registers if each.name != CT_STATE}
    if _sets_state(stage) and (state := stage.packet.get(CT_STATE, UNKNOWN)) != UNKNOWN:
        written[CT_STATE] = register_value(CT_STATE, state, context)
    writes = (
        Write(after, *_held_before(stages, index, name), *_next_use(stages, index, name, context))
        for name, after in written.items()
    )
    return sorted(writes, key=lambda write: write.before == write.after.value)


def is_read_by_output(name: str, reader: ExplainedStage) -> bool:
    """Return whether only the ``output`` action of a stage reads a register."""
    return name in _READ_BY_OUTPUT and not _reads(reader, name)


def _sets_state(stage: ExplainedStage) -> bool:
    return stage.effect.key.startswith("tracked.") or CT_STATE in stage.changed


def later_stages(stages: Sequence[ExplainedStage], index: int) -> Iterator[int]:
    """Yield the stages that the packet and its copies pass after stage ``index``."""
    passed = {index}
    for later in range(index + 1, len(stages)):
        if later - stages[later].distance in passed:
            passed.add(later)
            yield later


def _held_before(stages: Sequence[ExplainedStage], index: int, name: str) -> tuple[str, str]:
    """Return ``Write.before`` and ``Write.overwrites``."""
    stage = stages[index]
    if name == OUTPORT and not stage.packet_before.get(name) and stage.packet.get(name) == _NO_PORT:
        return _NO_PORT, ""
    if name in stage.packet_before:
        return stage.packet_before[name], ""
    if not is_register(name):
        return "" if name == CT_STATE else UNKNOWN, ""
    if name.startswith("flags.") and not _reads(stage, name):
        setter = find_setter(stages, index, name)
        return "0" if setter is None else stages[setter].packet.get(name, "0"), ""
    for earlier in earlier_stages(stages, index):
        if stages[earlier].block is not stage.block:
            break
        for other in registers_set(stages[earlier]):
            if register_bits(other.name) & register_bits(name) and other.value != "0":
                return UNKNOWN, other.name
    return "0", ""


def _next_use(
    stages: Sequence[ExplainedStage], index: int, name: str, context: MatchContext
) -> tuple[int | None, int | None]:
    """Return ``Write.reader`` and ``Write.replacer``."""
    register = context.register(name)
    implicit = register.read_in if register else ()
    if name in _READ_BY_OUTPUT:
        implicit = ("output",)
    if replaces_outport(stages[index]) if name == OUTPORT else _runs(stages[index], implicit):
        return index, None
    if _CONNECTION_FIELDS.fullmatch(name):
        implicit = _READ_CONNECTION
    keeping = {index}
    replacer = None
    for later in later_stages(stages, index):
        stage = stages[later]
        if later - stage.distance not in keeping or not keeps_value(stages[index], stage, name):
            continue
        if _reads(stage, name) or _runs(stage, implicit):
            return later, None
        if _overwrites(stage, name):
            replacer = replacer or later
        else:
            keeping.add(later)
    return None, replacer


def _reads(stage: ExplainedStage, name: str) -> bool:
    if is_read(name, stage.stage.match, stage.stage.actions):
        return True
    return not is_register(name) and any(
        share_bits(name, span.name.text.removesuffix("--")) and not action[span.end :].startswith(" = ")
        for action in stage.stage.actions
        if name in action
        for span in find_names(action)
    )


def _overwrites(stage: ExplainedStage, name: str) -> bool:
    """Return whether a stage replaces all bits of a value."""
    bits = register_bits(name)
    if name == CT_STATE:
        return _sets_state(stage)
    return any(
        each.name == name or (bits and not bits & ~register_bits(each.name)) for each in stage.registers
    )


def _runs(stage: ExplainedStage, actions: Sequence[str]) -> bool:
    return bool(actions) and any(
        span.name.text in actions for action in stage.stage.actions for span in find_names(action)
    )
