"""The options of the query ``trace``, and their checks. ``query.py`` adds the code that runs it."""

from __future__ import annotations

from typing import Annotated, ClassVar, Literal

from msgspec.structs import replace

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.commands.query import ClusterOption, Query, connection_argument, option
from ko_tui.backend.commands.trace.reports import AnyTraceReport
from ko_tui.backend.paths.trace.request import (
    GRAMMAR,
    OUTPUT_FORMS,
    SETTINGS,
    OutputForm,
    TraceRequest,
    check_request,
    parse_words,
    with_settings,
)
from ko_tui.errors import UsageError
from ko_tui.i18n import N_, tr

_PACKET = N_("packet")
_OUTPUT = N_("output and engine")
_OFFLINE = N_("offline, on a saved SB database")


class TraceOptions(Query[AnyTraceReport], frozen=True):
    """Trace a connection and explain every stage. The arguments of kubectl ko trace also work. Exit status
    0: delivered, or OVN allows it; 1: the connection fails, or --ovs or --compare found a difference; 3: unknown."""

    words: Annotated[tuple[str, ...], connection_argument("SOURCE DESTINATION [MAC] [PROTOCOL [PORT]]")] = ()

    family: Annotated[Literal["", "4", "6"], option("default: 4 if both are possible", group=_PACKET)] = ""
    src_port: Annotated[str, option("source port", metavar="PORT", group=_PACKET)] = ""
    ttl: Annotated[str, option("time to live, or hop limit", metavar="TTL", group=_PACKET)] = ""
    dst_mac: Annotated[
        str, option("destination MAC (default: the next hop's)", metavar="MAC", group=_PACKET)
    ] = ""
    tcp_flags: Annotated[
        str, option("such as syn,ack or 0x12 (default: syn)", metavar="FLAGS", group=_PACKET)
    ] = ""
    ct: Annotated[
        tuple[str, ...],
        option(
            "conntrack state, such as new or est,rpl; repeat it for each lookup",
            metavar="STATE",
            group=_PACKET,
        ),
    ] = ()
    backend: Annotated[
        str,
        option(
            "endpoint of the Service: a pod, or IP[:PORT]",
            "--backend",
            "--lb-dst",
            metavar="POD",
            group=_PACKET,
        ),
    ] = ""
    src_ip: Annotated[str, option("source address (default: the pod's own)", metavar="IP", group=_PACKET)] = (
        ""
    )
    src_mac: Annotated[str, option("source MAC (default: the pod's own)", metavar="MAC", group=_PACKET)] = ""
    select_id: Annotated[str, option("ECMP next hop to use", metavar="NUMBER", group=_PACKET)] = ""
    engine: Annotated[
        Literal["", "ovn-trace", "local"],
        option("default: ovn-trace; local on a large cluster", group=_PACKET),
    ] = ""

    verbose: Annotated[
        bool, option("also print each stage and the commands that ran", "-v", group=_OUTPUT)
    ] = False
    raw: Annotated[
        bool, option("print the raw output of ovn-trace, and with --ovs of ofproto/trace", group=_OUTPUT)
    ] = False
    summary: Annotated[bool, option("print ovn-trace's summary form", group=_OUTPUT)] = False
    minimal: Annotated[bool, option("print ovn-trace's minimal form", group=_OUTPUT)] = False
    detailed: Annotated[bool, option("print ovn-trace's detailed form", group=_OUTPUT)] = False
    all: Annotated[bool, option("print all three output forms of ovn-trace", group=_OUTPUT)] = False
    ovs: Annotated[
        bool,
        option("print each OpenFlow lookup on the nodes; exit 1 if one differs", group=_OUTPUT),
    ] = False
    objects: Annotated[
        bool, option("name the object behind each flow (reads the databases)", group=_OUTPUT)
    ] = False
    why_not: Annotated[
        bool, option("for a drop: list the flows that came closest to matching", group=_OUTPUT)
    ] = False
    reply: Annotated[bool, option("trace the reply instead of the request", group=_OUTPUT)] = False
    ovn_only: Annotated[
        bool, option("skip the OpenFlow, routes, firewalls and sockets of nodes and pods", group=_OUTPUT)
    ] = False
    one_way: Annotated[bool, option("do not check the return path", group=_OUTPUT)] = False
    compare: Annotated[
        str,
        option(
            "trace a second packet, such as 'default/other svc/web tcp 80', and show where they diverge (exit 1)",
            metavar="PACKET",
            group=_OUTPUT,
        ),
    ] = ""
    plan: Annotated[bool, option("print the packet and the commands without running them", group=_OUTPUT)] = (
        False
    )

    datapath: Annotated[str, option("the switch or router where the packet enters", group=_OFFLINE)] = ""
    microflow: Annotated[str | None, option("the packet, in ovn-trace syntax", group=_OFFLINE)] = None
    batch: Annotated[
        str,
        option("file with one JSON request per line; - is standard input", metavar="FILE", group=_OFFLINE),
    ] = ""
    format: Annotated[
        Literal["", "explained", "json", "ovn-trace"], option("output format", group=_OFFLINE)
    ] = ""

    cluster_options: ClassVar[tuple[ClusterOption, ...]] = ("--namespace", "--at")
    external_tool: ClassVar[str] = "ovn-trace"

    @property
    def is_offline(self) -> bool:
        """Whether the packet is given as ovn-trace takes it, and traced on the southbound database alone."""
        return bool(self.batch) or self.microflow is not None

    @property
    def forms(self) -> tuple[OutputForm, ...]:
        """The output forms of ovn-trace that were requested, in the order in which it prints them."""
        return tuple(form for form in OUTPUT_FORMS if self.all or getattr(self, form))

    @property
    def needs_ovn_trace(self) -> bool:
        """Whether a form was requested that the simulator does not print."""
        return self.forms not in ((), ("detailed",))

    @property
    def prints_raw(self) -> bool:
        return self.raw or bool(self.forms) or self.format == "ovn-trace"

    @property
    def is_round_trip(self) -> bool:
        """Whether the whole connection is checked, and not one packet."""
        return not (self.reply or self.one_way or self.prints_raw or self.compare)

    @property
    def prints_json(self) -> bool:
        if self.compare and not self.is_offline:
            return self.json
        return self.streams or ((self.json or self.format == "json") and not self.prints_raw)

    @property
    def streams(self) -> bool:
        return bool(self.batch)

    def validate(self, options: SessionOptions) -> None:
        self._check_forms(options)
        if not self.is_offline:
            check_request(self.request(options.namespace))
        elif self.ovs:
            raise UsageError(
                tr("--ovs needs the live Open vSwitch of the nodes."),
                tr("Specify its source and destination instead."),
            )

    def _check_forms(self, options: SessionOptions) -> None:
        if not self.forms:
            return
        name = "all" if self.all else self.forms[-1]
        if self.json or self.compare:
            problem = tr("--json has its own format.") if self.json else tr("--compare has its own format.")
            raise UsageError(problem, tr("Omit --{views}.", views=name))
        is_simulated = any((self.is_offline, self.engine == "local", options.snapshot, options.demo))
        if self.needs_ovn_trace and is_simulated:
            raise UsageError(
                tr("--{views} needs ovn-trace, and this packet is traced by ko-tui.", views=name),
                tr("--raw prints the trace in its detailed form."),
            )

    def request(self, namespace: str) -> TraceRequest:
        """Return the request of the arguments. An option overrides a setting in the words. Raises UsageError."""
        if not self.words:
            raise UsageError(
                tr("Missing source and destination. Usage: {grammar}", grammar=GRAMMAR),
                tr("For example: default/client 10.96.0.10 udp 53."),
            )
        request = parse_words(self.words, namespace=namespace)
        texts = {setting.name: getattr(self, setting.name) for setting in SETTINGS} | {
            "ct": ";".join(self.ct)
        }
        return replace(with_settings(request, texts), views=self.forms if self.needs_ovn_trace else ())
