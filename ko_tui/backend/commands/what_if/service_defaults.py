"""Give a Service the defaults and cluster IPs that the API server gives it.

Source: the Kubernetes documentation, "Service" and "IPv4/IPv6 dual-stack".
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from ipaddress import ip_network
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.facts.controller import service_ranges
from ko_tui.backend.network.writers.ipam import chosen_address_note, lowest_free_address, objects_of
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError, ManifestField
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.backend.network.writers.topology_rows import family_of
from ko_tui.backend.network.writers.validation_context import ValidationContext
from ko_tui.ovn.addresses import in_networks
from ko_tui.texts.i18n import tr

_ADDRESS_FIELDS = ("clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy")


def default_port(port: Mapping[str, Any]) -> dict[str, Any]:
    """Return a port of a Service with its protocol and target port."""
    return {
        **port,
        "protocol": port.get("protocol") or "TCP",
        "targetPort": port.get("targetPort") or port["port"],
    }


def complete_service(context: ValidationContext) -> ObjectManifest:
    """Return a Service as the API server stores it. Raises InvalidFieldError."""
    manifest = context.manifest
    spec = {
        **manifest.spec,
        "ports": [default_port(port) for port in manifest.spec.get("ports") or () if port is not None],
    }
    if spec.get("type") == "ExternalName":
        return replace(manifest, spec={name: spec[name] for name in spec if name not in _ADDRESS_FIELDS})
    spec |= {
        name: manifest.old.spec[name] for name in _ADDRESS_FIELDS if name in manifest.old.spec.keys() - spec
    }
    _check_primary_address(ManifestField("spec", spec), manifest.old.spec.get("clusterIP"))
    if spec.get("clusterIP") == "None" or spec.get("clusterIPs") == ["None"]:
        return replace(manifest, spec=spec | {"clusterIP": "None", "clusterIPs": ["None"]})
    given = Service(KubeObject(spec=spec)).cluster_ips
    addresses = _cluster_ips(context, spec, given)
    spec |= {
        "clusterIP": addresses[0],
        "clusterIPs": addresses,
        "ipFamilies": list(map(family_of, addresses)),
    }
    manifest = replace(manifest, spec=spec)
    chosen = [address for address in addresses if address not in given]
    return manifest.with_note(chosen_address_note(manifest.title, chosen)) if chosen else manifest


def _check_primary_address(spec: ManifestField, old: str | None) -> None:
    for field in (spec["clusterIP"], *spec["clusterIPs"].entries()[:1]):
        if old and field.is_set and field.value != old:
            raise InvalidFieldError(tr("{path} cannot be changed", path=field.path))


def _cluster_ips(context: ValidationContext, spec: Mapping[str, Any], given: Sequence[str]) -> list[str]:
    holders = {
        address: f"Service {item.key}"
        for item in objects_of(context.cluster, Service)
        for address in item.cluster_ips
    }
    configured = service_ranges(context.cluster)
    ranges = _ranges_by_family(configured, holders)
    for address in set(given) - set(Service(context.manifest.old).cluster_ips):
        _check_available(ManifestField("spec.clusterIP", address), holders, configured)
    by_family = {family_of(address): address for address in given}
    return [
        by_family.get(family) or lowest_free_address(ranges[family], holders)
        for family in _families(context.manifest, spec, given, list(ranges))
    ]


def _ranges_by_family(configured: str, holders: dict[str, str]) -> dict[str, str]:
    """Return the network for cluster IPs of each family, that of the Service kubernetes first."""
    known = sorted(holders, key=lambda address: holders[address] != "Service default/kubernetes")
    ranges: dict[str, str] = {}
    for address in known:
        length = 112 if ":" in address else 24
        ranges.setdefault(family_of(address), str(ip_network(f"{address}/{length}", strict=False)))
    return ranges | {family_of(cidr): cidr for cidr in configured.split(",") if cidr}


def _check_available(field: ManifestField, holders: dict[str, str], configured: str) -> None:
    field.check_address()
    if holder := holders.get(field.value):
        raise InvalidFieldError(
            tr(
                "{path} is {value}, which {owner} already uses",
                path=field.path,
                value=field.shown,
                owner=holder,
            )
        )
    # The flag proves the API server's range only if it agrees with the existing Services.
    is_proven = configured and all(in_networks(address, configured) for address in holders)
    if configured and is_proven and not in_networks(field.value, configured):
        raise InvalidFieldError(
            tr(
                "{path} is {value}, which is not within {cidr}",
                path=field.path,
                value=field.shown,
                cidr=configured,
            )
        )


def _families(
    manifest: ObjectManifest, spec: Mapping[str, Any], given: Sequence[str], available: Sequence[str]
) -> list[str]:
    """Return the IP families of a Service, the primary one first."""
    fields = ManifestField("spec", spec)
    families = list(dict.fromkeys((*map(family_of, given), *filter(None, spec.get("ipFamilies") or ())))) or [
        available[0]
    ]
    policy = spec.get("ipFamilyPolicy") or "SingleStack"
    for family in fields["ipFamilies"].entries():
        if family.value not in map(family_of, given):
            family.check_choice(*available)
    if policy == "SingleStack":
        if len(families) > 1 and len(Service(manifest.old).cluster_ips) < 2:
            ManifestField("spec.ipFamilyPolicy", policy).check_choice("PreferDualStack", "RequireDualStack")
        return families[:1]
    if policy == "RequireDualStack" and len(available) < 2:
        fields["ipFamilyPolicy"].check_choice("SingleStack", "PreferDualStack")
    if policy == manifest.old.spec.get("ipFamilyPolicy"):
        return families
    return list(dict.fromkeys((*families, *available)))
