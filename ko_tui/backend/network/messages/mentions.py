"""Find the names and addresses of objects in log lines."""

import re
from collections.abc import Iterable, Iterator, Sequence

from ko_tui.backend.access.cluster.endpoints import logical_ports
from ko_tui.backend.access.kinds.base import AddressHolder, TypedObject
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.policies import NetworkPolicy
from ko_tui.backend.access.kinds.registry import CLUSTER_POLICY_KINDS
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.logged_errors import queue_name
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.objects.subject import CHECKED_KINDS, needs_network
from ko_tui.backend.network.policies.written_rows.targets import pods_with_address
from ko_tui.ovn.addresses import is_plain_address, parse_network, split_list
from ko_tui.util.regex import regex

_KIND_WORDS = (
    r"(?:subnet|switch|vpc|router|gw|gateway|eip|fip|nat|rule|node|vlan|network|pool|sg|group|policy|vip|qos)"
)
_WORD = regex(r"\w[\w.:-]*(?:/[a-z][\w.-]*)?(?<![.:])")
_QUEUE_KEY = regex(r"""error syncing (?:\S+ ([\w ]+) )?["']([^"']+)["']""")
_NAMED_KINDS: Sequence[type[TypedObject]] = (
    Pod,
    Service,
    NetworkPolicy,
    *CHECKED_KINDS.values(),
    Node,
    *CLUSTER_POLICY_KINDS.values(),
)


def mention_pattern(item: TypedObject, *, by_address: bool = True) -> re.Pattern[str]:
    """Return the pattern for the names of an object, and with ``by_address`` for its IP addresses.

    A name that is a plain word, such as ``join``, counts only in quotes or after the word for a kind.
    """
    names = {item.key, f"{item.name}.{item.namespace}".rstrip("."), *_other_names(item)} - {""}
    patterns = sorted(_name_pattern(name) for name in names if by_address or not parse_network(name))
    if isinstance(item, Pod) and "-" in item.name:
        patterns.append(rf"(?<![\w./-]){re.escape(item.name)}(?!\.\w)")  # without any namespace
    return re.compile(rf"(?:{'|'.join(patterns)})(?![\w-]|\.\d)")


def _name_pattern(name: str) -> str:
    if name.isalpha():
        return rf"""(?:["'=]|{_KIND_WORDS}:? ){name}"""
    return rf"(?<![\w.-]){re.escape(name)}" + (r"(?!:[\da-f])" if ":" in name else "")


def is_failed_sync(text: str) -> bool:
    """Return whether an error is that of a work queue, which has failed to apply an object and will retry."""
    return _QUEUE_KEY.search(text) is not None


def is_about_namesake(item: TypedObject, text: str) -> bool:
    """Return whether an error is from the work queue of another kind, for an object with the same name."""
    queue = _QUEUE_KEY.search(text)
    if not (queue and queue[1] and queue[2] == item.key):
        return False
    name = queue_name(re.split(r"\b(?:for|of) ", queue[1])[-1])
    return any(name == queue_name(kind.kind) for kind in _NAMED_KINDS if kind.kind != item.kind)


def _other_names(item: TypedObject) -> Iterable[str]:
    if isinstance(item, Pod):
        requests = (
            value for key, value in item.annotations.items() if key.endswith(("/ip_address", "/mac_address"))
        )
        return [
            *logical_ports(item.raw),
            *split_list(",".join(requests)),
        ]
    if isinstance(item, Service):
        return item.cluster_ips
    if isinstance(item, Subnet):
        return item.cidrs
    return item.addresses if isinstance(item, AddressHolder) else ()


def named_object(model: Model, text: str, node: str | None = None) -> TypedObject | None:
    """Return the existing object that an error is about, or None. On a ``node``, an address names its pod."""
    queue = _QUEUE_KEY.search(text)
    if queue and queue[1] == "ip":  # there are too many IP objects to search them for other errors
        return read_or(None, model.object, IP, queue[2])
    words = [queue[2]] if queue else list(dict.fromkeys(_WORD.findall(text)))
    candidates = [item for word in words for item in _objects_called(model, word, node)]
    return next(
        (
            item
            for item in candidates
            if mention_pattern(item).search(text) and not is_about_namesake(item, text)
        ),
        None,
    )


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
