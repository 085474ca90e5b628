"""IPv6 has no identification field, so other fields must tell the packets of a connection apart."""

from socket import IPPROTO_TCP

from ko_tui.backend.model.packets.decode import _ipv6_identification


def test_acknowledgements_of_different_data_are_different_packets() -> None:
    def identity(acknowledged: int) -> int:
        segment = bytes(8) + acknowledged.to_bytes(4) + b"\x50\x10" + bytes(6)
        return _ipv6_identification(b"\x60" + bytes(39), IPPROTO_TCP, segment)

    assert identity(1) == identity(1) != identity(2)
