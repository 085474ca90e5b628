"""The meaning of Kube-OVN's annotations on a pod (kube-ovn pkg/util/const.go)."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import NamedTuple

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.catalog import has_text, text_for
from ko_tui.util.regex import regex

OBJECT_NAME = r"[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?"
_NETWORK = regex(rf"(?:({OBJECT_NAME})/)?({OBJECT_NAME})(?:@{OBJECT_NAME})?")
# These are shown as fields of the endpoint.
_ENDPOINT_FIELDS = frozenset(
    {"ip_address", "mac_address", "logical_switch", "logical_router", "cidr", "gateway", "vpc"}
)


class Attachment(NamedTuple):
    """A NetworkAttachmentDefinition."""

    namespace: str
    name: str


def parse_attachments(pod: Pod, annotation: str, *, having: str = "name") -> list[Attachment] | None:
    """Return the networks that an annotation of Multus lists, as JSON or by name; None if it is malformed.

    Only those are returned that have the key ``having``.
    """
    text = pod.annotations.get(annotation, "").strip()
    if not any(character in text for character in '[{"'):
        names = [_NETWORK.fullmatch(item.strip()) for item in text.split(",")] if text else []
        valid = [Attachment(name[1] or pod.namespace, name[2]) for name in names if name]
        if having != "name":
            return []
        return valid if len(valid) == len(names) else None
    try:
        return [
            Attachment(str(item.get("namespace") or pod.namespace), str(item["name"]))
            for item in json.loads(text)
            if item["name"] is not None and having in item
        ]
    except (ValueError, TypeError, KeyError, AttributeError, RecursionError):
        return None


def describe_annotations(annotations: Mapping[str, str], provider: str) -> list[tuple[str, str]]:
    """Return the short name and meaning of each annotation of one NIC. One without a text gets its plain value."""
    prefix = f"{provider}.kubernetes.io/"
    descriptions = []
    for name, value in sorted(annotations.items()):
        key = name.removeprefix(prefix)
        text_key = f"cluster.annotation.{key}"
        meaning = text_for(text_key, value=value) if has_text(text_key) else ""
        if name.startswith(prefix):
            if value and key not in _ENDPOINT_FIELDS:
                descriptions.append((key, meaning or value))
        elif meaning:  # an annotation of Multus
            descriptions.append((name.partition("/")[2], meaning))
    return descriptions
