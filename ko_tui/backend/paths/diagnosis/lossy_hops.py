"""The hops for actions that can lose a packet although the logical flows pass it."""

from ko_tui.backend.model.model import Model
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.hops import Hop
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.ovn.explain.trace.lossy_actions import Meter, lossy_actions


def action_hops(trace: TracedPacket, model: Model) -> list[Hop]:
    """Return a hop for each action that is not evaluated, and for each meter. A meter is assumed to pass it."""
    return [
        Hop(Part.METER, action.stage.datapath, action.text, basis=Basis.ASSUMED)
        if isinstance(action, Meter)
        else Hop(Part.ACTION, action.stage.datapath, action.text, Effect.NOT_READ)
        for action in lossy_actions(trace.flows.stages)
    ]
