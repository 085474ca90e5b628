"""Find out what a cluster has."""

from typing import Any

from tests.cluster.context import Context


def kube_ovn_images(context: Context) -> dict[str, str]:
    """Return Kube-OVN's image by node, for the nodes that run kube-ovn-cni and are not cordoned."""
    nodes = context.get("nodes", "--field-selector=spec.unschedulable=false")
    pods = context.get("pods", "-A", "-l", "app=kube-ovn-cni", "--field-selector=status.phase=Running")
    specs = [pod["spec"] for pod in pods.values() if pod["spec"]["nodeName"] in nodes]
    return {spec["nodeName"]: spec["containers"][0]["image"] for spec in specs}


def nat_gateway(context: Context) -> Any:
    """Return the first VpcNatGateway, or None."""
    return next(iter(context.get("vpc-nat-gateways.kubeovn.io").values()), None)


def special_subnets(context: Context) -> dict[str, str]:
    """Return one Subnet of each kind that exists: "underlay", "central" and "vpc" (with a NAT gateway)."""
    found: dict[str, str] = {}
    for name, subnet in context.get("subnets.kubeovn.io").items():
        spec = subnet["spec"]
        if spec.get("provider", "ovn") != "ovn":
            continue
        if spec.get("vlan"):
            found.setdefault("underlay", name)
        elif spec.get("gatewayType") == "centralized":
            found.setdefault("central", name)
    if gateway := nat_gateway(context):
        found["vpc"] = gateway["spec"]["subnet"]
    return found
