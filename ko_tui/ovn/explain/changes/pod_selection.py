"""Recognize a change of a policy's rows that only means that it selects a pod, or no longer does.

OVN's databases have no labels, so they cannot show whether the pod, its namespace or the policy was edited.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ko_tui.ovn.explain.changes.deltas import Delta
from ko_tui.ovn.explain.changes.history_rows import HistoryRows
from ko_tui.ovn.explain.changes.row_facts import RowFact, existence
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, tr

_SELECTION_FORMS = ("member", "address")
_TEXTS = {  # by the form of the fact and whether it is new
    ("member", True): N_(
        "now selected by {policy} (its labels, its namespace's labels or the selector changed)"
    ),
    ("member", False): N_(
        "no longer selected by {policy} (its labels, its namespace's labels or the selector changed)"
    ),
    ("address", True): N_(
        "now a peer in {rule} of {policy} (its labels, its namespace's labels or the rule changed)"
    ),
    ("address", False): N_(
        "no longer a peer in {rule} of {policy} (its labels, its namespace's labels or the rule changed)"
    ),
}


class PodSelection(NamedTuple):
    """A pod that joined or left the pods or the peers of a policy, and a phrase for each such place."""

    pod: ObjectRef
    parts: list[str]


def find_selection(delta: Delta, facts: Sequence[RowFact], rows: HistoryRows) -> PodSelection | None:
    """Return the only pod of ``facts`` that a policy gained or lost; None if the policy itself must have changed."""
    if not delta.object.kind.endswith("NetworkPolicy") or existence(delta.balance):
        return None
    pods = {fact: pod for fact in facts if fact.form in _SELECTION_FORMS and (pod := pod_of(fact, rows))}
    if len({pod.path for pod in pods.values()}) != 1 or not _explain_the_rules(list(pods), delta):
        return None
    policy = describe_object(delta.object)
    parts = (tr(_TEXTS[fact.form, delta.balance[fact] > 0], policy=policy, rule=fact.about) for fact in pods)
    return PodSelection(next(iter(pods.values())), list(dict.fromkeys(parts)))


def pod_of(fact: RowFact, rows: HistoryRows) -> ObjectRef | None:
    """Return the pod whose port has the name or address of a fact."""
    named = rows.by_text("Logical_Switch_Port", "name", fact.port)
    port = named[0] if named else rows.port_at(fact.port)
    owner = rows.subject_of(port) if port else None
    return owner if owner and owner.kind == "Pod" else None


def _explain_the_rules(selections: Sequence[RowFact], delta: Delta) -> bool:
    """Return whether each ACL that came or went may have done so with the pod.

    kube-ovn-controller 1.16 writes no ACLs for a policy without pods, or for a rule without peers.
    """
    return all(
        any(
            count * delta.balance[selection] > 0
            and (selection.form == "member" or selection.about == fact.about)
            for selection in selections
        )
        for fact, count in delta.balance.items()
        if fact.form not in _SELECTION_FORMS and not fact.is_implied
    )
