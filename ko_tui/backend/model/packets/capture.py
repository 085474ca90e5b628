"""Capture packets in the cluster, for one endpoint or for several at once."""

import threading
from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.long_running import LongCommand, describe_failure, long_command, run_long
from ko_tui.backend.access.cluster.pods import rbac_command
from ko_tui.backend.access.cluster.runner import CommandRun, kubectl_line
from ko_tui.backend.access.guard.capture import FILTER, MAX_IMMEDIATE_SNAPLEN, PROGRAM
from ko_tui.backend.access.source import Cancel, ForbiddenError, PodRef, ProgramStartError
from ko_tui.backend.model.facts.programs import containers_without
from ko_tui.backend.model.facts.routes import in_netns
from ko_tui.backend.model.packets.decode import EndpointPacket, decode
from ko_tui.backend.model.packets.errors import CaptureFailed
from ko_tui.backend.model.packets.pcap import MAX_PACKET, CapturedPacket, NotPcap, PcapStream
from ko_tui.backend.model.packets.pcap_file import PcapFile
from ko_tui.backend.model.packets.targets import CaptureTarget, find_capture_target
from ko_tui.errors import KoError, UsageError
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

SNAPLEN = 262  # bytes: all headers of a tunnelled packet, without its payload
DEFAULT_SECONDS = 300
MAX_SECONDS = 3600
MAX_COUNT = 9_999_999
_DROPPED = regex(r"(?m)^(\d+) packets? dropped by kernel")
_KILLED = 137  # the exit status after SIGKILL, which timeout(1) sends to a process that is slow to exit
_FILTER = regex(FILTER)
_ALL_PACKETS = "greater 0"


class CaptureRequest(Struct, frozen=True):
    """What to capture, and for how long."""

    endpoints: tuple[Endpoint, ...]
    filter: tuple[str, ...] = ()  # the words of a pcap-filter(7) expression
    count: int = 0  # packets for each endpoint; 0 for no limit
    seconds: int = DEFAULT_SECONDS
    snaplen: int = SNAPLEN
    file: str = ""  # a pcap file to write
    interface: str = ""  # "" for the endpoint's own
    direction: str = ""  # "in", "out", or "" for both


class CaptureEvents(Struct, frozen=True):
    """The callbacks of one capture.

    The first call of ``on_packets``, which may have no packets, means that it is listening. ``on_start`` gets each
    command before it runs. ``on_lost`` gets the reason if the connection to the pod is lost.
    """

    on_packets: Callable[[Sequence[CapturedPacket]], None]
    on_start: Callable[[PodRef, LongCommand], None] = lambda _pod, _command: None
    on_lost: Callable[[str], None] | None = None


def capture(
    cluster: Cluster,
    request: CaptureRequest,
    *,
    cancel: Cancel,
    on_seen: Callable[[EndpointPacket], None],
    on_note: Callable[[str], None] = lambda _: None,
    on_command: Callable[[str], None] = lambda _: None,
) -> list[str]:
    """Capture until the count or the time is reached, or until cancelled. Return the errors of single endpoints.

    ``on_seen`` and ``on_note`` are called from several threads, but never concurrently. ``on_command`` gets each
    command as a line for a shell. Raises UsageError, NoInterface, and CaptureFailed if every endpoint failed.
    """
    _check_request(request)
    targets = [find_capture_target(cluster, endpoint, request.interface) for endpoint in request.endpoints]
    for endpoint, target in zip(request.endpoints, targets, strict=True):
        on_note(tr("{key}: {why}", key=endpoint.key, why=target.description))
    file = PcapFile(Path(request.file)) if request.file else None
    runner = _CaptureRunner(file, on_seen, on_note, on_command)
    try:
        with ThreadPoolExecutor(max(1, len(targets)), thread_name_prefix="ko-capture") as pool:
            running = [
                pool.submit(runner.run, cluster, endpoint, target, request, cancel)
                for endpoint, target in zip(request.endpoints, targets, strict=True)
            ]
            problems = _wait_for(request.endpoints, running, cancel)
    finally:
        if file is not None:
            file.close()
    if file is not None:
        on_note(file.summary(request.file, partial=bool(problems)))
    if problems and len(problems) == len(targets):
        first = running[0].exception()
        advice = first.next_step if isinstance(first, KoError) else ""
        raise CaptureFailed(
            " ".join(problems), advice or tr("For the exact output, see the commands that ran.")
        )
    return problems


class _CaptureRunner:
    """Runs captures in parallel threads, and serializes their callbacks and their writes to the file."""

    def __init__(
        self,
        file: PcapFile | None,
        on_seen: Callable[[EndpointPacket], None],
        on_note: Callable[[str], None],
        on_command: Callable[[str], None],
    ) -> None:
        self._on_command = on_command
        self._file = file
        self._on_seen = on_seen
        self._on_note = on_note
        self._lock = threading.Lock()

    def run(
        self,
        cluster: Cluster,
        endpoint: Endpoint,
        target: CaptureTarget,
        request: CaptureRequest,
        cancel: Cancel,
    ) -> None:
        """Capture the packets of one endpoint. Blocks until tcpdump exits."""
        announced = False

        def on_packets(packets: Sequence[CapturedPacket]) -> None:
            nonlocal announced
            with self._lock:
                for packet in packets:
                    if self._file is not None:
                        self._file.pcap.put(packet)
                    self._on_seen(EndpointPacket(endpoint, packet, decode(packet)))
                if not announced:
                    self._on_note(tr("{key}: listening.", key=endpoint.key))
            announced = True

        def on_lost(reason: str) -> None:
            with self._lock:
                self._on_note(tr("{key}: {why}", key=endpoint.key, why=reason))

        def on_start(pod: PodRef, command: LongCommand) -> None:
            with self._lock:
                self._on_command(kubectl_line(pod, command.argv))

        run_capture(cluster, target, request, CaptureEvents(on_packets, on_start, on_lost), cancel)


def _wait_for(endpoints: Sequence[Endpoint], captures: Sequence[Future[None]], cancel: Cancel) -> list[str]:
    """Wait for the capture of each endpoint, and return the errors of those that failed."""
    problems = []
    for endpoint, running in zip(endpoints, captures, strict=True):
        try:
            running.result()
        except KoError as error:
            problems.append(f"{endpoint.key}: {error.what}")
        except BaseException:
            cancel.cancel()  # an interrupt must not wait until the other captures time out
            raise
    return problems


def _check_request(request: CaptureRequest) -> None:
    check_filter(request.filter)
    if not 0 <= request.count <= MAX_COUNT:
        limit = tr("The count must be 1 to {most:,} packets, or 0 for no limit.", most=MAX_COUNT)
        raise UsageError(limit, tr("Got {value}.", value=request.count))
    if not 0 <= request.snaplen <= MAX_PACKET:
        limit = tr(
            "The capture length must be at most {most:,} bytes; 0 keeps whole packets.", most=MAX_PACKET
        )
        raise UsageError(limit, tr("Got {value}.", value=request.snaplen))
    if not 1 <= request.seconds <= MAX_SECONDS:
        limit = tr("The duration must be 1 to {most} seconds.", most=MAX_SECONDS)
        raise UsageError(limit, tr("Got {value}.", value=request.seconds))


def check_filter(expression: Sequence[str]) -> tuple[str, ...]:
    """Return a pcap-filter(7) expression split into words. Raises UsageError for anything else, such as an option."""
    words = tuple(word for part in expression for word in part.split())
    for word in words:
        if word.startswith("-") or not _FILTER.fullmatch(word):
            raise UsageError(
                tr("{word!r} is not allowed in a capture filter: ko-tui is read-only.", word=word),
                tr("Only a pcap-filter(7) expression may follow, such as: tcp port 80 and host 10.16.0.5."),
            )
    return words


def tcpdump_argv(interface: str, request: CaptureRequest) -> tuple[str, ...]:
    """Return the arguments of tcpdump(8): pcap to standard output, unbuffered, without name lookups."""
    argv = ["tcpdump", "-nn", "-U", "-s", str(request.snaplen), "-i", interface, "-w", "-"]
    if 0 < request.snaplen <= MAX_IMMEDIATE_SNAPLEN:
        argv.append("--immediate-mode")  # otherwise packets arrive in batches, once a second
    if request.direction:
        argv += ["-Q", request.direction]
    if request.count:
        argv += ["-c", str(request.count)]
    return (*argv, *check_filter(request.filter))


def script_argv(interface: str, request: CaptureRequest) -> tuple[str, ...]:
    """Return the command that does the same as :func:`tcpdump_argv` in an image without tcpdump."""
    expression = " ".join(check_filter(request.filter)) or _ALL_PACKETS
    return (
        *PROGRAM,
        interface,
        str(request.snaplen),
        str(request.count),
        request.direction or "inout",
        expression,
    )


def run_capture(
    cluster: Cluster, target: CaptureTarget, request: CaptureRequest, events: CaptureEvents, cancel: Cancel
) -> int:
    """Run a capture to its end, with tcpdump if the image has it. Raises CaptureFailed and other ClusterErrors.

    Returns how many packets it missed because its buffer was full; 0 if it was cancelled.
    """

    def run_in(pod: PodRef, argv: Sequence[str]) -> CommandRun | None:
        command = long_command(in_netns(target.netns, *argv), request.seconds)
        events.on_start(pod, command)
        return _stream_packets(cluster, pod, command, events, cancel)

    # The file of tcpdump has the capability for the node's own interfaces, so those do not depend on kube-ovn-cni.
    pod = cluster.node_container(target.node) if target.netns else cluster.ovs(target.node)
    without_tcpdump = containers_without(cluster, "tcpdump")
    if pod not in without_tcpdump:
        try:
            return _missed_packets(run_in(pod, tcpdump_argv(target.interface, request)))
        except ProgramStartError:
            without_tcpdump.add(pod)
    return _missed_packets(
        run_in(cluster.node_container(target.node), script_argv(target.interface, request))
    )


def _stream_packets(
    cluster: Cluster, pod: PodRef, command: LongCommand, events: CaptureEvents, cancel: Cancel
) -> CommandRun | None:
    stream = PcapStream()

    def on_stdout(chunk: bytes) -> None:
        try:
            packets = list(stream.feed(chunk))
        except NotPcap as error:
            raise CaptureFailed(tr("Unexpected output of tcpdump: {error}", error=error)) from error
        if stream.header:  # tcpdump writes the header once its filter is set
            events.on_packets(packets)

    try:
        return run_long(cluster, pod, command, cancel=cancel, on_stdout=on_stdout, on_lost=events.on_lost)
    except ForbiddenError as error:
        if "'ko-tui-read-only'" not in error.what:  # the name of the admission policy in guard/rbac.py
            raise
        raise CaptureFailed(
            tr(
                "The read-only profile does not allow captures. Apply the output of {command}, "
                "and move the user to its group.",
                command=rbac_command("capture", cluster.namespace, cluster.central_namespace),
            )
        ) from error


def _missed_packets(run: CommandRun | None) -> int:
    """Return the count that a capture has reported. Raises CaptureFailed if it failed.

    The count follows the last packet. So a capture is complete if it was killed after that, as on a slow node.
    """
    counts = _DROPPED.findall(run.stderr) if run else []
    is_killed_late = run and counts and run.exit_code == _KILLED
    if not is_killed_late and (reason := describe_failure(run)):
        raise CaptureFailed(reason)
    return sum(map(int, counts))
