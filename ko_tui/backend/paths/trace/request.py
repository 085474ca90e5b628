"""A request for a trace, and its form in one line, which extends that of kubectl ko trace.

Examples: ``default/client 10.96.0.10 udp 53``, ``default/client 10.16.0.9 00:00:00:1b:3e:8b tcp 80``,
``node/worker 10.16.0.1 arp request``, ``default/client -> svc/web:80 tcp``. Other fields of the packet are set by
name: ``default/client svc/web tcp 80 ttl=1 tcp-flags=syn,ack``.
"""

import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Literal, get_args

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.model.names.application_errors import as_destination, is_error_message
from ko_tui.backend.model.names.syntax import (
    from_dns_name,
    hostname_of,
    is_unquoted_error,
    is_url,
    join_kinds,
    namespace_of,
    split_destination,
    with_key_prefix,
)
from ko_tui.errors import UsageError
from ko_tui.ovn.addresses import canonical_text
from ko_tui.ovn.packet import (
    DEFAULT_TTL,
    MAC,
    PORT_PROTOCOLS,
    TCP_SYN,
    Protocol,
    parse_ct,
    parse_mac,
    parse_tcp_flags,
)
from ko_tui.texts.catalog import find_text, text_for
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex
from ko_tui.util.suggestions import did_you_mean

Engine = Literal["ovn-trace", "local"]
ENGINES: tuple[Engine, ...] = get_args(Engine)
GRAMMAR = "SOURCE [->] DESTINATION[:PORT] [MAC] [icmp|tcp|udp|sctp|nd|arp request|arp reply] [PORT] [SETTING=VALUE ...]"
_EXAMPLE = N_("For example: default/client svc/kube-system/kube-dns udp 53.")
_TRANSPORT = regex(r"(?i)^(tcp|udp|sctp)://|^[^:]*:\d+/(tcp|udp|sctp)$")  # udp://HOST:53 or HOST:53/UDP
_PROTOCOL_AND_PORT = regex(r"(?i)(tcp|udp|sctp)[/: ](\d+)|(\d+)[/ ](tcp|udp|sctp)")
_ARROW = regex(r"\s*(?:->|→)\s*")
_FAMILIES = {"-4": "4", "-6": "6", "ipv4": "4", "ipv6": "6"}
_DNS_PORT = 53
EVERY_SOURCE = "everybody"  # the source of a request that is traced from all pods
_PROTOCOL_ALIASES = {"icmp6": "icmp", "ping": "icmp", "nd": "nd-ns", "nd_ns": "nd-ns", "ns": "nd-ns"}


class TraceRequest(Struct, frozen=True):
    """A packet to trace. The plan chooses a value for each field that is empty.

    ``source``: ``ns/pod``, ``ns/pod@provider``, ``node/name``. ``destination``: an address, ``ns/pod``,
    ``svc/ns/name``, ``node/name``. ``backend`` is ``ip[:port]``, one of a Service's endpoints.
    """

    source: str
    destination: str
    protocol: Protocol = Protocol.ICMP
    dst_port: int = 0
    src_port: int = 0
    dst_mac: str = ""
    family: int = 0
    ttl: int = DEFAULT_TTL
    tcp_flags: int = TCP_SYN
    ct: tuple[str, ...] = ()
    backend: str = ""
    port_name: str = ""  # a Service port by name
    src_ip: str = ""  # another source address than the endpoint's own (a spoofed packet, a secondary address)
    src_mac: str = ""
    namespace: str = "default"  # for names without one
    engine: Engine | Literal["auto"] = "auto"  # see engine.py
    select_id: int = 0  # the ECMP member that select() takes; 0 leaves the choice to ovn-trace
    any_protocol: bool = False  # no protocol was named, so the destination's port decides
    hostname: str = ""  # if the destination was given as a DNS name or a URL

    @property
    def is_ordinary(self) -> bool:
        """Whether a socket sends such a packet to open a connection."""
        is_custom = self.ct or self.src_ip or self.src_mac or self.dst_mac or self.select_id
        return not is_custom and (self.ttl, self.tcp_flags) == (DEFAULT_TTL, TCP_SYN)

    def line(self) -> str:
        """Return the packet in one line, ``default/client -> svc/web:80 tcp ttl=1``, as ``parse_line`` reads it."""
        port = self.dst_port or self.port_name
        host = f"[{self.destination}]" if ":" in self.destination else self.destination
        destination = f"{host}:{port}" if port else self.destination
        words = [
            self.source,
            "->",
            destination,
            self.dst_mac,
            "" if self.any_protocol else str(self.protocol),
        ]
        for setting in SETTINGS:
            value = setting.text(self)
            if value and setting.name not in ("dst_mac", "engine"):
                words.append(f"{setting.option}={shlex.quote(value)}")
        return " ".join(filter(None, words))


class PacketSetting(Struct, frozen=True):
    """A named field of a request: a word such as ``ttl=1`` in a line, and a field of the form.

    A value is one of ``choices``, one of ``numbers``, or any text that ``read`` accepts. ``write`` reverses ``read``.
    """

    name: str  # of the field of TraceRequest
    choices: tuple[str, ...] = ()
    numbers: range | None = None
    read: Callable[[str], Any] = str
    write: Callable[[Any], str] = str
    aliases: Mapping[str, str] = {}  # other spellings of the choices, in lower case

    @property
    def label(self) -> str:
        return text_for(f"tracing.setting.{self.name}.label")

    @property
    def hint(self) -> str:
        """What an empty field of the form stands for; may be ""."""
        return find_text(f"tracing.setting.{self.name}.hint") or ""

    @property
    def option(self) -> str:
        """The name in a line."""
        return self.name.replace("_", "-")

    def text(self, request: TraceRequest) -> str:
        """Return the request's value as it is written; "" for the default."""
        value = getattr(request, self.name)
        return "" if value == getattr(_DEFAULTS, self.name) else self.write(value)

    def value(self, text: str) -> Any:
        """Return the value that a text stands for. Raises UsageError."""
        text = self.aliases.get(text.lower(), text)
        if self.choices and text not in self.choices:
            raise UsageError(
                tr("{label}: invalid value {text!r}.", label=self.label, text=text),
                tr("Use one of {choices}.", choices=", ".join(self.choices)),
            )
        if self.numbers is None:
            return self.read(text)
        if not text.isdecimal() or len(text) > 9 or int(text) not in self.numbers:
            raise UsageError(
                tr(
                    "{label}: {text!r} is not a number from {low} to {high}.",
                    label=self.label,
                    text=text,
                    low=self.numbers[0],
                    high=self.numbers[-1],
                )
            )
        return int(text)


_DEFAULTS = TraceRequest("", "")
PORTS = range(1, 1 << 16)
SETTINGS = (
    PacketSetting("family", choices=("4", "6"), read=int, aliases=_FAMILIES),
    PacketSetting("src_port", numbers=PORTS),
    PacketSetting("ttl", numbers=range(1, 256)),
    PacketSetting("dst_mac", read=parse_mac),
    PacketSetting("tcp_flags", read=parse_tcp_flags, write=hex),
    PacketSetting(
        "ct",
        read=lambda text: tuple(parse_ct(state) for state in text.split(";") if state.strip()),
        write=";".join,
    ),
    PacketSetting("backend", read=canonical_text),
    PacketSetting("src_ip", read=canonical_text),
    PacketSetting("src_mac", read=parse_mac),
    PacketSetting("select_id", numbers=PORTS),
    PacketSetting("engine", choices=ENGINES),
)


def check_request(request: TraceRequest) -> TraceRequest:
    """Return the request with addresses and conntrack states normalised. Raises UsageError for bad values."""
    if request.dst_port and request.dst_port not in PORTS:
        raise _invalid_port(request.dst_port)
    request = replace(
        request, source=canonical_text(request.source), destination=canonical_text(request.destination)
    )
    return with_settings(request, {setting.name: setting.text(request) for setting in SETTINGS})


def _invalid_port(port: int) -> UsageError:
    return UsageError(tr("{port} is not a port number.", port=port), tr("Ports are 1 to 65535."))


def port_required(protocol: Protocol) -> UsageError:
    """Return the error for a request without a port, to a destination that has no default."""
    return UsageError(
        tr("{protocol} needs a destination port.", protocol=protocol), tr("For example: tcp 80.")
    )


def usual_protocol(port: int) -> Protocol:
    """Return the protocol for a port that was given without one: UDP for DNS, else TCP."""
    return Protocol.UDP if port == _DNS_PORT else Protocol.TCP


def with_settings(request: TraceRequest, texts: Mapping[str, str]) -> TraceRequest:
    """Return the request with the settings in ``texts``, by name; "" keeps a value. Raises UsageError."""
    given = {setting.name: setting.value(text) for setting in SETTINGS if (text := texts.get(setting.name))}
    return replace(request, **given)


def parse_line(text: str, *, namespace: str = "default") -> TraceRequest:
    """Return the request that one line describes. Raises UsageError that names the wrong word."""
    return parse_words([text], namespace=namespace)


def _split_line(text: str) -> list[str]:
    try:
        return shlex.split(text)
    except ValueError as error:
        problem = tr("The line cannot be split into words: {error}.", error=error)
        raise UsageError(problem, tr(_EXAMPLE)) from None


def parse_other(text: str, first: TraceRequest) -> TraceRequest:
    """Return the packet to compare ``first`` with. ``text`` is a line, or only another source. Raises UsageError."""
    if len(text.split()) == 1:
        return replace(first, source=text.strip())
    return replace(parse_line(text, namespace=first.namespace), engine=first.engine)


def parse_words(words: Sequence[str], *, namespace: str = "default") -> TraceRequest:
    """Return the request that the words of a line describe. A single word is a whole line. Raises UsageError."""
    positional, settings = connection_words(words)
    if len(positional) < 2:
        raise _missing_endpoint(positional)
    source, target, *rest = positional
    request = parse_connection(source, target, rest, namespace=namespace)
    return with_settings(request, dict(map(_parse_setting, settings)))


def connection_words(words: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the endpoints with the protocol and port, and the settings. An error becomes its destination."""
    if len(words) == 1 and not is_unquoted_error(words[0].split()):
        words = _split_line(words[0])
    words = [f"family={word}" if word in ("-4", "-6") else as_destination(word) for word in words]
    if any(map(is_error_message, words)):
        raise UsageError(tr("This error does not name exactly one destination."), tr(_EXAMPLE))
    parts = (
        part for word in words if not _is_setting(word) for part in _ARROW.split(word) if part or not word
    )
    return join_kinds([part for part in parts if part != "to"], 2), list(filter(_is_setting, words))


def parse_connection(
    source: str, target: str, words: Sequence[str], *, namespace: str, port: str = ""
) -> TraceRequest:
    """Return the request for two endpoints and the ``words`` ``[MAC] [PROTOCOL] [PORT]``. Raises UsageError.

    ``port`` is a number or a name that was given separately, as in the form.
    """
    rest = list(words)
    destination, own_port = split_destination(target, namespace_of(source))
    request = _with_port(TraceRequest(from_dns_name(source), destination, namespace=namespace), own_port)
    request = _with_port(request, port or own_port)
    request = replace(request, hostname=hostname_of(target))
    scheme = _TRANSPORT.search(target)
    transport = (scheme[1] or scheme[2]).lower() if scheme else ""
    if rest and MAC.fullmatch(rest[0]):
        request = replace(request, dst_mac=parse_mac(rest.pop(0)))
    if transport and all(word.isdecimal() for word in rest):
        rest.insert(0, transport)
    request = _with_protocol(request, rest)
    if transport and transport != request.protocol:
        raise _conflict(transport, request.protocol)
    return request


def _conflict(first: object, second: object) -> UsageError:
    return UsageError(
        tr(
            "The destination specifies {first}, but the arguments specify {second}.",
            first=first,
            second=second,
        ),
        tr("Remove one of them."),
    )


def _is_setting(word: str) -> bool:
    return "=" in word and not is_url(word)


def _missing_endpoint(given: Sequence[str]) -> UsageError:
    if given and (with_key_prefix(given[0]).startswith("svc/") or is_url(given[0])):
        return UsageError(
            tr("Missing source."),
            tr("Put it before the destination, such as: default/client {given}", given=given[0]),
        )
    return UsageError(tr("Missing destination. Usage: {grammar}", grammar=GRAMMAR), tr(_EXAMPLE))


def _with_port(request: TraceRequest, port: str) -> TraceRequest:
    """Return a request with a destination port that is a number or a name. Raises UsageError if it has another."""
    given = str(request.dst_port or request.port_name)
    if given and given.lstrip("0") != port.lstrip("0"):
        raise _conflict(tr("port {port}", port=given), tr("port {port}", port=port))
    if port.isdecimal() and not int(port):  # 0 would select the default port
        raise _invalid_port(0)
    return replace(request, dst_port=int(port)) if port.isdecimal() else replace(request, port_name=port)


def _with_protocol(request: TraceRequest, words: list[str]) -> TraceRequest:
    """Return a request with the protocol and port in ``words``.

    The default is UDP for the port of DNS, TCP for any other port, and a ping without a port.
    """
    if len(words) == 1 and words[0].isdecimal():
        return _with_protocol(_with_port(request, words[0]), [])
    if not words:
        has_port = request.dst_port or request.port_name
        protocol = usual_protocol(request.dst_port) if has_port else Protocol.ICMP
        return replace(request, protocol=protocol, any_protocol=not request.dst_port)
    if pair := _PROTOCOL_AND_PORT.fullmatch(" ".join(words)):  # kubectl prints 80/TCP
        words = [pair[1] or pair[4], pair[2] or pair[3]]
    protocol, rest = _parse_protocol(words)
    if rest and protocol in PORT_PROTOCOLS:
        request = _with_port(request, rest.pop(0))
    if protocol not in PORT_PROTOCOLS and (port := request.dst_port or request.port_name):
        raise _conflict(tr("port {port}", port=port), protocol)
    if rest:
        problem = tr("Unexpected argument: {rest}. Usage: {grammar}", rest=" ".join(rest), grammar=GRAMMAR)
        raise UsageError(problem, tr(_EXAMPLE))
    return replace(request, protocol=protocol)


def _parse_setting(word: str) -> tuple[str, str]:
    """Return the field of TraceRequest that ``NAME=VALUE`` sets, and the value. Raises UsageError."""
    name, _, value = word.partition("=")
    field_name = name.removeprefix("--").replace("-", "_")
    options = {setting.name: setting.option for setting in SETTINGS}
    if field_name in options and value:
        return field_name, value
    advice = tr("Options: {settings}.", settings=", ".join(options.values()))
    if field_name in options:
        raise UsageError(tr("{name}= needs a value.", name=name), advice)
    if field_name == "ip" and value in ("4", "6"):
        advice = did_you_mean(f"family={value}")
    raise UsageError(tr("Unknown option: {name}.", name=name), advice)


def _parse_protocol(words: list[str]) -> tuple[Protocol, list[str]]:
    """Return the protocol that the first words name, and the words after it."""
    name, *rest = words
    name = _PROTOCOL_ALIASES.get(name.lower(), name.lower())
    if name == "arp":
        operation = rest.pop(0).lower() if rest else "request"
        if operation not in ("request", "reply"):
            raise UsageError(
                tr("Unknown ARP operation: {kind!r}.", kind=operation), tr("Use arp request or arp reply.")
            )
        name = f"arp-{operation}"
    if name.isdecimal():
        raise UsageError(
            tr("Port {port} needs a protocol.", port=name), tr("Use tcp {port} or udp {port}.", port=name)
        )
    try:
        return Protocol(name), rest
    except ValueError:
        advice = tr("Use one of {known}.", known="icmp, tcp, udp, sctp, arp request, arp reply, nd")
        raise UsageError(tr("Unknown protocol: {name!r}.", name=name), advice) from None
