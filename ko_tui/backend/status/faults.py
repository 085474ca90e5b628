"""Faults: findings about a single object, which are merged when several objects have the same one."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.model.findings import summarize
from ko_tui.backend.objects import HasMetadata
from ko_tui.i18n import tr
from ko_tui.ovn.object_ref import ObjectRef


def make_fault(
    key: str, name: str, seen: str = "", *, case: str = "", about: str | None = None, **facts: object
) -> Finding:
    """Return the finding ``key`` about the object ``name``, with ``seen`` as its evidence.

    ``about`` replaces the name in ``Finding.object``. The facts ``node`` and ``other`` name the nodes that the fault
    concerns, and ``owners`` the pods. All facts are kept, including texts, so that :func:`merge_faults` can write the
    finding again.
    """
    facts = {"name": name, "seen": seen, "case": case, **facts}
    finding = _describe(key, name if about is None else about, facts | {"seen": seen or name, "count": 1})
    return replace(finding, facts=facts)


def make_object_fault(
    key: str, kind: str, item: HasMetadata, seen: str, *, case: str = "", **facts: Any
) -> Finding:
    """Return a fault whose cause is a Kubernetes object; see :func:`make_fault`."""
    fault = make_fault(key, item.key, seen, case=case, kind=kind, **facts)
    return replace(fault, cause=ObjectRef(kind, item.name, namespace=item.namespace))


def merge_faults(faults: Sequence[Finding]) -> Finding:
    """Return one finding for faults with the same key and case. Its fact ``objects`` names all that are affected."""
    first = faults[0]
    facts = {
        **first.facts,
        "count": len(faults),
        "seen": summarize([(fault_name(fault), fault.facts["seen"]) for fault in faults]),
        "objects": sorted(set[str]().union(*map(affected_objects, faults))),
    }
    if len(faults) > 1:
        facts["where"] = tr("{count} nodes", count=len(faults))
    return replace(_describe(first.key, first.object, facts), cause=first.cause)


def fault_name(fault: Finding) -> str:
    """Return the name of the object that has a fault."""
    name: str = fault.facts["name"]
    return name


def affected_objects(fault: Finding) -> set[str]:
    """Return the names of the object that has a fault, and of the nodes and owners that it concerns."""
    nodes = {str(fault.facts[fact]) for fact in ("node", "other") if fault.facts.get(fact)}
    return {fault.object or fault_name(fault), *nodes, *fault.facts.get("owners", ())}


def _describe(key: str, about: str, facts: Mapping[str, Any]) -> Finding:
    # In the texts of a node's fault, {node} and {where} are the object itself.
    defaults = {"node": facts["name"], "where": facts["name"]}
    return make_finding(key, facts["case"], about=about, **(defaults | dict(facts)))
