"""Find the destination in an application's error, such as ``dial tcp 10.16.0.20:80: i/o timeout``."""

import re
from bisect import bisect
from typing import NamedTuple

from ko_tui.ovn.addresses import canonical_address
from ko_tui.ovn.packet import with_port
from ko_tui.util.regex import regex

MAX_LENGTH = 20_000  # with a stack trace; a longer text is a log
_FAILURE = regex(
    r"(?i:(?<![\w/.-])(?:error|fatal|fail(?:ed|ure)|refused|reset|timeout|timed out|unreachable|unable|cannot|can'?t"
    r"|could ?n[o']?t|no route|no such|exceeded|misbehaving|bad address|broken pipe|not found|dial|ECONN\w+|ETIMEDOUT"
    r"|E\w+UNREACH|ENOTFOUND|EAI_AGAIN)(?![\w/-]))|\w(?:Exception|Error|Timeout)\b"
)
_IPV4 = r"\d{1,3}(?:\.\d{1,3}){3}"
_IPV6 = r"(?:[\da-fA-F]{0,4}:){2,7}[\da-fA-F]{1,4}"
_NAME = r"[\w-]{1,63}(?:\.[\w-]{1,63}){0,9}"
_ADDRESS = rf"\[?(?:::ffff:)?(?P<host>{_IPV4}|{_IPV6})\]?"
_HOST = rf"\[?(?:::ffff:)?(?P<host>{_IPV6}|{_NAME})\.?\]?"
_PORT = r"(?P<port>\d{1,5})\b"
_START = r"(?<![\w.:-])"
_URL = rf"\b(?P<scheme>[a-z]{{2,12}})://(?:[^\s/@]{{1,200}}@)?{_HOST}(?::{_PORT})?"
# The most specific first. They match a text without quotes, which a shell may have removed.
_FORMS = (
    rf"lookup {_HOST}(?: on \S+)?: no such host",  # Go
    rf"\b(?P<scheme>tcp|udp)[46]? (?:\S+->)?{_HOST}:{_PORT}",
    rf"lookup \S+ on {_ADDRESS}:{_PORT}",
    rf"upstream: (?:\w+://)?{_HOST}:{_PORT}",  # nginx
    rf"\({_ADDRESS}\)(?:,| and accepting TCP/IP connections on)? port {_PORT}(?: \((?P<scheme>udp))?",  # psql, nc
    rf"\b(?:to|at|host) {_HOST}(?:,| and accepting TCP/IP connections on)? port {_PORT}(?: \((?P<scheme>udp))?",  # curl
    rf"host={_HOST},? port={_PORT}",  # Python
    rf"\({_ADDRESS}, {_PORT}",
    rf"\bE[A-Z]{{6,}} {_HOST}:{_PORT}",  # Node
    rf"(?<!/)/{_ADDRESS}(?::| \(port ){_PORT}",  # Java
    rf"{_START}{_HOST}/<unresolved>:{_PORT}",
    rf"{_START}\[?(?P<host>{_IPV4}|(?<=[\[|]){_IPV6}(?=[\]|]))[\]|]?[:#]{_PORT}",
    rf"\b(?:to|on|host) {_START}(?=[a-z])(?P<host>{_NAME}):{_PORT}(?!:\w)",
    _URL,
    rf"(?:ENOTFOUND|EAI_AGAIN|resolve host:|UnknownHostException:|translate host name|bad address|in upstream"
    rf"|tcp: lookup) {_HOST}(?::{_PORT})?",
    rf"{_START}(?P<host>{_NAME}\.svc\b(?:\.{_NAME})?)(?::{_PORT})?",
    rf"{_START}{_ADDRESS}(?![\w/]|\.\d)",
)
_SOURCE = regex(r"\b(?:client:|server:|from) /?\[?[\da-f]*[.:]\S+(?: \(port \d+\))?")
# A listener names its own address. In a request over a Unix socket, the host of the URL is only a placeholder.
_WITHOUT_DESTINATION = regex(
    r"(?i)\blisten (?:tcp|udp|E[A-Z]{5})|\bbind\(\)|\b(?:to|not|t) (?:bind|listen)\b|BindException|EADDRINUSE"
    r"|address (?:already )?in use|\b(?:dial|read|write) unix "
)
_SOCKET = regex(
    r"\b(?:read|write|readfrom|writeto) ((?:tcp|udp)[46]?) (\S{1,60}:(\d{1,5}))->(\S{1,60}:(\d{1,5}))\b"
)
_PORT_RANGES = (1024, 32768)  # where the unprivileged ports begin, and the ephemeral ones of Linux
_QUOTES = regex(r"""["'`\\]""")
_WEB_PORTS = {"http": "80", "https": "443"}


class ErrorTarget(NamedTuple):
    """What an application failed to connect to. ``host`` is an address or a DNS name; ``port`` may be ""."""

    host: str
    port: str
    protocol: str

    @property
    def destination(self) -> str:
        """The target as commands take it. In a URL, a name without a dot is a Service."""
        if self.port or not {".", ":"} & set(self.host):
            return f"{self.protocol}://{with_port(self.host, self.port)}"
        return self.host


def is_error_message(text: str) -> bool:
    """Return whether a text has several words, and reports a failure."""
    return len(text) <= MAX_LENGTH and " " in text.strip() and bool(_FAILURE.search(text))


def error_targets(text: str) -> list[ErrorTarget]:
    """Return the distinct destinations in an error message; none for any other text."""
    if not is_error_message(text) or _WITHOUT_DESTINATION.search(text):
        return []
    text = _SOURCE.sub("", _QUOTES.sub("", " ".join(text.split())))
    text = _SOCKET.sub(_server_ends, text)
    for form in _FORMS:
        if targets := list(dict.fromkeys(filter(None, map(_target, re.finditer(form, text))))):
            return targets
    return []


def error_target(text: str) -> ErrorTarget | None:
    """Return the destination in an error message; None if there is none, or more than one."""
    targets = error_targets(text)
    return targets[0] if len(targets) == 1 else None


def as_destination(text: str) -> str:
    """Return the destination in an error message, and any other text as it is."""
    target = error_target(text)
    return target.destination if target else text


def _server_ends(socket: re.Match[str]) -> str:
    """Return the end of Go's ``LOCAL->REMOTE`` whose port is that of a server; both if either can be."""
    protocol, local, local_port, remote, remote_port = socket.groups()
    local_range, remote_range = (bisect(_PORT_RANGES, int(port)) for port in (local_port, remote_port))
    if remote_range == 0 or remote_range < local_range:
        return f"{protocol} {remote}"
    return f"{protocol} {local}" if local_range < remote_range else f"{protocol} {remote} {protocol} {local}"


def _target(match: re.Match[str]) -> ErrorTarget | None:
    parts = match.groupdict("")
    scheme = parts.get("scheme", "")
    port = parts.get("port") or _WEB_PORTS.get(scheme, "")
    is_name = ":" not in parts["host"] and any(map(str.isalpha, parts["host"]))
    host = parts["host"].lower() if is_name else canonical_address(parts["host"])
    if not host or (port and not 0 < int(port) < 1 << 16):
        return None
    return ErrorTarget(host, port, "udp" if scheme == "udp" or (port == "53" and not scheme) else "tcp")
