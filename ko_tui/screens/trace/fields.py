"""The fields of the trace builder: how they become a request, and which endpoints fit what is typed."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from msgspec import Struct

from ko_tui.backend.trace.request import SETTINGS, Engine, TraceRequest, check_request, with_settings
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.packet import TRANSPORTS, Protocol, is_address
from ko_tui.util.clock import from_recorded
from ko_tui.widgets.bars import age_words
from ko_tui.widgets.choice_list import MAX_CHOICES, ChoiceItem
from ko_tui.widgets.form import Field

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint
    from ko_tui.widgets.input_history import InputHistory


ENDS = ("source", "destination")
PROTOCOLS = ("tcp", "udp", "icmp", "sctp", "arp-request", "arp-reply", "nd-ns")
SUGGESTED = {"ct": ("", "est", "est,rpl", "rel", "inv")}  # left and right go through them
# IANA's names of ports that people type.
NAMED_PORTS = {
    "ssh": 22, "domain": 53, "dns": 53, "http": 80, "kerberos": 88, "ntp": 123, "https": 443, "mysql": 3306,
    "postgresql": 5432, "redis": 6379, "kube-apiserver": 6443, "http-alt": 8080, "kubelet": 10250,
}  # fmt: skip


class FieldSpec(Struct, frozen=True):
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
            s.name,
            s.words("label"),
            s.words("hint"),
            ("auto", *s.choices) if s.choices else SUGGESTED.get(s.name, ()),
            "auto" if s.choices else "",
            main=s.name in ("ct", "backend"),
        )
        for s in SETTINGS
    ),
)
BY_NAME = {spec.name: spec for spec in FIELDS}


def make_fields(*, main: bool) -> list[Field]:
    """Return the widgets of the fields that are always shown, or of the others."""
    return [
        Field(spec.name, spec.label, value=spec.default, hint=spec.hint, choices=spec.choices)
        for spec in FIELDS
        if spec.main == main
    ]


def _verdict_words(verdict: str) -> str:
    """Return a verdict in the words of a person: ``controller`` and ``left`` are keys of the JSON form."""
    return {"controller": tr("unknown"), "left": tr("leaves OVN")}.get(verdict) or tr(verdict)


def recent_items(traces: InputHistory, cluster: str) -> list[ChoiceItem]:
    """Return the packets that were traced in a cluster: named ones first, then the newest."""
    entries = [e for e in traces.entries() if e.get("cluster", cluster) == cluster]
    entries.sort(key=lambda e: (bool(e.get("name")), e.get("at", 0)), reverse=True)
    return [
        ChoiceItem(
            str(e["line"]),
            str(e.get("name") or e["line"]),
            f"{_verdict_words(str(e.get('verdict', '')))} {tr(age_words(from_recorded(float(e.get('at', 0)))))}"
            + (f"  {e['line']}" if e.get("name") else ""),
            "accent" if e.get("name") else "name",
        )
        for e in entries[:100]
    ]


class FieldError(UsageError):
    """A field is empty or has a wrong value; ``field`` is its name."""

    title = N_("Incomplete packet")

    def __init__(self, field: str, what: str, next_step: str = "", **values: object) -> None:
        super().__init__(what, next_step, title="", exit_code=None, **values)
        self.field = field


def unknown_end(name: str, text: str, matches: Sequence[Endpoint]) -> FieldError:
    """Return the error for From or To that names no known endpoint; it says what fits."""
    if len(matches) == 1:
        hint = tr("1 match: {key} (Enter or Tab: accept)", key=matches[0].key)
    elif matches:
        hint = tr("{count:,} matches: ↑/↓ select, Enter accept", count=len(matches))
    else:
        hint = tr("Enter runs it anyway.")
    what = N_("{label}: {text} is not a complete name.") if matches else N_("{label}: {text} not found.")
    return FieldError(name, tr(what, label=BY_NAME[name].label, text=text), hint)


def request_of(
    values: Mapping[str, str], *, namespace: str = "default", engine: Engine = "ovn-trace"
) -> TraceRequest:
    """Return the request for the values of the fields; ``engine`` is what "auto" stands for.

    Raises FieldError for a field, UsageError for values that do not fit each other.
    """

    def text(name: str) -> str:
        return values.get(name, "").strip()

    if not text("source"):
        raise FieldError("source", tr("From is required."), tr("Enter a pod, VM or node."))
    if not text("destination"):
        raise FieldError("destination", tr("To is required."), tr("Enter a pod, Service, node or address."))
    protocol = text("protocol") or "tcp"
    if protocol not in PROTOCOLS:
        raise FieldError(
            "protocol",
            tr("{protocol!r} cannot be traced."),
            tr("Choose from {protocols}."),
            protocol=protocol,
            protocols=", ".join(PROTOCOLS),
        )
    port = 0
    port_name = ""
    if protocol in TRANSPORTS:
        word = text("port")
        if not word:
            raise FieldError(
                "port",
                tr("{protocol} needs a port."),
                tr("Type a number, or the Service port's name."),
                protocol=protocol,
            )
        if word.isdigit():
            port = int(word)
        elif text("destination").startswith(("svc/", "service/")):
            port_name = word
        elif word.lower() in NAMED_PORTS:
            port = NAMED_PORTS[word.lower()]
        else:
            raise FieldError(
                "port",
                tr("{word!r} is not a port."),
                tr("Type a number, or a name such as http or dns."),
                word=word,
            )
    request = TraceRequest(
        source=text("source"),
        destination=text("destination"),
        protocol=Protocol(protocol),
        dst_port=port,
        port_name=port_name,
        namespace=namespace,
        engine=engine,
    )
    for setting in SETTINGS:
        if (word := text(setting.name)) != "auto":
            try:
                request = with_settings(request, {setting.name: word})
            except UsageError as error:
                raise FieldError(setting.name, error.what, error.next_step) from None
    return check_request(request)


def field_problem(name: str, values: Mapping[str, str]) -> KoError | None:
    """Return what is wrong with one field by itself; None for a good or empty one, and for From and To."""
    spec = BY_NAME.get(name)
    word = values.get(name, "").strip()
    if spec is None or not word or name in ("source", "destination"):
        return None
    alone = {field.name: field.default for field in FIELDS}
    # A Service may call its ports as it likes; without a destination it is not known that it is none.
    alone |= {"source": "ns/pod", "destination": values.get("destination", "").strip() or "svc/ns/name"}
    alone |= {"port": "80", name: word}
    try:
        request_of(alone)
    except KoError as error:
        return error
    return None


def values_of(request: TraceRequest, *, engine: Engine = "ovn-trace") -> dict[str, str]:
    """Return the values of the fields for a request: defaults are left empty, and ``engine`` is left to "auto"."""
    return {
        "source": request.source,
        "destination": request.destination,
        "protocol": str(request.protocol),
        "port": request.port_name or (str(request.dst_port) if request.dst_port else ""),
        **{s.name: s.text(request) or BY_NAME[s.name].default for s in SETTINGS},
        "engine": "auto" if request.engine in ("ovn-trace", engine) else request.engine,
    }


# -- Endpoints that fit what is typed --


MOST_RANKED = 2000  # matches that are put in order
LIKENESS = 70  # of 100: an endpoint that is less like the text is not offered


class Matcher:
    """Finds endpoints by key, or by parts of name, address or node. Create it in a thread: it reads them all."""

    def __init__(self, endpoints: Sequence[Endpoint] = ()) -> None:
        self.endpoints = endpoints
        self._by_key = {e.key: e for e in endpoints}
        self._by_vm = {f"{e.namespace}/{e.vm}": e for e in endpoints if e.kind == "vm"}
        self._last_query: tuple[str, bool] | None = None
        self._last_matches: list[Endpoint] = []
        self._haystack = [f"{e.key} {' '.join(e.ips)} {e.node} {e.vm}".lower() for e in endpoints]

    def find(self, text: str, namespace: str = "default") -> Endpoint | None:
        """Return the endpoint that ``text`` names exactly, with or without its namespace."""
        text = text.strip().removeprefix("pod/")
        if text.startswith(("svc/", "service/")):
            name = text.partition("/")[2]
            return self._by_key.get(f"svc/{name}" if "/" in name else f"svc/{namespace}/{name}")
        whole = text if "/" in text else f"{namespace}/{text}"
        return self._by_key.get(text) or self._by_key.get(whole) or self._by_vm.get(whole)

    def _traceable(self, index: int, sources: bool) -> bool:
        """Return whether a packet can start there (``sources``), or go there."""
        endpoint = self.endpoints[index]
        if endpoint.kind == "service":
            return not sources and bool(endpoint.ips)
        return not endpoint.traceable

    def fitting(self, typed: str, *, sources: bool) -> list[Endpoint]:
        """Return the endpoints that contain every word that was typed, or that have the address."""
        if self._last_query == (typed, sources):
            return self._last_matches
        words = typed.lower().split()
        if len(words) == 1 and is_address(words[0]):
            matches = [i for i, e in enumerate(self.endpoints) if words[0] in e.ips]
        else:
            matches = [i for i, text in enumerate(self._haystack) if all(w in text for w in words)]
        self._last_query = (typed, sources)
        self._last_matches = [self.endpoints[i] for i in matches if self._traceable(i, sources)]
        return self._last_matches

    def items(self, typed: str, *, sources: bool) -> list[ChoiceItem]:
        """Return the endpoints that could be meant, best first. ``sources``: only where a packet can start."""
        words = typed.lower().split()
        matches = self.fitting(typed, sources=sources)
        if not matches and words:
            from rapidfuzz import fuzz, process

            similar = process.extract(
                " ".join(words),
                self._haystack,
                scorer=fuzz.partial_ratio,
                limit=MAX_CHOICES,
                score_cutoff=LIKENESS,
            )
            matches = [self.endpoints[i] for _, _, i in similar if self._traceable(i, sources)]
        if words:
            matches = sorted(matches[:MOST_RANKED], key=lambda e: _rank(e, words[0]))
        return [_item(e) for e in matches[:MAX_CHOICES]]


def _rank(endpoint: Endpoint, word: str) -> tuple[int, int]:
    """Return the sort key: a whole name first, then its beginning, then a part of it; short names first."""
    name = endpoint.name.lower()
    if name == word or endpoint.key.lower() == word or word in endpoint.ips:
        return (0, len(name))
    if name.startswith(word) or endpoint.key.lower().startswith(word):
        return (1, len(name))
    return (2 if word in name else 3, len(name))


def _item(endpoint: Endpoint) -> ChoiceItem:
    kind = {"service": "Service", "node": "node", "vm": "VM", "attachment": "NIC"}.get(endpoint.kind, "")
    about = "  ".join(
        filter(None, [tr(kind), ", ".join(endpoint.ips), endpoint.node if endpoint.kind != "node" else ""])
    )
    if endpoint.ports:
        about += "  " + ", ".join(p.split(" ")[0] for p in endpoint.ports)
    return ChoiceItem(endpoint.key, endpoint.key, about)
