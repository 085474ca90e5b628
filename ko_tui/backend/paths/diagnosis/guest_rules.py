"""Rules for packets that OVN delivers to the pod of a VM."""

from ko_tui.backend.model.facts.ports import known_receiver, nic_of_port
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.model.vms.guest import read_guest
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.faults import PossibleLoss
from ko_tui.texts.i18n import N_


class LauncherOnly(PossibleLoss, frozen=True):
    key = "launcher_only"
    title = N_("Arrives at the pod of VM {vm}, but its guest has no NIC in this network.")
    advice = N_("To list the guest's addresses: ko-tui why vm/{vm}")
    vm: str


def misses_guest(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a request for an interface of a virt-launcher pod that its guest does not have."""
    if not (trace.flows.arrives and trace.is_ordinary_request):
        return None
    receiver = trace.destination
    if receiver.kind == "service":
        receiver = known_receiver(model, receiver, trace.last_address())
    guest = read_guest(model, receiver) if receiver.lsp in trace.outputs else None
    if guest is None or guest.nic_on(receiver.lsp):
        return None
    return LauncherOnly(guest.vm.key)


def is_primary_in_guest(model: Model, port: str) -> bool:
    """Return whether the guest of a VM reaches other networks by a logical port. Raises UnreadError."""
    nic = read_if_available(None, nic_of_port, model, port)
    guest = read_guest(model, nic) if nic else None
    return guest is not None and guest.primary is not None and guest.primary is guest.nic_on(port)
