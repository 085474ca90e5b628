"""Find the startup waits and failed connections that later lines of the same log show to be over.

Source: Kube-OVN, dist/images/start-cniserver.sh, pkg/daemon and pkg/ovs/ovn.go; OVN, controller/chassis.c;
Open vSwitch, lib/reconnect.c.
"""

from collections import Counter

from ko_tui.util.regex import regex

MAX_PENDING = 20  # waits that are followed at one time
MAX_RELAPSES = 2  # a failure that returns more often is not resolved
_RECONNECTED = (regex(r"(\S+): "), (" {0}: connected",))
_GATEWAY_CHECKED = ("network ready after", "ping gw result is")
_PING_TIMED_OUT = "ready after 200 ping"  # older releases log this although no reply came
# The key of a message in data/logs.toml, the form in which it is a wait, and texts that are only logged after it.
# {0} is the peer or address in the form.
_WAITS = {
    "waits_for_ovs": (regex(""), ("daemon config:", *_GATEWAY_CHECKED)),
    "no_node_address": (regex(""), _GATEWAY_CHECKED),
    "no_encap": (regex(""), ("Claiming lport",)),
    "versions": (regex(""), ("Claiming lport",)),
    "no_bridge": (regex(".*No such file"), ("br-int.mgmt: connected",)),
    "database_down": (
        regex("failed to (?:create|connect to) OVN|OVN database echo"),
        ("Starting workers", "OVN database connection recovered"),
    ),
    "gateway_silent": (regex(r"(\S+) network not ready after"), (" {0} network ready after",)),
    "api_server": (regex("failed to dial"), ("succeeded to dial",)),
    "lease_lost": (regex(r"error retrieving resource lock (\S+):"), ("successfully acquired lease {0}",)),
    "waits_for_subnets": (regex(""), ("handle add/update pod",)),
    "refused": _RECONNECTED,
    "unreachable": _RECONNECTED,
}

Wait = tuple[str, ...]
"""The texts that end a wait; empty for a message that is not a wait."""


class StartupWaits:
    """Follows a log. ``pending`` has the waits that are not over, with the keys of their messages."""

    def __init__(self) -> None:
        self.pending: dict[Wait, set[str]] = {}
        self._recoveries: Counter[Wait] = Counter()
        self._seen: set[str] = set()
        self._failed: set[str] = set()

    def has_ended(self, key: str, objects: int) -> bool:
        """Return whether all messages with a key were waits that are over. ``objects`` is how many they name."""
        if key not in self._seen.difference(self._failed, *self.pending.values()):
            return False
        form, _ = _WAITS[key]
        return objects <= 1 or form.groups > 0  # with a group, each object was followed separately

    def read(self, key: str, text: str) -> Wait:
        """Take the next message, and return the wait that it reports."""
        if self.pending and _PING_TIMED_OUT not in text:
            padded = f" {text}"
            ended = {wait for wait in self.pending for step in wait if step in padded}
            for wait in ended:
                del self.pending[wait]
                self._recoveries[wait] += 1
        return self._start(key, text) if key in _WAITS else ()

    def _start(self, key: str, text: str) -> Wait:
        form, steps = _WAITS[key]
        match = form.match(text)
        wait = tuple(step.format(*match.groups()) for step in steps) if match else ()
        if not wait or len(self.pending) >= MAX_PENDING or self._recoveries[wait] > MAX_RELAPSES:
            self._failed.add(key)
            return ()
        self._seen.add(key)
        self.pending.setdefault(wait, set()).add(key)
        return wait
