"""The meaning of Kube-OVN's annotations on a pod (kube-ovn pkg/util/const.go)."""

from __future__ import annotations

from collections.abc import Mapping

from ko_tui.catalog import has_text, text_for

# These are shown as fields of the endpoint.
_ENDPOINT_FIELDS = frozenset(
    {"ip_address", "mac_address", "logical_switch", "logical_router", "cidr", "gateway", "vpc"}
)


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
