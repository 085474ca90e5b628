"""The options of the query ``trace``, and their checks. ``query.py`` adds the code that runs it."""

from collections.abc import Iterator
from typing import Annotated, ClassVar, Literal

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.commands.query import (
    ClusterOption,
    Frontend,
    Live,
    Need,
    Probe,
    Query,
    connection_argument,
    option,
)
from ko_tui.backend.commands.trace.reports import AnyTraceReport
from ko_tui.backend.model.names.syntax import PORT_PREFIXES
from ko_tui.backend.paths.trace.request import (
    GRAMMAR,
    SETTINGS,
    TraceRequest,
    check_request,
    parse_words,
    with_settings,
)
from ko_tui.errors import UsageError
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.texts.i18n import N_, tr

_VIEWS = N_("other views")
_METHOD = N_("how to trace")
_OFFLINE = N_("offline, on a saved SB database")
_OF_CONNECTIONS = ("--probe", "--ovs", "--reply", "--compare")
_NOT_OFFLINE = (*_OF_CONNECTIONS, "words", "--plan", "--engine ovn-trace")


class TraceOptions(Query[AnyTraceReport], frozen=True):
    """Trace a connection and print the stages that decide. The arguments of kubectl ko trace also work. To set other
    fields of the packet, add words such as family=6, src-ip=IP, src-port=PORT, src-mac=MAC, ttl=1 or tcp-flags=syn,ack.
    Exit status 0: Delivered or Allowed; 1: Blocked or Fails, or --compare found a difference; 3: Not checked."""

    words: Annotated[tuple[str, ...], connection_argument("SOURCE DESTINATION [MAC] [PROTOCOL [PORT]]")] = ()

    verbose: Annotated[bool, option("explain all stages, and print the commands that ran", "-v")] = False
    why_not: Annotated[bool, option("for a drop: list the flows that nearly matched")] = False
    probe: Annotated[bool, option("try it from the source: a TCP handshake, a ping or a DNS query")] = False

    raw: Annotated[
        bool, option("print the raw output of ovn-trace, and with --ovs of ofproto/trace", group=_VIEWS)
    ] = False
    ovs: Annotated[bool, option("print each OpenFlow lookup on the nodes", group=_VIEWS)] = False
    reply: Annotated[bool, option("trace the reply instead of the request", group=_VIEWS)] = False
    compare: Annotated[
        str,
        option(
            "trace a second packet, such as 'default/other svc/web tcp 80', and show where they diverge (exit 1)",
            metavar="PACKET",
            group=_VIEWS,
        ),
    ] = ""
    plan: Annotated[bool, option("print the packet and the commands without running them", group=_VIEWS)] = (
        False
    )

    backend: Annotated[
        str,
        option(
            "endpoint of the Service: a pod, or IP[:PORT]",
            "--backend",
            "--lb-dst",
            metavar="POD",
            group=_METHOD,
        ),
    ] = ""
    ct: Annotated[
        tuple[str, ...],
        option(
            "conntrack state, such as new or est,rpl; repeat it for each lookup",
            metavar="STATE",
            group=_METHOD,
        ),
    ] = ()
    select_id: Annotated[str, option("ECMP next hop to use", metavar="NUMBER", group=_METHOD)] = ""
    engine: Annotated[
        Literal["", "ovn-trace", "local"],
        option("default: ovn-trace; local on a large cluster", group=_METHOD),
    ] = ""
    ovn_only: Annotated[
        bool, option("skip the OpenFlow, routes, firewalls and sockets of nodes and pods", group=_METHOD)
    ] = False

    datapath: Annotated[str, option("the switch or router where the packet enters", group=_OFFLINE)] = ""
    microflow: Annotated[str | None, option("the packet, in ovn-trace syntax", group=_OFFLINE)] = None
    batch: Annotated[
        str,
        option("file with one JSON request per line; - is standard input", metavar="FILE", group=_OFFLINE),
    ] = ""

    cluster_options: ClassVar[tuple[ClusterOption, ...]] = ("--namespace",)
    conflicts: ClassVar = {
        "--probe": ("--raw", "--reply", "--compare", "--ovn-only"),
        "--raw": ("--json", "--verbose", "--why-not"),
        "--compare": ("--verbose", "--why-not", "--raw", "--ovs", "--reply"),
        "--plan": (*_OF_CONNECTIONS, "--verbose", "--why-not", "--raw", "--engine"),
        "--microflow": (*_NOT_OFFLINE, "--batch"),
        "--batch": (*_NOT_OFFLINE, "--verbose", "--why-not", "--raw", "--backend", "--ct", "--select-id"),
    }
    requires: ClassVar = {"--datapath": ("--microflow",)}
    external_tool: ClassVar[str] = "ovn-trace"
    settings: ClassVar = tuple(setting.option for setting in SETTINGS)

    @property
    def is_offline(self) -> bool:
        """Whether the packet is given as ovn-trace takes it, and traced on the southbound database alone."""
        return bool(self.batch) or self.microflow is not None

    @property
    def starts_at_port(self) -> bool:
        """Whether the source is named as a logical port, such as ``lsp/web.app``."""
        return "".join(self.words).startswith(PORT_PREFIXES)

    @property
    def is_round_trip(self) -> bool:
        """Whether the whole connection is checked, and not one packet."""
        return not (self.reply or self.raw or self.compare)

    @property
    def prints_json(self) -> bool:
        return self.streams or self.json

    @property
    def streams(self) -> bool:
        return bool(self.batch)

    @property
    def observes_changes(self) -> bool:
        return self.streams or self.probe

    def needs(self) -> Iterator[Need]:
        if self.probe:
            yield Probe(tr("trace --probe sends packets"))
        if self.engine == "ovn-trace":
            yield Live("trace --engine ovn-trace")

    def validate(self, options: SessionOptions) -> None:
        if not self.is_offline:
            check_request(self.request(options.namespace))

    def request(self, namespace: str) -> TraceRequest:
        """Return the request of the arguments. An option overrides a setting in the words. Raises UsageError."""
        if not self.words:
            raise UsageError(
                tr("Missing source and destination. Usage: {grammar}", grammar=GRAMMAR),
                tr("For example: default/client 10.96.0.10 udp 53."),
            )
        request = parse_words(self.words, namespace=namespace)
        texts = {
            "backend": self.backend,
            "ct": ";".join(self.ct),
            "select_id": self.select_id,
            "engine": self.engine,
        }
        return with_settings(request, texts)


def note_unused_select_id(select_id: int, trace: Trace, frontend: Frontend) -> None:
    """Show a note if a next hop was selected, but no stage of a trace has several."""
    if select_id and not any("select(" in action for _, stage in trace.stages() for action in stage.actions):
        frontend.note(tr("--select-id has no effect: this path has no ECMP route."))
