"""Pod annotations."""

from __future__ import annotations

from collections.abc import Mapping

from ko_tui.catalog import has_text, text_for

# Shown as facts of the endpoint already.
FACTS = frozenset({"ip_address", "mac_address", "logical_switch", "logical_router", "cidr", "gateway", "vpc"})


def describe_annotations(notes: Mapping[str, str], provider: str) -> list[tuple[str, str]]:
    """Return key and meaning of Kube-OVN's annotations of one NIC; of unknown keys the value.

    The meanings are ``cluster.annotation.KEY``, after kube-ovn's pkg/util/const.go. Addresses, switch and router are
    left out: they are fields of the endpoint.
    """
    prefix = f"{provider}.kubernetes.io/"
    words = []
    for name, value in sorted(notes.items()):
        if name.startswith(prefix):
            key = name.removeprefix(prefix)
            if key not in FACTS and value:
                meaning = f"cluster.annotation.{key}"
                words.append((key, text_for(meaning, value=value) if has_text(meaning) else value))
        elif has_text(meaning := f"cluster.annotation.{name}"):
            words.append((name.partition("/")[2], text_for(meaning, value=value)))
    return words
