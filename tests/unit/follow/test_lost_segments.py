"""TCP segments that are lost, joined, split or sent again, from the bytes of captured packets to the headline."""

import struct
from collections.abc import Sequence
from unittest import mock

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.follow import capture_round
from ko_tui.backend.commands.follow.byte_ranges import with_pieces
from ko_tui.backend.commands.follow.counts import count_packets
from ko_tui.backend.commands.follow.model import Gap, ObservedPacket, PathCapture
from ko_tui.backend.commands.follow.query import follow_result
from ko_tui.backend.commands.follow.segments import is_full_speed
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.packets.decode import decode
from ko_tui.backend.model.packets.pcap import CapturedPacket
from ko_tui.render.follow import verdict_lines
from ko_tui.render.lines import plain
from tests.support.followed_paths import CLIENT, SERVER, loss_of, way

Segment = tuple[int, int, int]  # IP identification, sequence, bytes of data
SYN, ACK = 0x02, 0x10
FIRST = 1001  # the sequence of the first byte of data
MSS = 1348
HANDSHAKE: list[Segment] = [(1, FIRST - 1, 0), (2, FIRST, 0)]
ENDS = bytes([10, 16, 0, 10]), bytes([10, 16, 0, 12])
ETHERNET = 1


@pytest.fixture(autouse=True)
def no_status(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "ko_tui.backend.commands.follow.evidence.check_subjects", lambda *_, **__: CheckResult()
    )


def captured(
    node: str, interface: str, segment: Segment, tunnel: str = "", *, reply: bool = False
) -> ObservedPacket:
    """Return a packet as Linux sends it: a SYN has 20 bytes of options, others 12. A capture cuts off its data."""
    number, sequence, data = segment
    flags, options = (SYN, 20) if sequence == FIRST - 1 else (ACK, 12)
    step = -1 if reply else 1
    ip = struct.pack("!BxHH2xBB2x4s4s", 0x45, 40 + options + data, number, 64, 6, *ENDS[::step])
    tcp = struct.pack("!HHI4xBB6x", *(40000, 80)[::step], sequence, (20 + options) << 2, flags)
    frame = bytes(12) + b"\x08\x00" + ip + tcp + bytes(options)
    decoded = decode(CapturedPacket(0.0, len(frame) + data, frame, ETHERNET))
    return ObservedPacket.from_decoded(decoded, node, interface, reported_at=0.0, tunnel_to=tunnel)


def followed(model: Cluster, sent: Sequence[Segment], arrived: Sequence[Segment]) -> PathCapture:
    """Return the result when some segments leave node a, and others arrive at node b."""
    path = way(model, "default/client default/web-0 tcp 80", CLIENT, SERVER)
    spots = (
        ("a", "c", "", sent),
        ("a", "eth0", "b", sent),
        ("b", "eth0", "b", arrived),
        ("b", "s", "", arrived),
    )
    seen = [captured(node, nic, one, tunnel) for node, nic, tunnel, segments in spots for one in segments]
    seen += [captured(node, nic, (99, 7, 0), tunnel and "a", reply=True) for node, nic, tunnel, _ in spots]
    count_packets(path, seen, {"a": {"c": CLIENT}, "b": {"s": SERVER}})
    path.is_full_speed = is_full_speed(path, seen)
    path.loss = loss_of(path)
    return path


def stream(segments: int, first_number: int = 10) -> list[Segment]:
    return [(first_number + n, FIRST + n * MSS, MSS) for n in range(segments)]


def headline(path: PathCapture) -> str:
    return plain(verdict_lines(path)[0])


def test_a_syn_holds_no_data(model: Cluster) -> None:
    path = followed(model, [*HANDSHAKE, (3, FIRST, MSS), (4, FIRST, MSS)], HANDSHAKE)
    assert "2 of 4 packets" in headline(path)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("burst", [0, 40])
def test_retransmissions_show_an_mtu_black_hole(model: Cluster, burst: int) -> None:
    """Few packets are enough, and a fast start does not hide it."""
    acks = [(100 + n, FIRST, 0) for n in range(burst)]
    retransmissions = [(20 + n, FIRST, MSS) for n in range(6)]
    path = followed(model, [*HANDSHAKE, *acks, (3, FIRST, 8000), *retransmissions], [*HANDSHAKE, *acks])
    assert path.loss is not None
    assert "loses packets of 1400 bytes but carries those of 60" in path.loss.title


def test_retransmissions_alone_do_not_tell_size_from_a_dead_tunnel(model: Cluster) -> None:
    path = followed(model, [(20 + n, FIRST, MSS) for n in range(4)], [])
    assert path.loss is not None
    assert "Too few packets" in path.loss.title


def test_small_segments_are_not_lost_for_their_size(model: Cluster) -> None:
    path = followed(model, [*HANDSHAKE, *((20 + n, FIRST, 80) for n in range(4))], HANDSHAKE)
    assert path.loss is not None
    assert "loses some of them" in path.loss.title


def test_the_segment_behind_one_that_arrived_is_not_joined_to_it(model: Cluster) -> None:
    path = followed(model, stream(2), stream(1))
    assert "1 of 2 packets" in headline(path)


def test_a_larger_retransmission_does_not_hide_a_loss(model: Cluster) -> None:
    again = (20, FIRST, 3 * MSS)
    path = followed(model, [*stream(3), again], [again])
    assert "3 of 4 packets" in headline(path)


@pytest.mark.parametrize("first", [FIRST, (1 << 32) - MSS - 1])
def test_joined_segments_arrive_and_the_counts_are_explained(model: Cluster, first: int) -> None:
    sent = [(10 + n, (first + n * MSS) % (1 << 32), MSS) for n in range(4)]
    shown = [plain(line) for line in verdict_lines(followed(model, sent, [(10, first, 4 * MSS)]))]
    assert "arrive: 4 of 4" in shown[0]
    assert "were merged in transit" in shown[1]


def test_pieces_of_a_split_segment_arrive(model: Cluster) -> None:
    path = followed(model, [(10, FIRST, 4 * MSS)], stream(4))
    assert follow_result([path]).ok is True
    assert [len(packets) for packets in path.requests] == [1, 1, 4, 4]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("lost", range(4))
def test_a_segment_is_lost_with_any_of_its_pieces(model: Cluster, lost: int) -> None:
    pieces = stream(4)
    again = (14, *pieces.pop(lost)[1:])
    path = followed(model, [(10, FIRST, 4 * MSS), again], [*pieces, again])
    assert path.loss is not None
    assert (Gap.of(path.loss).lost, path.points[Gap.of(path.loss).point].kind) == (1, "tunnel")


def test_a_bond_and_its_nic_show_the_same_data(model: Cluster) -> None:
    path = way(model, "default/client default/web-0 tcp 80", CLIENT, SERVER)
    whole = (10, FIRST, 4 * MSS)
    seen = [captured("a", "c", whole), captured("a", "bond0", whole, "b")]
    for node, nic, tunnel in (("a", "eth0", "b"), ("b", "eth0", "b"), ("b", "s", "")):
        seen += [captured(node, nic, piece, tunnel) for piece in stream(4)]
    count_packets(path, seen, {"a": {"c": CLIENT}, "b": {"s": SERVER}})
    assert [len(packets) for packets in path.requests] == [1, 1, 4, 4]


def test_pieces_may_be_joined_across_segments(model: Cluster) -> None:
    sent = [(10, FIRST, 3 * MSS), (13, FIRST + 3 * MSS, 3 * MSS)]
    arrived = [(10 + n, FIRST + n * MSS, 2 * MSS) for n in (0, 2, 4)]
    assert follow_result([followed(model, sent, arrived)]).ok is True


@pytest.mark.parametrize("lost", range(3))
def test_a_retransmission_does_not_select_its_original_from_before_the_round(lost: int) -> None:
    again = captured("a", "c", (20, FIRST + lost * MSS, MSS))
    assert with_pieces({again.id}, [captured("a", "c", (10, FIRST, 3 * MSS)), again]) == {again.id}


@pytest.mark.parametrize("selected", range(3))
def test_a_piece_selects_those_that_it_was_joined_to(selected: int) -> None:
    pieces = [captured("a", "c", piece) for piece in stream(3)]
    seen = [*pieces, captured("b", "s", (10, FIRST, 3 * MSS))]
    assert with_pieces({pieces[selected].id}, seen) == {piece.id for piece in pieces}


def test_only_a_lasting_stall_ends_a_round(model: Cluster) -> None:
    sent = [*HANDSHAKE, *((20 + n, FIRST, MSS) for n in range(3))]
    stalled = followed(model, sent, HANDSHAKE)
    recovered = followed(model, sent, [*HANDSHAKE, sent[-1]])
    paths = [stalled]
    capture = capture_round.CaptureRound(mock.Mock(), paths, capture_round.RoundOptions())
    ends = []
    with mock.patch.object(capture_round, "time") as clock:
        for seconds, path in ((0, stalled), (1, recovered), (3, stalled), (6, stalled)):
            clock.monotonic.return_value = seconds
            paths[0] = path
            ends.append(capture._has_seen_enough())
    assert ends == [False, False, False, True]


def test_every_fifth_segment_is_a_loss_at_full_speed(model: Cluster) -> None:
    path = followed(model, stream(60), [segment for segment in stream(60) if segment[0] % 5])
    assert path.is_full_speed
    assert path.loss is not None and Gap.of(path.loss).lost == 12


def test_lost_replies_at_full_speed_are_no_success(model: Cluster) -> None:
    path = followed(model, stream(40), stream(40))
    path.replies[-1] |= {(number, 5000 + number * MSS): 1400 for number in range(20)}
    assert follow_result([path]).ok is None


def test_data_that_the_receiver_never_acknowledges_is_lost(model: Cluster) -> None:
    attempts = [*HANDSHAKE, *((20 + n, FIRST, MSS) for n in range(4))]
    path = followed(model, attempts, attempts)
    assert path.loss is not None and path.loss.key == "follow.ignored"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("arrived", "shown"), [(39, "✔ Delivered"), (39, "39 of 40"), (10, "Only 10 of 40")])
def test_the_headline_has_the_counts_of_the_table(model: Cluster, arrived: int, shown: str) -> None:
    assert shown in headline(followed(model, stream(40), stream(arrived)))


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("arrived", "status", "keys"), [(39, 0, []), (10, 3, ["follow.partly_seen"])])
def test_missing_packets_decide_the_exit_status(
    model: Cluster, arrived: int, status: int, keys: list[str]
) -> None:
    result = follow_result([followed(model, stream(40), stream(arrived))])
    assert result.exit_status == status
    assert [finding.key for finding in result.findings] == keys
