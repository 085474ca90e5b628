"""What a person asks to be traced, and the same in one line, as kubectl ko has it and as experts write it.

``default/client 10.96.0.10 udp 53``, ``default/client 10.16.0.9 00:00:00:1b:3e:8b tcp 80``,
``node//worker 10.16.0.1 arp request``, ``default/client -> svc/web:80 tcp``. What else a packet may have is set by
name: ``default/client svc/web tcp 80 ttl=1 tcp-flags=syn,ack``.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Literal, get_args

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.catalog import has_text, text_for
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.packet import (
    DEFAULT_TTL,
    MAC,
    PORT_PROTOCOLS,
    TCP_SYN,
    Protocol,
    parse_ct,
    parse_mac,
    parse_tcp_flags,
    split_port,
)

Engine = Literal["ovn-trace", "local", "both"]
ENGINES: tuple[Engine, ...] = get_args(Engine)
OutputForm = Literal["detailed", "summary", "minimal"]  # the forms in which ovn-trace(8) prints a trace
OUTPUT_FORMS: tuple[OutputForm, ...] = get_args(OutputForm)
GRAMMAR = "SOURCE [->] DESTINATION[:PORT] [MAC] [icmp|tcp|udp|sctp|nd|arp request|arp reply] [PORT] [SETTING=VALUE ...]"
_EXAMPLE = tr("For example: default/client svc/kube-system/kube-dns udp 53.")
_PROTOCOL_ALIASES = {"icmp6": "icmp", "ping": "icmp", "nd": "nd-ns", "nd_ns": "nd-ns", "ns": "nd-ns"}


class TraceRequest(Struct, frozen=True):
    """A packet to trace. Empty means "choose for me"; the plan says what was chosen and why.

    ``source``: ``ns/pod``, ``ns/pod@provider``, ``node//name``. ``destination``: an address, ``ns/pod``,
    ``svc/ns/name``, ``node//name``. ``backend`` is ``ip[:port]``, one of a Service's endpoints.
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
    engine: Engine = "ovn-trace"
    select_id: int = 0  # the member that select() takes (ECMP); 0: as ovn-trace chooses
    views: tuple[OutputForm, ...] = ()  # the forms in which ovn-trace prints it; none: detailed
    any_protocol: bool = False  # none was named: a Service's first port decides

    def line(self) -> str:
        """Return the packet in one line, ``default/client -> svc/web:80 tcp ttl=1``, as ``parse_line`` reads it."""
        port = f":{self.dst_port or self.port_name}" if (self.dst_port or self.port_name) else ""
        destination = f"[{self.destination}]" if port and ":" in self.destination else self.destination
        words = [self.source, "->", f"{destination}{port}", self.dst_mac, str(self.protocol)]
        for setting in SETTINGS:
            value = setting.text(self)
            if value and setting.name not in ("dst_mac", "engine"):
                words.append(f"{setting.option}={shlex.quote(value)}")
        return " ".join(filter(None, words))


# -- What a packet may have beside its ends, protocol and port --


class PacketSetting(Struct, frozen=True):
    """A part of a request that has a name: ``ttl=1`` in a line, ``--ttl 1``, and a field of the form.

    Its texts are ``tracing.setting.NAME``: ``label``, ``hint`` (what an empty field stands for) and ``help`` of the
    command line. A value is one of ``choices``, one of ``numbers``, or what ``read``
    takes; ``write`` is the reverse of ``read``.
    """

    name: str  # of the field of TraceRequest
    choices: tuple[str, ...] = ()
    numbers: range | None = None
    read: Callable[[str], Any] = str
    write: Callable[[Any], str] = str

    def words(self, part: str) -> str:
        """Return its ``label``, ``hint`` or ``help``; "" for none."""
        key = f"tracing.setting.{self.name}.{part}"
        return text_for(key) if has_text(key) else ""

    @property
    def option(self) -> str:
        """Return the name on the command line."""
        return self.name.replace("_", "-")

    def text(self, request: TraceRequest) -> str:
        """Return the request's value as it is written; "" for the default."""
        value = getattr(request, self.name)
        return "" if value == getattr(_DEFAULTS, self.name) else self.write(value)

    def value(self, text: str) -> Any:
        """Return the value that a text stands for. Raises UsageError."""
        if self.choices and text not in self.choices:
            raise UsageError(
                tr("{label}: {text!r} is not possible.", label=self.words("label"), text=text),
                tr("Use one of {choices}.", choices=", ".join(self.choices)),
            )
        if self.numbers is None:
            return self.read(text)
        if not text.isdecimal() or len(text) > 9 or int(text) not in self.numbers:
            raise UsageError(
                tr(
                    "{label}: {text!r} is not a number from {low} to {high}.",
                    label=self.words("label"),
                    text=text,
                    low=self.numbers[0],
                    high=self.numbers[-1],
                )
            )
        return int(text)


_DEFAULTS = TraceRequest("", "")
PORTS = range(1, 1 << 16)
SETTINGS = (
    PacketSetting("family", choices=("4", "6"), read=int),
    PacketSetting("src_port", numbers=PORTS),
    PacketSetting("ttl", numbers=range(1, 256)),
    PacketSetting("dst_mac", read=parse_mac),
    PacketSetting("tcp_flags", read=parse_tcp_flags, write=hex),
    PacketSetting(
        "ct",
        read=lambda text: tuple(parse_ct(state) for state in text.split(";") if state.strip()),
        write=";".join,
    ),
    PacketSetting("backend"),
    PacketSetting("src_ip"),
    PacketSetting("src_mac", read=parse_mac),
    PacketSetting("select_id", numbers=PORTS),
    PacketSetting("engine", choices=ENGINES),
)


def check_request(request: TraceRequest) -> TraceRequest:
    """Return the request with MAC addresses and conntrack states normalised. Raises UsageError for bad values."""
    unnamed = request.protocol in PORT_PROTOCOLS and not request.dst_port and not request.port_name
    if unnamed and not request.destination.startswith("svc/"):  # a Service brings its own
        raise UsageError(
            tr("{protocol} needs a destination port.", protocol=request.protocol), tr("For example: tcp 80.")
        )
    if request.dst_port and request.dst_port not in PORTS:
        raise UsageError(
            tr("{port} is not a port number.", port=request.dst_port), tr("Ports are 1 to 65535.")
        )
    return with_settings(request, {setting.name: setting.text(request) for setting in SETTINGS})


def with_settings(request: TraceRequest, texts: Mapping[str, str]) -> TraceRequest:
    """Return the request with values as they are written; "" leaves what it has. Raises UsageError."""
    given = {setting.name: setting.value(text) for setting in SETTINGS if (text := texts.get(setting.name))}
    return replace(request, **given)


def parse_line(text: str, *, namespace: str = "default") -> TraceRequest:
    """Return the request that one line describes. Raises UsageError that names the wrong word."""
    try:
        words = shlex.split(text)
    except ValueError as error:
        raise UsageError(tr("The line cannot be split into words: {error}."), _EXAMPLE, error=error) from None
    return parse_words(words, namespace=namespace)


def parse_other(text: str, own: TraceRequest) -> TraceRequest:
    """Return the packet to compare ``own`` with: that of a line, or ``own`` from another source. Raises UsageError."""
    if len(text.split()) == 1:
        return replace(own, source=text.strip())
    return replace(parse_line(text, namespace=own.namespace), engine=own.engine)


def parse_words(words: Sequence[str], *, namespace: str = "default") -> TraceRequest:
    """Return the request that the words of a line describe. Raises UsageError."""
    rest = [w for w in words if w not in ("->", "to", "→")]
    settings = {name: value for name, sign, value in (w.partition("=") for w in rest) if sign}
    rest = [w for w in rest if "=" not in w]
    if len(rest) == 1 and rest[0].startswith("svc/"):
        raise UsageError(
            tr("Missing source."),
            tr("Put it before the destination, such as: default/client {given}", given=rest[0]),
        )
    if len(rest) < 2:
        raise UsageError(tr("Missing destination. Usage: {grammar}", grammar=GRAMMAR), _EXAMPLE)
    source, target, *rest = rest
    destination, given = split_port(target)  # an IPv6 address has a port only when it is in brackets
    port, port_name = (int(given), "") if given.isdigit() else (0, given)
    dst_mac = parse_mac(rest.pop(0)) if rest and MAC.fullmatch(rest[0]) else ""
    protocol = Protocol.TCP if port or port_name else Protocol.ICMP
    any_protocol = not rest and protocol is Protocol.ICMP
    if rest:
        protocol, rest = _protocol(rest)
    if rest and protocol in PORT_PROTOCOLS:
        word = rest.pop(0)
        if word.isdigit():
            port = int(word)
        else:
            port_name = word
    if rest:
        raise UsageError(
            tr("Unexpected argument: {rest}. Usage: {grammar}", rest=" ".join(rest), grammar=GRAMMAR),
            _EXAMPLE,
        )
    request = TraceRequest(
        source=source,
        destination=destination,
        protocol=protocol,
        any_protocol=any_protocol,
        dst_port=port,
        port_name=port_name,
        dst_mac=dst_mac,
        namespace=namespace,
    )
    return with_settings(request, dict(_setting(name, value) for name, value in settings.items()))


def _setting(name: str, value: str) -> tuple[str, str]:
    """Return the field of TraceRequest that a word of a line sets, and its value. Raises UsageError."""
    field_name = name.removeprefix("--").replace("-", "_")
    known = {setting.name: setting.option for setting in SETTINGS}
    if field_name in known and value:
        return field_name, value
    raise UsageError(
        tr("{name}= is given no value.") if field_name in known else tr("Unknown option: {name}."),
        tr("Known are {settings}."),
        name=name,
        settings=", ".join(known.values()),
    )


def _protocol(words: list[str]) -> tuple[Protocol, list[str]]:
    """Return the protocol that the first words name, and the words after it."""
    name, *rest = words
    name = _PROTOCOL_ALIASES.get(name.lower(), name.lower())
    if name == "arp":
        kind = rest.pop(0).lower() if rest else "request"
        if kind not in ("request", "reply"):
            raise UsageError(
                tr("Unknown ARP operation: {kind!r}.", kind=kind), tr("Write arp request or arp reply.")
            )
        name = f"arp-{kind}"
    try:
        return Protocol(name), rest
    except ValueError:
        if name.isdecimal():
            raise UsageError(
                tr("Port {port} needs a protocol.", port=name),
                tr("Write tcp {port} or udp {port}.", port=name),
            ) from None
        known = "icmp, tcp, udp, sctp, arp request, arp reply, nd"
        raise UsageError(
            tr("Unknown protocol: {name!r}.", name=name), tr("Use one of {known}.", known=known)
        ) from None
