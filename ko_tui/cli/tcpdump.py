"""``ko-tui tcpdump NS/POD [...] [filter]``: captured in the cluster, decoded here."""

from __future__ import annotations

import argparse
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from ko_tui.backend.capture import pcap
from ko_tui.backend.capture import tcpdump as capture
from ko_tui.backend.capture.decode import EndpointPacket
from ko_tui.backend.capture.merger import PacketMerger
from ko_tui.render.capture import hexdump, time_of_day
from ko_tui.cli.messages import note
from ko_tui.cli.options import Options, opened, refuse_saved, refuse_strict
from ko_tui.cli.signals import cancelled_by_signals
from ko_tui.errors import PolicyRefusal, UsageError
from ko_tui.i18n import tr
from ko_tui.util.escaping import visible
from ko_tui.util.files import check_free

# -- Captured packets on standard output: a line each, or a pcap stream for another program --


class Lines:
    """A packet as one line: time, the endpoint when there are several, what it is; its bytes below when wanted."""

    def __init__(
        self, many: bool, stamp: str = "clock", macs: bool = False, hexadecimal: bool = False
    ) -> None:
        self._many = many
        self._stamp = stamp
        self._macs = macs
        self._hex = hexadecimal
        self._first = self._last = 0.0

    def put(self, seen: EndpointPacket) -> None:
        """Print it, at once."""
        lines = [self.line_of(seen)]
        if self._hex:
            lines += [f"    {row}" for row in hexdump(seen.packet.content)]
        print("\n".join(visible(line) for line in lines), flush=True)

    def line_of(self, seen: EndpointPacket) -> str:
        """The packet without its bytes."""
        packet = seen.packet
        parts = [self._time(packet.time)]
        if self._many:
            parts.append(f"{seen.endpoint.key}:")
        if self._macs and packet.linktype == pcap.LINKTYPE_ETHERNET and len(packet.content) >= 12:
            parts.append(f"{packet.content[6:12].hex(':')} > {packet.content[:6].hex(':')},")
        return " ".join(part for part in [*parts, seen.decoded.line()] if part)

    def _time(self, seconds: float) -> str:
        self._first = self._first or seconds
        last = self._last or seconds
        self._last = seconds
        match self._stamp:
            case "none":
                return ""
            case "epoch":
                return f"{seconds:.6f}"
            case "delta":
                return f"{seconds - last:.6f}"
            case "since":
                return f"{seconds - self._first:.6f}"
            case "date":
                return f"{time.strftime('%Y-%m-%d', time.localtime(seconds))} {time_of_day(seconds)}"
            case _:
                return time_of_day(seconds)

    def close(self) -> None:
        """Nothing is held back."""


class PcapOut:
    """A pcap stream, each packet as it comes."""

    def __init__(self, out: IO[bytes]) -> None:
        def write(content: bytes) -> None:
            out.write(content)
            out.flush()

        self._pcap = pcap.PcapWriter(write)

    def put(self, seen: EndpointPacket) -> None:
        self._pcap.put(seen.packet)

    def close(self) -> None:
        """End the stream, and tell which packets are not in it."""
        self._pcap.close()
        if left_out := self._pcap.left_out:
            print(
                f"ko-tui: {left_out} packets are not in it: they came from interfaces of another kind.",
                file=sys.stderr,
            )


# -- The options of tcpdump(8), in ko-tui's own --


# Those with "=" take a value. Without one of ko-tui's: it is always so here, or about tcpdump's own way of printing.
_OPTIONS = {
    **dict.fromkeys("nlUpKNObfuHq#vSt", ""),
    "e": "--macs",
    "x": "--hex",
    "X": "--hex",
    "A": "--hex",
    "h": "--help",
    "c": "--count=",
    "s": "--snaplen=",
    "w": "--write=",
    "i": "--interface=",
    "Q": "--direction=",
}
_ALREADY = """--packet-buffered --immediate-mode --no-promiscuous-mode --number --no-optimize --dont-verify-checksums
--absolute-tcp-sequence-numbers"""
TIMES = ("clock", "none", "epoch", "delta", "date", "since")
"""By how often ``-t`` is given, as tcpdump(8) counts them."""
_NEVER = {
    "z": "runs a program",
    "Z": "changes the user",
    **dict.fromkeys("rFV", "reads a file there"),
    **dict.fromkeys("GCW", "writes files there"),
}


def read_arguments(given: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return words for ko-tui's own parser, and options that tcpdump would print by, and ko-tui does not.

    Raises PolicyRefusal or UsageError for what cannot be.
    """
    words: list[str] = []
    letters = ""  # of the short options that were read
    rest = [*given]
    while rest:
        word = rest.pop(0)
        if word == "--":
            words += [word, *rest]
            break
        if not word.startswith("-") or word.startswith("--") or word == "-":
            words += [word] if word not in _ALREADY.split() else []
            continue
        following = word[1:]
        while following:
            letter = following[0]
            following = following[1:]
            letters += letter
            if letter in _NEVER:
                raise PolicyRefusal(
                    tr(
                        "tcpdump -{letter} {never}; ko-tui is read-only and never allows it.",
                        letter=letter,
                        never=_NEVER[letter],
                    ),
                    tr("-w FILE writes a file here, -w - to a pipe."),
                )
            option = _OPTIONS.get(letter)
            if option is None:
                raise UsageError(
                    tr("tcpdump option -{letter} is not allowed; ko-tui is read-only.", letter=letter),
                    tr("See ko-tui tcpdump --help; -w - gives the packets to a tcpdump of your own."),
                )
            if option.endswith("="):
                if not following and not rest:
                    raise UsageError(
                        tr("-{letter} needs a value.", letter=letter), tr("See ko-tui tcpdump --help.")
                    )
                option = f"{option}{following or rest.pop(0)}"
                following = ""
            words += [option] if option else []
    if letters.count("t") >= len(TIMES):
        raise UsageError(tr("-t may be given five times at most."), tr("See ko-tui tcpdump --help."))
    if "t" in letters:
        words.insert(0, f"--time={TIMES[letters.count('t')]}")
    return words, [f"-{letter}" for letter in "vS" if letter in letters]


TOOL = "tcpdump"
TICK = 0.25  # seconds between looks for packets that have waited for their turn
SUMMARY = """Capture the packets of a pod, VM, node or attachment NIC. Only headers are kept unless -s is given.
Words after the endpoint are a pcap-filter(7). --also adds endpoints; packets are shown in order of time.
Options after tcpdump have the meaning they have there: -nne -c5 -i net1 -w -; -n is not the namespace."""


def read_words(given: Sequence[str]) -> list[str]:
    """tcpdump's own spellings as ko-tui's. Raises UsageError or PolicyRefusal."""
    words, own_way = read_arguments(given)
    if own_way:
        note(
            tr(
                "{own_way}: printed in ko-tui's own way; tcpdump's is -w - | tcpdump -nn -v -r -",
                own_way=" ".join(own_way),
            )
        )
    return words


OPTIONS: Options = {
    "endpoint": "NS/POD, NS/POD@ATTACHMENT or node//NAME",
    "filter?...": "such as: tcp port 80 and host 10.16.0.5",
    "--also ENDPOINT...": "another endpoint; may be repeated",
    "-c --count COUNT=0": "stop after this many packets per endpoint",
    f"--seconds SECONDS={capture.DEFAULT_SECONDS}": "stop after this time",
    f"-s --snaplen --snapshot-length SNAPLEN={capture.SNAPLEN}": "bytes kept of each packet "
    f"(default {capture.SNAPLEN}: the headers); 0 keeps all",
    "-i --interface NAME": "interface, or any (default: that of the pod)",
    "-Q --direction {in,out,inout}": "",
    "-w --write FILE": "write a pcap file; - writes to a pipe",
    "--force": "overwrite FILE",
    "output": {
        "-e --macs": "show MAC addresses",
        "-x -X -A --hex": "show packet bytes",
        f"--time {{{','.join(TIMES)}}}=clock": "none (-t), epoch (-tt), delta (-ttt: since the last), date (-tttt), "
        "since (-ttttt: the first)",
    },
}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.cluster.lookup import find_endpoint

    refuse_saved(args, "tcpdump")
    refuse_strict(args, "A capture reads the payload of packets")
    words = capture.check_filter(args.filter)
    capture.check_interface(args.interface)
    piped = args.write == "-"
    if piped and sys.stdout.isatty():
        raise UsageError(
            tr("-w - gives a pcap stream, and standard output is a terminal."), tr("| wireshark -k -i -")
        )
    if args.write and not piped:
        check_free(Path(args.write), force=args.force)
    many = bool(args.also)
    order = PacketMerger(1 + len(args.also))
    out = PcapOut(sys.stdout.buffer) if piped else Lines(many, args.time, args.macs, args.hex)
    with opened(args) as session:
        namespace = session.default_namespace
        endpoints = tuple(find_endpoint(session, text, namespace) for text in (args.endpoint, *args.also))
        request = capture.CaptureRequest(
            endpoints,
            words,
            args.count,
            args.seconds,
            args.snaplen,
            "" if piped else args.write,
            args.interface,
            args.direction,
        )
        if args.write and args.snaplen == capture.SNAPLEN:
            note(
                tr(
                    "the first {snaplen} bytes of each packet are kept; -s 0 keeps all.",
                    snaplen=capture.SNAPLEN,
                )
            )

        def say(packets: Sequence[EndpointPacket]) -> None:
            for due in packets:
                out.put(due)

        def show(seen: EndpointPacket) -> None:
            say(order.put(seen) if many else [seen])

        with cancelled_by_signals("stopping") as cancel, _now_and_then(lambda: say(order.due())):
            problems = capture.capture(session, request, cancel=cancel, on_seen=show, on_note=note)
        say(order.rest())
        out.close()
        for problem in problems:
            note(problem)
        return 3 if problems else 0


@contextmanager
def _now_and_then(look: Callable[[], None]) -> Iterator[None]:
    """Packets whose turn has come are shown also while nothing more arrives."""
    over = threading.Event()

    def work() -> None:
        while not over.wait(TICK):
            look()

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()
