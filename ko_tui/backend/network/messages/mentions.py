"""Find the names and addresses of objects in log lines."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence

from ko_tui.backend.access.cluster.endpoints import logical_ports
from ko_tui.backend.access.kinds.base import AddressHolder, TypedObject
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.policies import NetworkPolicy
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.logged_errors import queue_name
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.objects.subject import CHECKED_KINDS, needs_network
from ko_tui.backend.network.policies.written_rows.targets import pods_with_address
from ko_tui.ovn.addresses import is_plain_address, split_list
from ko_tui.util.regex import regex

_KIND_WORDS = (
    r"(?:subnet|switch|vpc|router|gw|gateway|eip|fip|nat|rule|node|vlan|network|pool|sg|group|policy|vip|qos)"
)
_WORD = regex(r"\w[\w.:-]*(?:/[a-z][\w.-]*)?(?<![.:])")
_QUEUE_KEY = regex(r"""error syncing (?:\S+ ([\w ]+) )?["']([^"']+)["']""")
_NAMED_KINDS: Sequence[type[TypedObject]] = (Pod, Service, NetworkPolicy, *CHECKED_KINDS.values(), Node)


def mention_pattern(item: TypedObject) -> re.Pattern[str]:
    """Return the pattern for the names and addresses of an object.

    A name that is a plain word, such as ``join``, counts only in quotes or after the word for a kind.
    """
    names = {item.key, f"{item.name}.{item.namespace}".rstrip("."), *_other_names(item)} - {""}
    patterns = [
        rf"""(?:["'=]|{_KIND_WORDS}:? ){name}""" if name.isalpha() else rf"(?<![\w.-]){re.escape(name)}"
        for name in names
    ]
    return re.compile(rf"(?:{'|'.join(sorted(patterns))})(?![\w-]|\.\d)")


def _other_names(item: TypedObject) -> Iterable[str]:
    if isinstance(item, Pod):
        requests = (
            value for key, value in item.annotations.items() if key.endswith(("/ip_address", "/mac_address"))
        )
        return [
            *logical_ports(item.raw),
            *split_list(",".join(requests)),
            *([item.name] if "-" in item.name else ()),
        ]
    if isinstance(item, Service):
        return item.cluster_ips
    if isinstance(item, Subnet):
        return item.cidrs
    return item.addresses if isinstance(item, AddressHolder) else ()


def named_object(model: Model, text: str, node: str | None = None) -> TypedObject | None:
    """Return the existing object that an error is about, or None. On a ``node``, an address names its pod."""
    queue = _QUEUE_KEY.search(text)
    words = [queue[2]] if queue else list(dict.fromkeys(_WORD.findall(text)))
    candidates = [item for word in words for item in _objects_called(model, word, node)]
    if queue and queue[1]:
        candidates.sort(key=lambda item: queue_name(item.kind) not in queue_name(queue[1]))
    return next((item for item in candidates if mention_pattern(item).search(text)), None)


def _objects_called(model: Model, word: str, node: str | None) -> Iterator[TypedObject]:
    if is_plain_address(word):
        pods = read_or((), pods_with_address, model, word) if node else ()
        yield from (pod for pod in pods if pod.node == node and needs_network(pod))
        return
    for kind in _NAMED_KINDS:
        if kind.resource.namespaced == ("/" in word):
            yield from (
                item for item in read_or((), model.objects, kind, word.rpartition("/")[0]) if item.key == word
            )
