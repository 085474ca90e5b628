"""The objects that the API server refuses. Each rule raises InvalidFieldError.

Sources: kubernetes pkg/apis/networking/validation, network-policy-api v1alpha1, and the CRDs of Kube-OVN 1.12 to 1.17.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ko_tui.backend.access.kinds.registry import WORKLOAD_KINDS
from ko_tui.backend.commands.what_if.workload_rules import check_pod_spec, check_workload_spec
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError, ManifestField
from ko_tui.backend.network.writers.validation_context import ValidationContext
from ko_tui.ovn.addresses import is_subnet
from ko_tui.ovn.packet import MAX_PORT
from ko_tui.texts.i18n import tr

_DNS_SUBDOMAIN = r"(?=.{1,253}$)[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*"
_DNS_LABEL = r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?"
_LABEL_KEY = r"([a-z0-9][-a-z0-9.]*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?"
_LABEL_VALUE = r"([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?"
_PROTOCOLS = ("TCP", "UDP", "SCTP")

_RULES = ("ingress[]", "egress[]")
_PEERS = ("ingress[].from[]", "egress[].to[]")
_PORTS = ("ingress[].ports[]", "egress[].ports[]")


def _check_name(context: ValidationContext) -> None:
    context.metadata["name"].check_pattern(_DNS_SUBDOMAIN)


def _check_network_policy(context: ValidationContext) -> None:
    spec = context.spec
    context.check_exists(context.metadata["namespace"], "Namespace")
    spec["policyTypes"].check_length(2)
    for policy_type in spec["policyTypes"].entries():
        policy_type.check_choice("Ingress", "Egress")
    for port in spec.find(*_PORTS):
        port["protocol"].check_choice(*_PROTOCOLS)
        port["port"].check_port_number_or_name()
        port["endPort"].check_not_below(port["port"])
        port["endPort"].check_port_number()
    for peer in spec.find(*_PEERS):
        _check_network_policy_peer(peer)
    for selector in spec.find("podSelector"):
        _check_network_policy_selector(selector)


def _check_network_policy_peer(peer: ManifestField) -> None:
    selectors = ("podSelector", "namespaceSelector")
    if peer["ipBlock"].is_set and any(name in peer.value for name in selectors):
        raise InvalidFieldError(
            tr("{path} cannot be combined with {names}", path=peer["ipBlock"].path, names=selectors)
        )
    peer.check_has_any(*selectors, "ipBlock")
    for block in peer.find("ipBlock"):
        _check_ip_block(block)
    for selector in peer.find(*selectors):
        _check_network_policy_selector(selector)


def _check_ip_block(block: ManifestField) -> None:
    cidr = block["cidr"].required()
    cidr.check_cidr()
    for exception in block["except"].entries():
        exception.check_cidr()
        if not is_subnet(exception.value, cidr.value) or is_subnet(cidr.value, exception.value):
            raise InvalidFieldError(
                tr(
                    "{path} is {value}, which is not within {cidr}",
                    path=exception.path,
                    value=exception.shown,
                    cidr=cidr.value,
                )
            )


def _check_network_policy_selector(selector: ManifestField) -> None:
    for expression in selector.find("matchExpressions[]"):
        if expression["operator"].value in ("In", "NotIn"):
            _check_label_values(expression["values"].required())
        elif expression["values"].is_set:
            raise InvalidFieldError(
                tr("{path} needs the operator In or NotIn", path=expression["values"].path)
            )
    _check_label_map(selector["matchLabels"])
    _check_expressions(selector)


def _check_label_map(labels: ManifestField) -> None:
    _check_label_values(labels)
    for key in labels.value or ():
        ManifestField(labels.path, key).check_pattern(_LABEL_KEY)


def _check_label_values(labels: ManifestField) -> None:
    for value in labels.entries():
        value.check_pattern(_LABEL_VALUE)


def _check_expressions(selector: ManifestField) -> None:
    for expression in selector.find("matchExpressions[]"):
        expression["operator"].required().check_choice("In", "NotIn", "Exists", "DoesNotExist")
        expression["key"].required().check_pattern(_LABEL_KEY)


def _check_cluster_wide_policy(context: ValidationContext) -> None:
    """Check the fields that AdminNetworkPolicy, BaselineAdminNetworkPolicy and ClusterNetworkPolicy share."""
    spec = context.spec
    subject = spec["subject"].required()
    subject.check_has_any("namespaces", "pods")
    for rule in spec.find("ingress[]"):
        rule["from"].required()
    for rule in spec.find("egress[]"):
        rule["to"].required()
    for peer in spec.find("egress[].to[]"):
        for network in peer["networks"].entries():
            network.check_cidr()
    for peer in spec.find(*_PEERS):
        peer.check_has_any("namespaces", "pods", "nodes", "networks")
    for selection in (subject, *spec.find(*_PEERS)):
        _check_selected_pods(selection)
    for port in spec.find(*_PORTS):
        _check_cluster_wide_port(port)


def _check_selected_pods(selection: ManifestField) -> None:
    """Check the subject or a peer of a cluster-wide policy."""
    if len(kinds := [name for name, value in selection.value.items() if value is not None]) > 1:
        raise InvalidFieldError(
            tr("{path} cannot be combined with {names}", path=selection[kinds[0]].path, names=kinds[1:])
        )
    for pods in selection.find("pods"):
        pods.check_has_any("namespaceSelector")
        pods.check_has_any("podSelector")
    for selector in selection.find("namespaces", "pods.podSelector", "pods.namespaceSelector"):
        _check_expressions(selector)


def _check_cluster_wide_port(port: ManifestField) -> None:
    port.check_has_any("portNumber", "portRange")
    for number in port.find("portNumber"):
        number["port"].required().check_port_number()
    for port_range in port.find("portRange"):
        port_range["start"].required().check_port_number()
        port_range["end"].required().check_port_number()


def _check_admin_policy(context: ValidationContext) -> None:
    for rule in context.spec.find(*_RULES):
        rule["action"].required().check_choice("Allow", "Deny", "Pass")


def _check_baseline_policy(context: ValidationContext) -> None:
    context.metadata["name"].check_choice("default")
    for rule in context.spec.find(*_RULES):
        rule["action"].required().check_choice("Allow", "Deny")


def _check_cluster_policy(context: ValidationContext) -> None:
    context.spec["tier"].required().check_choice("Admin", "Baseline")
    for rule in context.spec.find(*_RULES):
        rule["action"].required().check_choice("Accept", "Deny", "Pass")
        for port_range in rule.find("ports[].portRange"):
            port_range["end"].check_range(port_range["start"].value + 1, MAX_PORT)
        if rule.has("ports"):
            rule["ports"].required()  # the list may be omitted, but not empty


def _check_security_group(context: ValidationContext) -> None:
    if context.release >= (1, 16):
        return
    context.spec["tier"].check_absent()
    for rule in context.spec.find("ingressRules[]", "egressRules[]"):
        for name in ("localAddress", "sourcePortRangeMin", "sourcePortRangeMax"):
            rule[name].check_absent()


def _check_subnet(context: ValidationContext) -> None:
    context.spec["private"].check_choice(True, False)


def _check_service(context: ValidationContext) -> None:
    spec = context.spec
    context.metadata["name"].check_pattern(_DNS_LABEL)
    context.check_exists(context.metadata["namespace"], "Namespace")
    _check_label_values(spec["selector"])
    spec["type"].check_choice("ClusterIP", "NodePort", "LoadBalancer", "ExternalName")
    if spec["type"].value == "ExternalName":
        spec["externalName"].required()
    elif spec["clusterIP"].value != "None":
        spec["ports"].required()
    check_service_ports(spec)


def check_service_ports(spec: ManifestField) -> None:
    """Check the ports and the session affinity of a Service or SwitchLBRule."""
    spec["sessionAffinity"].check_choice("ClientIP", "None")
    ports = ManifestField(
        "spec.ports", [{"protocol": "TCP", **port.value} for port in spec["ports"].entries()]
    )
    if len(ports.value) > 1 and not all(port.get("name") for port in ports.value):
        raise InvalidFieldError(tr("{path} has several items, so each needs a name", path=ports.path))
    ports.check_distinct("name")
    ports.check_distinct("port", "protocol")
    for port in spec.find("ports[]"):
        port["name"].check_pattern(_DNS_LABEL)
        port["protocol"].check_choice(*_PROTOCOLS)
        port["port"].required().check_port_number()
        if port.has("targetPort"):
            port["targetPort"].check_port_number_or_name()


def _check_labels(context: ValidationContext) -> None:
    _check_label_map(context.metadata["labels"])


def _check_namespace(context: ValidationContext) -> None:
    context.metadata["name"].check_pattern(_DNS_LABEL)


API_RULES: dict[str, Sequence[Callable[[ValidationContext], None]]] = {
    "NetworkPolicy": [_check_name, _check_network_policy],
    "AdminNetworkPolicy": [_check_name, _check_admin_policy, _check_cluster_wide_policy],
    "BaselineAdminNetworkPolicy": [_check_cluster_wide_policy, _check_baseline_policy],
    "ClusterNetworkPolicy": [_check_name, _check_cluster_wide_policy, _check_cluster_policy],
    "SecurityGroup": [_check_name, _check_security_group],
    "Subnet": [_check_name, _check_subnet],
    "Vpc": [_check_name],
    "Service": [_check_service],
    "Pod": [_check_name, _check_labels, check_pod_spec],
    "Namespace": [_check_namespace, _check_labels],
    **dict.fromkeys(WORKLOAD_KINDS, (_check_name, _check_labels, check_workload_spec)),
    "OvnEip": [_check_name],
    "OvnFip": [_check_name],
    "OvnSnatRule": [_check_name],
    "OvnDnatRule": [_check_name],
    "IptablesFIPRule": [_check_name],
    "IptablesSnatRule": [_check_name],
    "IptablesDnatRule": [_check_name],
}
