"""The fields of the trace form, and the conversion between their values and a request."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec import Struct

from ko_tui.backend.trace.request import SETTINGS, TraceRequest, check_request, with_settings
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.packet import TRANSPORTS, Protocol

ENDPOINT_FIELDS = ("source", "destination")
PROTOCOLS = ("tcp", "udp", "icmp", "sctp", "arp-request", "arp-reply", "nd-ns")
SUGGESTED_VALUES = {"ct": ("", "est", "est,rpl", "rel", "inv")}  # Left and Right cycle through them
NAMED_PORTS = {  # common names, mostly IANA's
    "ssh": 22,
    "domain": 53,
    "dns": 53,
    "http": 80,
    "kerberos": 88,
    "ntp": 123,
    "https": 443,
    "mysql": 3306,
    "postgresql": 5432,
    "redis": 6379,
    "kube-apiserver": 6443,
    "http-alt": 8080,
    "kubelet": 10250,
}


class FieldSpec(Struct, frozen=True):
    """A field of the form. A ``main`` field is always shown."""

    name: str
    label: str
    hint: str
    choices: Sequence[str] = ()
    default: str = ""
    main: bool = False


FIELDS: tuple[FieldSpec, ...] = (
    FieldSpec("source", N_("From"), N_("a pod, VM or node"), main=True),
    FieldSpec("destination", N_("To"), N_("a pod, Service, node or address"), main=True),
    FieldSpec("protocol", N_("Protocol"), "", PROTOCOLS, "tcp", main=True),
    FieldSpec("port", N_("Port"), N_("e.g. 80, http"), main=True),
    *(
        FieldSpec(
            setting.name,
            setting.label,
            setting.hint,
            ("auto", *setting.choices) if setting.choices else SUGGESTED_VALUES.get(setting.name, ()),
            "auto" if setting.choices else "",
            main=setting.name in ("ct", "backend"),
        )
        for setting in SETTINGS
    ),
)
BY_NAME = {spec.name: spec for spec in FIELDS}


class FieldError(UsageError):
    """The field with the name ``field`` is empty or has an invalid value."""

    title = N_("Incomplete packet")

    def __init__(self, field: str, what: str, next_step: str = "") -> None:
        super().__init__(what, next_step)
        self.field = field


def request_of(values: Mapping[str, str], *, namespace: str = "default") -> TraceRequest:
    """Return the request for the values of the fields.

    Raises FieldError for a single field, and UsageError for values that contradict each other.
    """
    texts = {spec.name: values.get(spec.name, "").strip() for spec in FIELDS}
    if not texts["source"]:
        raise FieldError("source", tr("From is required."), tr("Enter a pod, VM or node."))
    if not texts["destination"]:
        raise FieldError("destination", tr("To is required."), tr("Enter a pod, Service, node or address."))
    protocol = _parse_protocol(texts["protocol"] or "tcp")
    port, port_name = _parse_port(texts["port"], protocol, texts["destination"])
    request = TraceRequest(
        source=texts["source"],
        destination=texts["destination"],
        protocol=protocol,
        dst_port=port,
        port_name=port_name,
        namespace=namespace,
    )
    for setting in SETTINGS:
        if texts[setting.name] != "auto":
            try:
                request = with_settings(request, {setting.name: texts[setting.name]})
            except UsageError as error:
                raise FieldError(setting.name, error.what, error.next_step) from None
    return check_request(request)


def values_of(request: TraceRequest) -> dict[str, str]:
    """Return the values of the fields for a request. Defaults stay empty."""
    return {
        "source": request.source,
        "destination": request.destination,
        "protocol": str(request.protocol),
        "port": request.port_name or str(request.dst_port or ""),
        **{setting.name: setting.text(request) or BY_NAME[setting.name].default for setting in SETTINGS},
    }


def field_problem(name: str, values: Mapping[str, str]) -> KoError | None:
    """Return what is wrong with one field by itself; None if it is valid or empty, and for From and To."""
    value = values.get(name, "").strip()
    if name not in BY_NAME or not value or name in ENDPOINT_FIELDS:
        return None
    # A Service can name its ports freely, so any port name is valid until a destination rules that out.
    destination = values.get("destination", "").strip() or "svc/ns/name"
    valid = {spec.name: spec.default for spec in FIELDS}
    valid |= {"source": "ns/pod", "destination": destination, "port": "80"}
    try:
        request_of(valid | {name: value})
    except KoError as error:
        return error
    return None


def _parse_protocol(text: str) -> Protocol:
    if text not in PROTOCOLS:
        raise FieldError(
            "protocol",
            tr("{protocol!r} cannot be traced.", protocol=text),
            tr("Choose from {protocols}.", protocols=", ".join(PROTOCOLS)),
        )
    return Protocol(text)


def _parse_port(text: str, protocol: Protocol, destination: str) -> tuple[int, str]:
    """Return (number, ""), or (0, name) for the name of a Service's port. Raises FieldError."""
    if protocol not in TRANSPORTS:
        return 0, ""
    if not text:
        raise FieldError(
            "port",
            tr("{protocol} needs a port.", protocol=str(protocol)),
            tr("Type a number, or the Service port's name."),
        )
    if text.isdecimal():
        return int(text), ""
    if destination.startswith(("svc/", "service/")):
        return 0, text
    if text.lower() in NAMED_PORTS:
        return NAMED_PORTS[text.lower()], ""
    raise FieldError(
        "port", tr("{word!r} is not a port.", word=text), tr("Type a number, or a name such as http or dns.")
    )
