"""Explain the part of ``kubectl describe`` above the events: the objects and their network annotations."""

from __future__ import annotations

from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.texts.i18n import join, tr
from ko_tui.util.regex import regex

HEADING = regex(r"(?m)^ *+Name: +(\S+) *$(?=\n *+(?:Namespace|Roles|Labels):)")
_ANNOTATION = regex(r"(?m)^ *+(?:Annotations: +)?([\w.-]+/\w+): (\S+) *$")
_SETTING = regex(r".*\.kubernetes\.io/(?:logical_switch|ip_address|ip_pool|security_groups)|.*/networks")
_FIELD = regex(r"(?m)^(Node|IP): *+(\S*)$")
_PHASE = regex(r"(?m)^ *+Status: +(Pending|Failed|Terminating)\b")
_NOT_READY = regex(r"(?m)^ ++Ready:? +(?:[Ff]alse|Unknown)\b")


def explain_descriptions(output: ToolOutput) -> ExplainedState:
    """List each object with its network annotations, and report those that are not ready."""
    _, *parts = HEADING.split(output.text)
    objects = list(zip(parts[::2], parts[1::2], strict=True))
    return ExplainedState(
        tr("Kubernetes objects: {count}.", count=len(objects)),
        [join(": ", (name, problem)) for name, text in objects if (problem := _problem(text))],
        [
            *(_describe(name, text) for name, text in objects),
            tr("Only readiness was checked, where shown. To check the network of a pod: ko-tui why POD"),
        ],
    )


def _problem(text: str) -> str:
    phase = _PHASE.search(text)
    if phase is None:
        return tr("not ready") if _NOT_READY.search(text) else ""
    return join(": ", filter(None, (phase[1], _pending_step(text) if phase[1] == "Pending" else "")))


def _pending_step(text: str) -> str:
    """Return the step that a pending pod has reached; "" if it has a network, or the text does not show it."""
    fields = dict(_FIELD.findall(text))
    annotations = dict(_ANNOTATION.findall(text))
    if fields.get("Node") == "<none>":
        return tr("not scheduled. Check its events.")
    if fields.get("IP") != "":
        return ""
    if annotations.get("ovn.kubernetes.io/allocated") != "true":
        return tr("no address is allocated. Check its events and the log of kube-ovn-controller.")
    return tr(
        "an address is allocated, but the kubelet has not reported it. "
        "Check its events and the log of kube-ovn-cni on its node."
    )


def _describe(name: str, text: str) -> str:
    settings = (f"{key} {value}" for key, value in _ANNOTATION.findall(text) if _SETTING.fullmatch(key))
    return join(": ", filter(None, (name, ", ".join(settings))))
