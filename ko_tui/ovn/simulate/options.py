"""The options of a simulated trace, which correspond to those of ovn-trace(8)."""

import re

from msgspec import Struct, field

from ko_tui.errors import UsageError
from ko_tui.ovn.packet import CT_STATES
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.packet_state import Ct
from ko_tui.ovn.simulate.southbound import V4_MAPPED, parse_vip
from ko_tui.texts.i18n import tr

DEFAULT_CT = Ct.EST | Ct.TRK
ASSUMED_MAC = "00:00:5e:00:53:01"  # reserved for documentation (RFC 7042)


class SimulationOptions(Struct, frozen=True):
    """How to trace a packet."""

    ct: tuple[str, ...] = ()
    """The state for each pass through conntrack, in order, as ``--ct`` takes it."""
    lb_dst: str = ""
    """The load balancer backend to use, as ``ADDRESS[:PORT]``."""
    select_id: int = 0
    """The member that ``select`` uses; 0 for no preference."""
    version: str = ""
    """Has no effect. Pass the release to ``Simulator``."""
    picks: tuple[int, ...] = ()
    """The alternative to take at each of ovn-trace's random choices, in order. The default is the first."""
    tracker: Tracker | None = None
    """If set, simulate the real network with these connections instead of ovn-trace. ``ct`` is then ignored."""
    next_hop_replies: bool = False
    """Use ``next_hop_mac`` for a next hop without a MAC binding."""
    next_hop_mac: str = ASSUMED_MAC
    tie_winner: str = ""
    """The UUID of a flow that wins against others of its priority."""


class Choices(Struct):
    """The options that a running trace has not consumed yet, and the choices that it has met."""

    states: list[int]
    lb_family: int = 0  # 4 or 6; 0 once the destination was used
    lb_address: int = 0
    lb_port: int = 0
    select_id: int = 0
    picks: list[int] = field(default_factory=list)
    alternatives: list[int] = field(default_factory=list)  # how many there were at each random choice
    corrections: list[str] = field(default_factory=list)  # where the network differs from ovn-trace
    assumed_macs: tuple[int, ...] = ()  # of a next hop without a MAC binding
    tie_winner: str = ""

    def correct(self, key: str) -> None:
        """Record that the network behaves differently from ovn-trace here."""
        if key not in self.corrections:
            self.corrections.append(key)

    def pick(self, count: int) -> int:
        """Return which of ``count`` equal alternatives to take."""
        self.alternatives.append(count)
        return min(self.picks.pop(0), count - 1) if self.picks else 0

    def next_state(self) -> tuple[int, str]:
        """Return the next conntrack state, and the comment that ovn-trace prints if it is the default."""
        if self.states:
            return self.states.pop(0), ""
        return DEFAULT_CT, " /* default (use --ct to customize) */"


def initial_choices(options: SimulationOptions) -> Choices:
    """Validate the options and return the choices for one trace. Raises UsageError."""
    states = [ct_state(text) for text in options.ct]
    choices = Choices(
        states, select_id=options.select_id, picks=list(options.picks), tie_winner=options.tie_winner
    )
    if options.next_hop_replies:
        choices.assumed_macs = (int(options.next_hop_mac.replace(":", ""), 16),)
    if options.lb_dst:
        vip = parse_vip(options.lb_dst)
        if vip is None or vip.port > 0xFFFF:
            raise UsageError(
                tr("Invalid address: {lb_dst}.", lb_dst=options.lb_dst),
                tr("Use 10.0.0.1:80 or [fd00::1]:80."),
            )
        choices.lb_family = vip.family
        choices.lb_port = vip.port
        choices.lb_address = vip.address ^ V4_MAPPED if vip.family == 4 else vip.address
    return choices


def ct_state(text: str) -> int:
    """Return ``new``, ``est,rpl`` ... as bits; ``trk`` is always set. Raises UsageError."""
    state = Ct.TRK
    for name in filter(None, re.split("[, ]+", text)):
        if name not in CT_STATES:
            raise UsageError(
                tr("Unknown connection tracking state: {word}.", word=name),
                tr("Use {ct_bits}.", ct_bits=", ".join(CT_STATES)),
            )
        state |= 1 << CT_STATES.index(name)
    return state
