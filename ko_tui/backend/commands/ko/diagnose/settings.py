"""The options of ``diagnose`` that change what it tests."""

from msgspec import Struct


class DiagnoseSettings(Struct, frozen=True):
    """The ports are those of the test servers in a subnet; the defaults are those of kubectl ko."""

    external_addresses: tuple[str, ...] = ()  # that the pingers also ping
    skips_kube_proxy: bool = False
    tcp_port: int = 8100
    udp_port: int = 8101


DEFAULTS = DiagnoseSettings()
