"""Decode the samples that OVN takes at ACLs, and the command ``acl-sample``.

Kube-OVN has OVN sample the traffic of NetworkPolicies if it runs with ``--enable-acl-sampling``.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Annotated, ClassVar, Literal, Self

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.long_running import describe_failure, long_command, run_long
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.pods import CNI
from ko_tui.backend.access.cluster.tool_errors import ToolFailedError
from ko_tui.backend.access.kinds.workloads import DaemonSet
from ko_tui.backend.access.source import DAEMONSETS, NODES, Cancel
from ko_tui.backend.commands.drops.rules import DropRule, RuleResolver, stand_in_flow
from ko_tui.backend.commands.query import Frontend, Live, Need, Probe, Query, Result, argument, option
from ko_tui.backend.model.fault import Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.backend.model.flows.owners import NorthboundRows
from ko_tui.backend.model.names.printed_names import whole_name
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.ovn.explain.objects import object_json
from ko_tui.ovn.explain.row_owners import find_owner
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import tr

_LISTENER = "/kube-ovn/kube-ovn-acl-sample"  # in Kube-OVN's image; it prints the cookie of each sample
_LISTEN_SECONDS = 3600
_ENABLE_OPTION = "--enable-acl-sampling="
_GROUP_OPTION = "--acl-sampling-local-group-id="


class DecodedSample(Result, frozen=True):
    """What the cookie of a sample stands for (ovn-nb(5), Sample_Collector). ``ok``: an ACL or a flow has its number."""

    metadata: int
    application_id: int | None = None  # None if only the metadata was given
    application: str | None = None  # acl-new, acl-est or drop
    datapath: str | None = None
    acl_row: ObjectRef | None = None
    rule: DropRule | None = None  # of a drop sample, whose metadata is the cookie of a logical flow

    not_in_json: ClassVar = ("acl_row", "rule")
    also_in_json: ClassVar = ("object", "acl", "dropped_by")

    @property
    def owner(self) -> ObjectRef | None:
        """The ACL, or else the owner of the rule."""
        return self.acl_row or (self.rule.owner if self.rule else None)

    @property
    def object(self) -> Mapping[str, str] | None:
        return object_json(self.owner)

    @property
    def acl(self) -> Mapping[str, str] | None:
        row = self.acl_row
        return {"uuid": row.uuid, "name": row.name, "rule": row.detail} if row else None

    @property
    def dropped_by(self) -> Mapping[str, str] | None:
        rule = self.rule
        return {"where": rule.where, "reason": rule.reason, "rule": rule.text} if rule else None


class AclSample(Query[DecodedSample | Result], frozen=True):
    """Show which ACL and NetworkPolicy a sample comes from (decode), or stream the samples of a node (listen). OVN
    takes samples only if Kube-OVN, 1.16.4 or later, runs with --enable-acl-sampling.
    """

    action: Annotated[Literal["decode", "listen"], argument("")]
    number: Annotated[str, argument("for decode: 0x640abcde000000c8", metavar="COOKIE|METADATA")] = ""
    node: Annotated[str, option("the node to listen on", metavar="NODE")] = ""

    json_indent = None
    requires: ClassVar = {"--node": ("listen",), "number": ("decode",)}

    @property
    def streams(self) -> bool:
        return self.action == "listen"

    def needs(self) -> Iterator[Need]:
        if self.action == "listen" and self.node:
            yield Live("acl-sample listen")
            yield Probe(tr("acl-sample listen reads samples of packets"))

    def validate(self, options: SessionOptions) -> None:
        if self.action == "decode" and not self.number:
            raise UsageError(
                tr("acl-sample decode needs a number."), tr("Specify the cookie or metadata of a sample.")
            )
        if self.action == "listen" and not self.node:
            raise UsageError(tr("acl-sample listen needs --node."), tr("It listens on one node."))

    def with_whole_names(self, cluster: Cluster) -> Self:
        return replace(self, node=self.node and whole_name(cluster, NODES, self.node))

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> Result:
        if self.action == "decode":
            return decode_acl_sample(cluster, self.number)

        def show(cookie: str) -> None:
            try:
                frontend.emit(decode_acl_sample(cluster, cookie))
            except KoError as error:
                frontend.report(error)

        with frontend.interruptible(tr("stopping")):
            listen_to_acls(cluster, self.node, cancel=cancel, on_cookie=show)
        return Result(ok=True)


class UnknownSample(Note, frozen=True):
    key = "sample.no_owner"
    not_in_facts = ("searched",)
    searched: str

    @property
    def title(self) -> str:
        return tr("No owner found for {text}.", text=self.searched)


def decode_acl_sample(cluster: Cluster, text: str) -> DecodedSample:
    """Decode the cookie or the metadata of a sample, given in decimal or with 0x. Raises UsageError.

    From its highest bit, a cookie has 8 bits for the application, 24 for the datapath's key, and 32 of metadata.
    """
    cookie = _parse_cookie(text)
    application_id = cookie >> 56
    datapath_key = cookie >> 32 & 0xFFFFFF
    metadata = cookie & 0xFFFFFFFF
    datapath = _datapath_name(cluster, datapath_key) if datapath_key else None
    application = None
    acl = None
    with suppress(ToolFailedError, UsageError):  # OVN before 24.09 has no such tables
        application = _application_type(cluster, application_id)
        acl = _sampled_acl(cluster, metadata)
    rule = None if acl else _dropping_rule(cluster, metadata, datapath_key)
    ok = bool(acl or rule)
    findings = [] if ok else [Finding.of(UnknownSample(text))]
    return DecodedSample(
        metadata, application_id or None, application, datapath, acl, rule, ok=ok, findings=findings
    )


def listen_to_acls(cluster: Cluster, node: str, *, cancel: Cancel, on_cookie: Callable[[str], None]) -> None:
    """Pass the cookie of each ACL sample of a node to ``on_cookie``, for at most an hour. Raises ClusterError."""
    argv = (_LISTENER, "listen", f"--group-id={_sampling_group(cluster)}")
    partial_line = b""

    def on_stdout(chunk: bytes) -> None:
        nonlocal partial_line
        *lines, partial_line = (partial_line + chunk).split(b"\n")
        for line in filter(None, lines):
            on_cookie(line.decode("ascii", "replace").strip())

    run = run_long(
        cluster,
        cluster.node_container(node),
        long_command(argv, _LISTEN_SECONDS),
        cancel=cancel,
        on_stdout=on_stdout,
    )
    if failure := describe_failure(run):
        raise ClusterError(
            tr("No samples from node {node}: {why}", node=node, why=failure),
            tr("They need Open vSwitch 3.4 and a kernel with psample. To count drops: ko-tui drops"),
            title=tr("No ACL samples"),
        )


def _parse_cookie(text: str) -> int:
    try:
        cookie = int(text, 16 if text.lower().startswith("0x") else 10)
    except ValueError:
        cookie = 0
    if not 0 < cookie < 1 << 64 or not cookie & 0xFFFFFFFF:
        raise UsageError(
            tr("{text!r} is not the cookie or metadata of a sample.", text=text),
            tr("Use a decimal number, or a hexadecimal one such as 0x640abcde000000c8."),
        )
    return cookie


def _datapath_name(cluster: Cluster, key: int) -> str | None:
    return next((datapath.name for datapath in datapaths(cluster).value if datapath.tunnel_key == key), None)


def _application_type(cluster: Cluster, application_id: int) -> str | None:
    rows = cluster.rows("nb", "Sampling_App", ("id", "type")).value
    return next((str(row["type"]) for row in rows if int(row["id"]) == application_id), None)


def _sampled_acl(cluster: Cluster, metadata: int) -> ObjectRef | None:
    for sample in cluster.rows("nb", "Sample", ("_uuid",), where=(f"metadata={metadata}",)).value:
        for column in ("sample_new", "sample_est"):
            if acls := cluster.rows("nb", "ACL", ("_uuid",), where=(f"{column}={sample['_uuid']}",)).value:
                return find_owner(str(acls[0]["_uuid"]), NorthboundRows(cluster))
    return None


def _dropping_rule(cluster: Cluster, metadata: int, datapath_key: int) -> DropRule | None:
    flow = stand_in_flow(f"{metadata:08x}", datapath_key)
    rules = RuleResolver(cluster)
    rules.load([flow])
    return rules.rule_of(flow, "") if rules.has_logical_flow(flow) else None


def _sampling_group(cluster: Cluster) -> str:
    """Return the psample group that kube-ovn-cni is configured with. Raises ClusterError if sampling is off."""
    args = _cni_args(cluster)
    group = next((arg.removeprefix(_GROUP_OPTION) for arg in args if arg.startswith(_GROUP_OPTION)), "")
    if f"{_ENABLE_OPTION}true" not in args or not group.isdecimal():
        raise ClusterError(
            tr("ACL sampling is off: kube-ovn-cni runs without {option}true.", option=_ENABLE_OPTION),
            tr(
                "It needs OVN 24.09, Open vSwitch 3.4 and a kernel with psample. To count drops: ko-tui drops"
            ),
            title=tr("No ACL samples"),
        )
    return group


def _cni_args(cluster: Cluster) -> list[str]:
    daemon_set = DaemonSet(cluster.source.get(DAEMONSETS, cluster.namespace, CNI))
    return [arg for container in daemon_set.pod_spec.containers for arg in container.args or ()]
