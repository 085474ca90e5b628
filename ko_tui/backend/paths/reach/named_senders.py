"""Find the senders that some ACLs name, by their ports and addresses."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import cached_property

from ko_tui.backend.paths.trace.address_resolution import may_match_arp
from ko_tui.ovn.explain.priorities import port_group
from ko_tui.ovn.language import match
from ko_tui.ovn.row_names import SECURITY_GROUP_PREFIX
from ko_tui.ovn.sets.connections import ConnectionSets
from ko_tui.ovn.sets.fields import ETH_SRC, INPORT, IP_SRC
from ko_tui.ovn.sets.flows import Flow
from ko_tui.ovn.simulate.matching import UnknownName


class NamedSenders:
    """The methods return a mask of senders for each comparison in some ACLs."""

    def __init__(self, sets: ConnectionSets) -> None:
        self._sets = sets
        family = sets.hosts.family
        addresses = (f"ip{family}.src", f"ip{family}.dst", "arp.spa", "arp.tpa", "nd.target")
        self._fields = {
            **dict.fromkeys(addresses, IP_SRC[family]),
            **dict.fromkeys(("inport", "outport"), INPORT),
            **dict.fromkeys(("eth.src", "eth.dst", "arp.sha"), ETH_SRC),
        }
        self._of_policies: dict[str, list[int]] = {}

    def by_policy(self, acl: Flow) -> list[int]:
        """Return the peers in the rules of an ACL's policy. The reason for a drop names the rule that comes nearest."""
        policy = _policy_of(acl)
        if policy not in self._of_policies:
            self._of_policies[policy] = list(self._masks(self._by_policy[policy], "ip")) if policy else []
        return self._of_policies[policy]

    def by_arp_rules(self) -> list[int]:
        """Return the senders in the ACLs that may match ARP or ND, which the sets leave out."""
        return list(self._masks((flow for flow in self._acls if may_match_arp(flow.match)), ""))

    @cached_property
    def _acls(self) -> list[Flow]:
        return list(self._sets.network.acls())

    @cached_property
    def _by_policy(self) -> dict[str, list[Flow]]:
        flows = defaultdict(list)
        for flow in self._acls:
            flows[_policy_of(flow)].append(flow)
        return flows

    def _masks(self, flows: Iterable[Flow], field_prefix: str) -> Iterator[int]:
        sets = self._sets
        terms = (term for flow in flows for term in sets.network.terms(flow.match))
        for comparison in {comparison for term in terms for comparison in match.comparisons(term)}:
            name = comparison.field.name
            if name in self._fields and name.startswith(field_prefix):
                with suppress(UnknownName), sets.space.bounded():  # OVN skips such a flow
                    constants = [
                        pair for value in comparison.values for pair in sets.network.scope.constants(value)
                    ]
                    yield sets.space.mask(
                        sets.stacks.first.among(self._fields[name], sets.from_inside, constants)
                    )


def _policy_of(acl: Flow) -> str:
    """Return the port group of an ACL, or "". The security groups of a pod decide together."""
    group = port_group(acl.match) if "@" in acl.match else None
    name = group[1] if group else ""
    return SECURITY_GROUP_PREFIX if name.startswith(SECURITY_GROUP_PREFIX) else name
