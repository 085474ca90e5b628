"""An explained trace or flow as plain values. docs/json_fields.toml describes them."""

from typing import Any

from ko_tui.ovn.explain.model import (
    ExplainedFlow,
    ExplainedStage,
    ExplainedTrace,
    RegisterValue,
    Sentence,
    without_idle_tiers,
)
from ko_tui.ovn.explain.trace.rail import make_rail
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.trace_model import Outcome
from ko_tui.texts.i18n import current_language

SCHEMA = 5
"""It grows when a key is removed or changes its meaning, but not when one is added."""


def fields_of(struct: object, names: str) -> dict[str, Any]:
    """Return the attributes whose names are in a string, separated by spaces."""
    return {name: getattr(struct, name) for name in names.split()}


def to_json(explained: ExplainedTrace) -> dict[str, Any]:
    """Return the whole trace as plain values."""
    return {
        "schema": SCHEMA,
        "ovn_version": explained.version,
        "language": current_language(),
        "verdict": str(explained.verdict),
        **fields_of(explained, "headline cause decided"),
        "outputs": explained.trace.outputs,
        "branches": [_outcome(outcome) for outcome in explained.outcomes],
        "hops": [fields_of(hop, "kind name note") for hop in explained.hops],
        "nodes": list(explained.nodes),
        "notes": list(explained.notes),
        "next_steps": list(explained.next_steps),
        "errors": list(explained.trace.errors),
        "flow": explained.trace.flow,
        "stages": [stage_json(stage) for stage in without_idle_tiers(make_rail(explained).stages)],
        "commands": [],
    }


def stage_json(stage: ExplainedStage) -> dict[str, Any]:
    """Return one stage of a trace as plain values."""
    flow = stage.stage
    return {
        **fields_of(stage, "datapath pipeline depth"),
        "table": flow.table,
        "stage": flow.name,
        **fields_of(stage, "known quiet"),
        **fields_of(flow, "source priority match no_match uuid actions"),
        "explanation": {
            **fields_of(stage, "title purpose use"),
            "effect": stage.effect.text,
            "match": sentence_json(stage.match) if stage.match else None,
            "actions": [sentence_json(sentence) for sentence in stage.actions],
            "assumptions": list(stage.assumptions),
        },
        "registers": [_register(value) for value in stage.registers],
        "reads": [_register(value) for value in stage.reads],
        "packet": dict(stage.packet),
        "changed": list(stage.changed),
        "objects": [_object(reference) for reference in stage.objects],
    }


def flow_json(flow: ExplainedFlow) -> dict[str, Any]:
    """Return one logical flow as plain values."""
    return {
        **fields_of(flow, "datapath pipeline table stage known priority uuid"),
        "explanation": {
            **fields_of(flow, "title purpose use"),
            "match": sentence_json(flow.match),
            "actions": [sentence_json(sentence) for sentence in flow.actions],
        },
        "registers": [_register(value) for value in flow.registers],
        "objects": [_object(reference) for reference in flow.objects],
    }


def sentence_json(sentence: Sentence) -> dict[str, Any]:
    """Return a sentence and its parts as plain values."""
    plain: dict[str, Any] = {"text": sentence.text, "source": sentence.source}
    if sentence.children:
        plain["parts"] = [sentence_json(child) for child in sentence.children]
    return plain


def _register(register: RegisterValue) -> dict[str, Any]:
    return fields_of(register, "name title meaning value shown")


def _object(reference: ObjectRef) -> dict[str, Any]:
    owner = _object(reference.owner) if reference.owner else None
    return {**fields_of(reference, "kind namespace name uuid detail"), "owner": owner}


def _outcome(outcome: Outcome) -> dict[str, Any]:
    return {
        "verdict": str(outcome.verdict),
        "reason": str(outcome.reason),
        **fields_of(outcome, "datapath pipeline port port_type"),
        "stage": outcome.stage.name if outcome.stage else "",
        "uuid": outcome.stage.uuid if outcome.stage else "",
    }
