"""Decode the API server's JSON directly into structs. The official client's models take fifty times as long.

For lists and watches of pods, only the fields of ``spec`` and ``status`` that ko-tui reads are decoded. Fifty thousand
pods then take under a second of CPU time instead of seven. A new field of ``Pod`` must be added here too.
Commands, arguments and environments are left out, since they may be secret.
"""

from typing import Any, TypedDict

import msgspec

from ko_tui.backend.access.kube.api_errors import JSON_ERRORS, unparsable_response
from ko_tui.backend.access.kube.shared_fields import NUMEROUS, with_shared_fields
from ko_tui.backend.access.objects import KubeObject, ManagedFields, Metadata
from ko_tui.backend.access.source import Resource
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import convert, json_decoder, without_nulls
from ko_tui.util.garbage import gc_paused

_WITHOUT_WRITERS = ("ips", "endpointslices", "events")  # numerous, and written only by controllers


class _Port(TypedDict, total=False):
    name: str
    containerPort: int
    hostPort: int
    protocol: str


class _Capabilities(TypedDict, total=False):
    add: list[str]


class _SecurityContext(TypedDict, total=False):
    runAsUser: int
    runAsGroup: int
    privileged: bool
    capabilities: _Capabilities


class _ProbeTarget(TypedDict, total=False):
    host: str
    port: int | str


class _Probe(TypedDict, total=False):
    httpGet: _ProbeTarget
    tcpSocket: _ProbeTarget
    grpc: _ProbeTarget


class _Container(TypedDict, total=False):
    name: str
    image: str
    startupProbe: _Probe
    readinessProbe: _Probe
    livenessProbe: _Probe
    ports: list[_Port]
    securityContext: _SecurityContext


class _InitContainer(TypedDict, total=False):
    name: str
    restartPolicy: str
    ports: list[_Port]
    securityContext: _SecurityContext


class _DnsConfig(TypedDict, total=False):
    nameservers: list[str]


class _PodSpec(TypedDict, total=False):
    nodeName: str
    hostNetwork: bool
    hostUsers: bool
    securityContext: _SecurityContext
    dnsPolicy: str
    dnsConfig: _DnsConfig
    serviceAccountName: str
    containers: list[_Container]
    initContainers: list[_InitContainer]


class _Address(TypedDict, total=False):
    ip: str


class _Condition(TypedDict, total=False):
    type: str
    status: str
    reason: str
    message: str
    lastTransitionTime: str | None


class _ContainerStatus(TypedDict, total=False):
    name: str
    ready: bool
    restartCount: int
    state: dict[str, Any]
    lastState: dict[str, Any]


class _PodStatus(TypedDict, total=False):
    phase: str
    reason: str
    message: str
    hostIP: str
    podIP: str
    podIPs: list[_Address]
    startTime: str
    conditions: list[_Condition]
    containerStatuses: list[_ContainerStatus]
    initContainerStatuses: list[_ContainerStatus]


class _Pod(KubeObject, frozen=True, rename="camel", gc=False):
    spec: _PodSpec = {}  # type: ignore[assignment]
    status: _PodStatus = {}  # type: ignore[assignment]


class _Metadata(Metadata, frozen=True, rename="camel"):
    managed_fields: list[ManagedFields] = []


class _Object(KubeObject, frozen=True, rename="camel"):
    metadata: _Metadata = msgspec.field(default_factory=_Metadata)


class ListMetadata(msgspec.Struct, frozen=True):
    resource_version: str = msgspec.field(default="", name="resourceVersion")
    continue_token: str = msgspec.field(default="", name="continue")


class ListPage[T](msgspec.Struct, frozen=True):
    """A page of a list."""

    kind: str = ""
    metadata: ListMetadata = msgspec.field(default_factory=ListMetadata)
    items: list[T] | None = None


_PAGE = json_decoder(ListPage[KubeObject])
_PAGE_WITH_WRITERS = json_decoder(ListPage[_Object])
_POD_PAGE = json_decoder(ListPage[_Pod])
_POD = json_decoder(_Pod)
_OBJECT = json_decoder(_Object)


def decode[T](decoder: msgspec.json.Decoder[T], body: bytes, action: str) -> T:
    """Return a body as the decoder's type; ``null`` counts as absent. Raises ApiUnavailableError if it is invalid."""
    try:
        try:
            return decoder.decode(body)
        except msgspec.ValidationError:
            # Custom resources can have null where built-in kinds omit a field.
            return convert(without_nulls(msgspec.json.decode(body)), decoder.type)
    except JSON_ERRORS as error:
        raise unparsable_response(action, str(error)) from None


def read_object(body: bytes, action: str) -> KubeObject:
    """Return the object in a response, with all fields. Raises ApiUnavailableError for any other body."""
    item = decode(_OBJECT, body, action)
    if not item.kind:
        raise unparsable_response(action, tr("it is not a Kubernetes object"))
    return item


def read_page(resource: Resource, body: bytes, action: str) -> ListPage[KubeObject]:
    """Return the page of a list in a response. Raises ApiUnavailableError for any other body."""
    decoder: msgspec.json.Decoder[Any] = _PAGE if resource.plural in _WITHOUT_WRITERS else _PAGE_WITH_WRITERS
    if _is_pods(resource):
        decoder = _POD_PAGE
    with gc_paused():  # decoded objects have no cycles, and scanning them costs as much as decoding
        page: ListPage[KubeObject] = decode(decoder, body, action)
        if resource.plural in NUMEROUS and page.items:
            page.items[:] = with_shared_fields(page.items)
    if resource.plural == "nodes":
        for node in page.items or ():
            node.status.pop("images", None)  # never read, and most of a node's size
    if not page.kind.endswith("List"):
        raise unparsable_response(action, tr("it is not a list"))
    return page


def bookmark_version(bookmark: msgspec.Raw) -> str:
    """Return the resourceVersion of a bookmark. It is decoded as a page, which ignores its other, null fields."""
    return _PAGE.decode(bookmark).metadata.resource_version


def object_decoder(resource: Resource) -> msgspec.json.Decoder[Any]:
    """Return the decoder for the object of a watch event."""
    return _POD if _is_pods(resource) else _OBJECT


def _is_pods(resource: Resource) -> bool:
    return (resource.group, resource.plural) == ("", "pods")
