"""Describe where a pasted object, such as a Service, Subnet or NetworkPolicy, sends or allows traffic."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.policies.decoding import POLICY_KINDS, decode_policy
from ko_tui.backend.network.policies.summary import describe_policy
from ko_tui.backend.network.services.backends import (
    backends_in,
)
from ko_tui.i18n import tr
from ko_tui.ovn.explain.state.conflicts import is_subnet
from ko_tui.ovn.explain.wording import first_names
from ko_tui.util.regex import regex

_Fields = dict[str, Any]
_ONE_NETWORK = regex(r"ip[46]\.(?:src|dst) ?== ?(\S+)")


def describe_traffic(manifest: _Fields) -> list[str]:
    """Return sentences about an object; none for another kind, or if its fields are cut off or malformed."""
    describe = _KINDS.get(manifest["kind"])
    try:
        return list(describe(manifest)) if describe else []
    except UnreadError as error:
        return [error.reason]
    except (AttributeError, LookupError, TypeError):
        return []


def _port(port: _Fields) -> str:
    numbers = "-".join(str(port[name]) for name in ("port", "endPort") if name in port)
    return f"{port.get('protocol', 'TCP')} {numbers}".strip()


def _service(manifest: _Fields) -> Iterator[str]:
    for port in manifest["spec"]["ports"]:
        target = port.get("targetPort", port["port"])
        yield tr("{port} maps to port {target} of the endpoints.", port=_port(port), target=target)


def _subnet(manifest: _Fields) -> Iterator[str]:
    spec = manifest["spec"]
    gateways = str(spec.get("gateway")).split(",")
    for acl in spec["acls"]:
        yield f"ACL {acl['direction']} {acl['priority']} {acl['action']}: {acl['match']}"
        only = _ONE_NETWORK.fullmatch(acl["match"])
        if only and acl["action"] in ("drop", "reject"):
            covered = (gateway for gateway in gateways if is_subnet(gateway, only[1]))
            yield from (
                tr("This range contains the gateway, {gateway}.", gateway=gateway) for gateway in covered
            )


def _endpoints(manifest: _Fields) -> Iterator[str]:
    for subset in manifest["subsets"] or [{}]:
        ready = [_subset_address(entry) for entry in subset.get("addresses", ())]
        unready = [_subset_address(entry) for entry in subset.get("notReadyAddresses", ())]
        yield from _backends(ready, unready, subset.get("ports"))


def _endpoint_slice(manifest: _Fields) -> Iterator[str]:
    ready: list[str] = []
    unready: list[str] = []
    metadata = Metadata(manifest["metadata"].name)
    for backend in backends_in([KubeObject(metadata, endpoints=manifest["endpoints"])]):
        (ready if backend.ready else unready).append(_backend(backend.address, backend.pod_name))
    return _backends(ready, unready, manifest["ports"])


def _subset_address(entry: _Fields) -> str:
    return _backend(entry["ip"], (entry.get("targetRef") or {}).get("name", ""))


def _backend(address: str, pod: str) -> str:
    return f"{address} ({pod})" if pod else address


def _backends(ready: list[str], unready: list[str], ports: list[_Fields] | None) -> Iterator[str]:
    yield tr("Ready endpoints: {names}", names=first_names(ready) if ready else tr("none"))
    if unready:
        yield tr("Endpoints that are not ready: {names}", names=first_names(unready))
    if ports:
        yield tr("Ports: {ports}", ports=list(map(_port, ports)))
    yield tr("Compare them with the backends in OVN: ko-tui nbctl lb-list")


def _vpc(manifest: _Fields) -> Iterator[str]:
    for route in manifest["spec"]["staticRoutes"]:
        if route.get("policy") == "policySrc":
            yield tr("Traffic from {cidr} is routed to {hop}.", cidr=route["cidr"], hop=route["nextHopIP"])
        else:
            yield tr("Traffic to {cidr} is routed to {hop}.", cidr=route["cidr"], hop=route["nextHopIP"])


def _policy(manifest: _Fields) -> Iterator[str]:
    if manifest["spec"]:
        metadata = Metadata(manifest["metadata"].name)
        yield from describe_policy(
            decode_policy(manifest["kind"], KubeObject(metadata, spec=manifest["spec"]))
        )


_KINDS: dict[str, Callable[[_Fields], Iterator[str]]] = {
    "Endpoints": _endpoints,
    "EndpointSlice": _endpoint_slice,
    **dict.fromkeys(POLICY_KINDS, _policy),
    "Subnet": _subnet,
    "Service": _service,
    "SwitchLBRule": _service,
    "Vpc": _vpc,
}
