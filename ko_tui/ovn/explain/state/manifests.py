"""Explain Kubernetes objects in YAML: their network settings, and the failures in their status."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from msgspec import Struct, ValidationError, field
from msgspec.structs import asdict

from ko_tui.errors import UsageError
from ko_tui.i18n import join, tr
from ko_tui.ovn.addresses import parse_network
from ko_tui.ovn.explain.logs import quoted_message
from ko_tui.ovn.explain.state.conflicts import is_subnet
from ko_tui.ovn.explain.state.manifest_traffic import describe_traffic
from ko_tui.ovn.explain.state.model import ExplainedState, ToolOutput
from ko_tui.util.decoders import convert
from ko_tui.util.regex import regex

SETTING = regex(
    r"(?i)cidrBlock|gateway(?:Type|Node)?|natOutgoing|private|provider|vlan|vpc|subnet|id|defaultInterface"
    r"|type|natGwDp|ipName|(?:in|ex)ternal(?:Port|CIDR|Subnet)"
    r"|\w*ip(?:Address)?|.*\.kubernetes\.io/(?:logical_switch|ip_address|ip_pool|security_groups)|.*/networks"
)
_FENCE = regex(r"(?m)^ *(?:```|~~~|----).*")
_FAILED = {("Ready", "False"), ("Validated", "False"), ("Error", "True"), ("NetworkUnavailable", "True")}


class _Metadata(Struct, rename="camel"):
    name: str = "?"
    annotations: dict[str, Any] | None = None
    deletion_timestamp: Any = None
    finalizers: list[str] = []


class _Status(Struct):
    ready: Any = None
    err: Any = None
    error: Any = None
    conditions: list[dict[str, Any]] | None = None


class _Object(Struct):
    kind: str
    metadata: _Metadata = field(default_factory=_Metadata)
    spec: dict[str, Any] | None = None
    status: _Status = field(default_factory=_Status)
    items: list[_Object] = []
    subsets: Any = None
    endpoints: Any = None
    ports: Any = None

    @property
    def label(self) -> str:
        return f"{self.kind} {self.metadata.name}"


def explain_manifests(output: ToolOutput) -> ExplainedState | None:
    """Explain the objects in a text. Return None if it is not valid YAML of objects."""
    text = _FENCE.sub("---", output.text.strip("`\n"))
    documents = _parse(text) or _parse(text.rpartition("\n")[0])  # the last line may be cut
    if not documents:
        return None
    objects = [item for document in documents for item in document.items or [document]]
    problems = [
        join(": ", (item.label, text))
        for item in objects
        for text in (*_failures(item), *_wrong_gateways(item))
    ]
    note = tr(
        "Only the status and subnet gateways were checked. To predict the effect on a cluster: ko-tui what-if"
    )
    next_step = tr("Next: search the log of kube-ovn-controller for the name of the object.")
    return ExplainedState(
        tr("Kubernetes objects: {count}.", count=len(objects)),
        list(dict.fromkeys(problems)),
        [*map(_describe, objects), *([next_step] if problems else []), note],
    )


def _parse(text: str) -> list[_Object]:
    from ko_tui.util.yaml_reader import YAMLError, read_yaml  # loads PyYAML

    try:
        return convert(list(filter(None, read_yaml(text, ""))), list[_Object])
    except (YAMLError, UsageError, ValidationError):
        return []


def _describe(item: _Object) -> str:
    fields = (item.spec or {}) | (item.metadata.annotations or {})
    settings = (
        f"{name} {value}"
        for name, value in fields.items()
        if value not in (None, "") and SETTING.fullmatch(name)
    )
    heading = join(": ", filter(None, (item.label, ", ".join(settings))))
    return join("\n", (heading, *describe_traffic(asdict(item))))


def _failures(item: _Object) -> Iterator[str]:
    for condition in item.status.conditions or ():
        state = str(condition.get("type")), str(condition.get("status"))
        if state in _FAILED:
            text = condition.get("message") or condition.get("reason")
            yield join("\n", quoted_message(str(text)).explained()) if text else "=".join(state)
    if error := item.status.error or item.status.err:
        text = error.get("message", error) if isinstance(error, dict) else error
        yield join("\n", quoted_message(str(text)).explained())
    if item.status.ready is False:
        yield tr("not ready")
    if item.metadata.deletion_timestamp and item.metadata.finalizers:
        yield tr("its deletion waits for the finalizers {names}", names=item.metadata.finalizers)


def _wrong_gateways(item: _Object) -> Iterator[str]:
    spec = item.spec or {}
    networks = list(filter(parse_network, str(spec.get("cidrBlock")).split(",")))
    for gateway in filter(parse_network, str(spec.get("gateway")).split(",")):
        if networks and not any(is_subnet(gateway, network) for network in networks):
            yield tr("gateway {gateway} is outside {cidr}", gateway=gateway, cidr=networks)
