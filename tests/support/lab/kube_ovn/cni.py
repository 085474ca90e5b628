"""What kube-ovn-cni does on a node: the pods' interfaces, ovn0 with its routes, and the provider networks.

Not done: iptables (so no natOutgoing), bandwidth limits, and attachments of other plugins.
Source: kube-ovn pkg/daemon, v1.16.2.
"""

import ipaddress
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from tests.support.lab import workloads
from tests.support.lab.api.store import Object, at
from tests.support.lab.cluster import Lab
from tests.support.lab.places import NETNS, end, processes, run, script

_ALLOCATED = ".kubernetes.io/allocated"


@dataclass(frozen=True)
class Interface:
    """A pod's interface, from the annotations of one provider. ``addresses`` have prefix lengths."""

    name: str
    veth: str
    port: str
    mac: str
    addresses: tuple[str, ...]
    gateways: tuple[str, ...]

    @property
    def ips(self) -> list[str]:
        return [address.partition("/")[0] for address in self.addresses]


def pod_key(pod: Object) -> str:
    """Return ``namespace/name``."""
    return f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"


def interfaces_of(pod: Object) -> list[Interface]:
    """Return the interfaces that the controller has allocated and routed so far, eth0 first."""
    annotations = at(pod, "metadata.annotations") or {}
    providers = sorted(key.removesuffix(_ALLOCATED) for key in annotations if key.endswith(_ALLOCATED))
    attached = [provider for provider in providers if provider.endswith(".ovn")]
    names = {provider: f"net{number}" for number, provider in enumerate(attached, 1)}
    if annotations.get("ovn.kubernetes.io/routed") == "true" and "ovn" in providers:
        names = {"ovn": "eth0", **names}
    return [_interface(pod, provider, name) for provider, name in names.items()]


def plug(lab: Lab, pod: Object, interfaces: Sequence[Interface]) -> None:
    """Create a pod's network namespace and interfaces, and wait until its node has their flows."""
    node, netns = pod["spec"]["nodeName"], lab.netns(pod_key(pod))
    lines = [f"ip netns add {netns}", f"ip -n {netns} link set lo up"]
    for interface in interfaces:
        lines += workloads.veth_pair(
            lab, lab.netns(node), netns, interface.veth, interface.name, interface.mac
        )
        lines += _address_commands(netns, interface)
    script("\n".join(lines))
    for interface in interfaces:
        ids = {
            "iface-id": interface.port, "vendor": "kube-ovn", "pod_name": pod["metadata"]["name"],
            "pod_namespace": pod["metadata"]["namespace"], "pod_netns": NETNS / netns, "ip": ",".join(interface.ips),
        }  # fmt: skip
        pairs = [f'external_ids:{key}="{value}"' for key, value in ids.items()]
        place, veth = lab.node_place(node), interface.veth
        place.run(
            "ovs-vsctl", "--timeout=20", "add-port", "br-int", veth, "--", "set", "Interface", veth, *pairs
        )
        installed = "external_ids:ovn-installed=true"
        place.run("ovs-vsctl", "--timeout=10", "wait-until", "Interface", veth, installed, check=False)


def unplug(lab: Lab, pod: Object, interfaces: Sequence[Interface]) -> None:
    """Remove a pod's processes, ports and network namespace."""
    place, netns = lab.node_place(pod["spec"]["nodeName"]), lab.netns(pod_key(pod))
    end(processes("net", [NETNS / netns]))
    for interface in interfaces:
        place.run("ovs-vsctl", "--timeout=5", "--if-exists", "del-port", interface.veth, check=False)
        place.run("ip", "link", "del", interface.veth, check=False)
    run("ip", "netns", "del", netns, check=False)


def node_script(node: Object, subnets: Sequence[Object], provider_networks: Sequence[Object]) -> str:
    """Return the commands that set up ovn0, its routes and the bridge mappings, or "" before the node has addresses.

    Every provider network is the lab's one physical network.
    """
    annotations = at(node, "metadata.annotations") or {}
    if annotations.get("ovn" + _ALLOCATED) != "true":
        return ""
    mac, ips, cidrs, gateways = (
        annotations[f"ovn.kubernetes.io/{key}"] for key in ("mac_address", "ip_address", "cidr", "gateway")
    )
    mappings = ",".join(sorted(f"{network['metadata']['name']}:br-provider" for network in provider_networks))
    lines = [
        f"ovs-vsctl --timeout=20 set Interface ovn0 mac='\"{mac}\"' external_ids:ip='\"{ips}\"' "
        f"-- set Open_vSwitch . external_ids:ovn-bridge-mappings='\"{mappings}\"'",
        "ip addr flush dev ovn0 scope global",
        "ip route flush dev ovn0 proto boot; ip -6 route flush dev ovn0 proto boot",
        *(f"ip addr add {address} dev ovn0{_no_dad(address)}" for address in _with_prefixes(ips, cidrs)),
    ]
    source = next(entry["address"] for entry in node["status"]["addresses"] if entry["type"] == "InternalIP")
    for cidr in sorted(set(_routed_cidrs(node, subnets)) - set(cidrs.split(","))):
        via = [gateway for gateway in gateways.split(",") if (":" in gateway) == (":" in cidr)]
        lines += [
            f"ip route replace {cidr} via {ip} dev ovn0 {'' if ':' in ip else f'src {source}'}" for ip in via
        ]
    return "\n".join(lines)


def provider_labels(node: Object, provider_networks: Sequence[Object]) -> dict[str, str | None]:
    """Return the changes to a node's labels that report its provider networks."""
    wanted = {}
    for network in provider_networks:
        states = {"ready": "true", "interface": network["spec"].get("defaultInterface", ""), "mtu": "1500"}
        if node["metadata"]["name"] in (network["spec"].get("excludeNodes") or ()):
            states = {"exclude": "true"}
        prefix = f"{network['metadata']['name']}.provider-network.kubernetes.io"
        wanted |= {f"{prefix}/{key}": value for key, value in states.items()}
    labels = {key: value for key, value in node["metadata"]["labels"].items() if ".provider-network." in key}
    return {key: wanted.get(key) for key in {*wanted, *labels} if wanted.get(key) != labels.get(key)}


def _interface(pod: Object, provider: str, name: str) -> Interface:
    metadata = pod["metadata"]

    def annotation(key: str) -> str:
        return metadata["annotations"].get(f"{provider}.kubernetes.io/{key}", "")

    container = metadata["uid"].replace("-", "")
    port = f"{annotation('virtualmachine') or metadata['name']}.{metadata['namespace']}"
    is_primary = provider == "ovn"
    return Interface(
        name,
        f"{container[:12]}_h" if is_primary else f"{container[: 12 - len(name)]}_{name}_h",
        port if is_primary else f"{port}.{provider}",
        annotation("mac_address"),
        tuple(_with_prefixes(annotation("ip_address"), annotation("cidr"))),
        tuple(filter(None, annotation("gateway").split(","))) if is_primary else (),
    )


def _with_prefixes(ips: str, cidrs: str) -> list[str]:
    lengths = {":" in cidr: cidr.partition("/")[2] for cidr in cidrs.split(",")}
    return [f"{ip}/{lengths[':' in ip]}" for ip in ips.split(",") if ip and (":" in ip) in lengths]


def _address_commands(netns: str, interface: Interface) -> Iterator[str]:
    for address in interface.addresses:
        yield f"ip -n {netns} addr add {address} dev {interface.name}{_no_dad(address)}"
    for gateway in interface.gateways:
        yield f"ip -n {netns} route add default via {gateway} dev {interface.name} onlink"


def _no_dad(address: str) -> str:
    return " nodad" if ":" in address else ""


def _routed_cidrs(node: Object, subnets: Sequence[Object]) -> Iterator[str]:
    join = (at(node, "metadata.annotations") or {}).get("ovn.kubernetes.io/logical_switch")
    default_vpc = next((at(item, "spec.vpc") for item in subnets if item["metadata"]["name"] == join), "")
    for subnet in subnets:
        spec = subnet["spec"]
        is_ready = any(
            c["type"] == "Ready" and c["status"] == "True" for c in at(subnet, "status.conditions") or ()
        )
        is_routed = not spec.get("vlan") or spec.get("logicalGateway") or spec.get("u2oInterconnection")
        if is_ready and is_routed and spec.get("vpc") == default_vpc:
            yield from (
                str(ipaddress.ip_network(cidr, strict=False)) for cidr in spec["cidrBlock"].split(",")
            )
