"""The fields of the trace form, and the conversion between their values and a request."""

from collections.abc import Mapping, Sequence

from msgspec import Struct

from ko_tui.backend.model.names.application_errors import error_target
from ko_tui.backend.paths.trace.request import (
    SETTINGS,
    TraceRequest,
    check_request,
    parse_connection,
    with_settings,
)
from ko_tui.errors import KoError, UsageError
from ko_tui.ovn.packet import TRANSPORTS, split_port
from ko_tui.texts.i18n import N_, tr

ENDPOINT_FIELDS = ("source", "destination")
TRANSPORT_FIELDS = ("protocol", "port")
PROTOCOLS = ("tcp", "udp", "icmp", "sctp", "arp-request", "arp-reply", "nd-ns")
SUGGESTED_VALUES = {"ct": ("", "est", "est,rpl", "rel", "inv")}  # Left and Right cycle through them


class FieldSpec(Struct, frozen=True):
    """A field of the form. A ``main`` field is always shown."""

    name: str
    label: str
    hint: str
    choices: Sequence[str] = ()
    main: bool = False


FIELDS: tuple[FieldSpec, ...] = (
    FieldSpec("source", N_("From"), N_("a pod, VM, node or address"), main=True),
    FieldSpec("destination", N_("To"), N_("a pod, Service, node or address"), main=True),
    FieldSpec("protocol", N_("Protocol"), N_("e.g. tcp"), PROTOCOLS, main=True),
    FieldSpec("port", N_("Port"), N_("e.g. 80, http"), main=True),
    *(
        FieldSpec(
            setting.name,
            setting.label,
            setting.hint,
            ("", *setting.choices) if setting.choices else SUGGESTED_VALUES.get(setting.name, ()),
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
    texts |= values_in_destination(texts["destination"])
    if not texts["source"]:
        raise FieldError("source", tr("From is required."), tr("Enter a pod, VM or node."))
    if not texts["destination"]:
        raise FieldError("destination", tr("To is required."), tr("Enter a pod, Service, node or address."))
    request = parse_connection(
        texts["source"],
        texts["destination"],
        texts["protocol"].lower().split(),
        namespace=namespace,
        port=texts["port"],
    )
    for setting in SETTINGS:
        try:
            request = with_settings(request, {setting.name: texts[setting.name]})
        except UsageError as error:
            raise FieldError(setting.name, error.what, error.next_step) from None
    return check_request(request)


def has_port(protocol: str) -> bool:
    """Return whether the text of Protocol is, or may still become, a protocol with ports."""
    return any(name.startswith(protocol.lower().partition(" ")[0]) for name in TRANSPORTS)


def values_of_endpoint(name: str, words: str) -> dict[str, str]:
    """Return the values of the fields for ``KEY [PROTOCOL [PORT]]``. ``name`` is the field of the key."""
    return dict(zip((name, *TRANSPORT_FIELDS), words.split(), strict=False))


def values_in_destination(text: str) -> dict[str, str]:
    """Return the values of the fields that ``NAME:PORT`` or an application's error gives; none for any other text."""
    target = error_target(text)
    if target is None:
        name, port = split_port(text)
        return (
            {"destination": name, "port": port}
            if name and port and "/" not in port and "://" not in text
            else {}
        )
    values = {
        "destination": target.host if {".", ":"} & set(target.host) else f"{target.protocol}://{target.host}"
    }
    return values | ({"protocol": target.protocol, "port": target.port} if target.port else {})


def transport_of(destination: str) -> dict[str, str]:
    """Return the protocol and the port that the text of To has itself, as a URL does. Raises UsageError."""
    request = parse_connection("", destination, (), namespace="")
    if not (request.dst_port or request.port_name):
        return {}
    values = values_of(request)
    return {name: values[name] for name in TRANSPORT_FIELDS}


def values_of(request: TraceRequest) -> dict[str, str]:
    """Return the values of the fields for a request. Defaults stay empty."""
    return {
        "source": request.source,
        "destination": request.destination,
        "protocol": "" if request.any_protocol else str(request.protocol),
        "port": request.port_name or str(request.dst_port or ""),
        **{setting.name: setting.text(request) for setting in SETTINGS},
    }


def field_problem(name: str, values: Mapping[str, str]) -> KoError | None:
    """Return what is wrong with one field by itself; None if it is valid or empty, and for From and To."""
    value = values.get(name, "").strip()
    if name not in BY_NAME or not value or name in ENDPOINT_FIELDS:
        return None
    try:
        request_of({"source": "ns/pod", "destination": "ns/pod", name: value})
    except KoError as error:
        return error
    return None
