"""Redact Kubernetes objects. Only listed fields and the annotations of known programs are kept."""

import json
from collections.abc import Mapping
from typing import Any

from ko_tui.backend.commands.snapshot.redaction.databases import SWITCH_VALUES, shareable_match
from ko_tui.backend.commands.snapshot.redaction.free_text import shareable_value
from ko_tui.backend.commands.snapshot.redaction.text import TextRedactor
from ko_tui.backend.commands.snapshot.redaction.vocabulary import public_list
from ko_tui.backend.model.facts.controller_flags import ControllerFlags
from ko_tui.util.regex import regex

_LABEL_MAPS = ("labels", "matchLabels", "selector", "nodeSelector", "activePods")
_KNOWN_ANNOTATION = regex(
    r"(?:[^/]+\.(?:kubernetes\.io|cni\.cncf\.io|multus-cni\.io)|meta\.helm\.sh|argocd\.argoproj\.io|ko-tui)/"
)
_SERVICE_RANGE_FLAG = "--service-cluster-ip-range="
DEFAULT_SERVICE_RANGE = f"{_SERVICE_RANGE_FLAG}{ControllerFlags().service_cluster_ip_range}"


def redact_object(redactor: TextRedactor, value: Any, field: str = "") -> Any:
    """Return a redacted copy of a decoded object, or of the value of one of its fields."""
    if isinstance(value, dict):
        return _redact_fields(redactor, value, field)
    if isinstance(value, list):
        items = _with_service_range(value) if field == "args" else value
        return [redact_object(redactor, item, field) for item in items]
    return _redact_string(redactor, value, field) if isinstance(value, str) else value


def _redact_fields(redactor: TextRedactor, fields: Mapping[str, Any], parent: str) -> dict[str, Any]:
    redacted = {}
    for key, value in fields.items():
        if parent == "annotations":
            if _KNOWN_ANNOTATION.match(key):
                redacted[redactor.text(key)] = _redact_annotation(redactor, key, value)
        elif parent in _LABEL_MAPS and isinstance(value, str):
            redacted[redactor.text(key)] = redact_object(redactor, value)
        elif key in public_list("fields"):
            redacted[key] = redact_object(redactor, value, key)
    return redacted


def _redact_annotation(redactor: TextRedactor, key: str, value: Any) -> Any:
    name = key.partition("/")[2].partition(".")[0]  # an interface can follow the dot
    is_known = name in public_list("annotations") or value in SWITCH_VALUES
    return redact_object(redactor, value, name) if is_known else redactor.words.opaque(str(value))


def _redact_string(redactor: TextRedactor, text: str, field: str) -> str:
    if field in ("networkData", "networkDataBase64"):
        return "?"  # it only matters that a guest may have static settings
    if field == "match":
        text = shareable_match(redactor, text)
    elif (document := _embedded_json(text)) is not None:
        return json.dumps(redact_object(redactor, document), separators=(",", ":"))
    return redactor.text(shareable_value(redactor, field, text), has_counters=field == "resourceVersion")


def _embedded_json(text: str) -> Any:
    if not text.lstrip().startswith(("{", "[")):
        return None
    try:
        return json.loads(text)
    except ValueError:
        return None


def _with_service_range(arguments: list[Any]) -> list[Any]:
    """Return the flags of kube-ovn-controller with the default Service range made explicit, since it is replaced."""
    is_set = any(str(argument).startswith(_SERVICE_RANGE_FLAG) for argument in arguments)
    return arguments if is_set else [*arguments, DEFAULT_SERVICE_RANGE]
