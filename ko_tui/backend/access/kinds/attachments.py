"""The networks that a pod requests from Multus."""

import json
from typing import NamedTuple

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.util.regex import regex

OBJECT_NAME = r"[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?"
_NETWORK = regex(rf"(?:({OBJECT_NAME})/)?({OBJECT_NAME})(?:@{OBJECT_NAME})?")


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
    except ValueError, TypeError, KeyError, AttributeError, RecursionError:
        return None
