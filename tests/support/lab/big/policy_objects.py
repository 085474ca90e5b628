"""The Kubernetes objects of the policies of a large cluster."""

from tests.support.lab.api.store import Object
from tests.support.lab.big.rules import AdminPolicy, Direction, Group, NetworkPolicy, Port, Rule
from tests.support.lab.objects.made import new

_PEERS_FIELD = {"ingress": "from", "egress": "to"}


def network_policy_object(policy: NetworkPolicy) -> Object:
    spec = {
        **_selectors(policy.subject),
        "policyTypes": [policy.direction.title()],
        policy.direction: [_rule(rule, policy.direction) for rule in policy.rules],
    }
    return new("networking.k8s.io/v1", "NetworkPolicy", policy.name, policy.namespace, spec=spec)


def admin_policy_object(policy: AdminPolicy) -> Object:
    rules = [
        {
            "name": f"rule{index}",
            "action": rule.action,
            _PEERS_FIELD[policy.direction]: [{"pods": _selectors(group)} for group in rule.groups],
            **({"ports": list(map(_admin_port, rule.ports))} if rule.ports else {}),
        }
        for index, rule in enumerate(policy.rules)
    ]
    spec = {
        "priority": policy.priority,
        "subject": {"pods": _selectors(policy.subject)},
        policy.direction: rules,
    }
    return new("policy.networking.k8s.io/v1alpha1", "AdminNetworkPolicy", policy.name, spec=spec)


def _selectors(group: Group) -> Object:
    selectors = {"podSelector": {"matchLabels": group.pod_labels} if group.pod_labels else {}}
    if group.namespace_labels:
        selectors["namespaceSelector"] = {"matchLabels": group.namespace_labels}
    return selectors


def _rule(rule: Rule, direction: Direction) -> Object:
    peers = list(map(_selectors, rule.groups))
    peers += [{"ipBlock": {"cidr": block.cidr, "except": [block.excepted]}} for block in rule.blocks]
    fields = {_PEERS_FIELD[direction]: peers, "ports": list(map(_port, rule.ports))}
    return {name: value for name, value in fields.items() if value}


def _port(port: Port) -> Object:
    return {"protocol": port.protocol, "port": port.first, **({"endPort": port.last} if port.last else {})}


def _admin_port(port: Port) -> Object:
    if port.last:
        return {"portRange": {"protocol": port.protocol, "start": port.first, "end": port.last}}
    return {"portNumber": _port(port)}
