"""A fault for the tests to which its class does not matter."""

from ko_tui.backend.model.fault import Fault
from ko_tui.ovn.effects import Effect


class AnyFault(Fault, frozen=True):
    key: str
    title: str = ""
    packet_effect: Effect | None = None
    about: str = ""
