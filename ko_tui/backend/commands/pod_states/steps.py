"""The steps to a pod's network, done or missing. One that is done has the key that it has when it is missing."""

from ko_tui.backend.commands.pod_states.row_state import InState
from ko_tui.backend.model.fault import Fault, Note, Passed
from ko_tui.backend.model.finding import plain_facts
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.ports.rows import Missing
from ko_tui.backend.network.subnets.refusals.plugin import SetupFailed
from ko_tui.backend.network.subnets.refusals.subnets import NoSubnet
from ko_tui.texts.i18n import N_


class MissingStep(Fault, frozen=True):
    severity = Severity.CRITICAL


class OutsideOvn(Note, frozen=True):
    key = "pod.outside"
    title = N_("{name} has no port in OVN")
    name: str
    evidence: str
    advice: str = ""


class OnHostNetwork(OutsideOvn, frozen=True):
    title = N_("{name} needs no port in OVN")


class Unscheduled(MissingStep, frozen=True):
    key = "pod.node"
    title = N_("{name} is not scheduled to a node")
    brief = N_("not scheduled to a node")
    evidence = "{why}"
    advice = N_("Its events may show more: kubectl describe pod -n {namespace} {name}")
    name: str
    namespace: str
    why: str


class NoSuchNode(MissingStep, frozen=True):
    key = "pod.missing_node"
    title = N_("Node {node} does not exist")
    evidence = N_("the pod specifies it in spec.nodeName")
    advice = N_(
        "Recreate the pod on an existing node ({interrupts_pod}). To list the nodes: kubectl get nodes"
    )
    node: str


class Scheduled(Passed, frozen=True):
    key = "pod.node"
    title = N_("Scheduled")
    evidence = "{node}"
    node: str


class SubnetFound(Passed, frozen=True):
    key = NoSubnet.key  # type: ignore[for-output]
    title = N_("Subnet")
    evidence = "{name}"
    name: str  # several are separated by commas
    annotation: str


class PortFound(Passed, frozen=True):
    key = Missing.key  # type: ignore[for-output]
    title = N_("Logical switch port")
    evidence = "{seen}"
    name: str
    seen: str


class Unwritten(MissingStep, frozen=True):
    key = "pod.written"
    title = N_("kube-ovn-controller has not written {name}")
    impact = N_("kube-ovn-cni is waiting for it.")
    advice = N_("Read its log: kubectl logs -n {namespace} -l app=kube-ovn-controller --tail=200")
    name: str
    pod: str
    namespace: str  # of Kube-OVN


class IpWritten(Passed, frozen=True):
    key = "pod.written"
    title = N_("IP object")
    evidence = "{name}"
    name: str
    pod: str
    namespace: str


class Allocated(IpWritten, frozen=True):
    title = N_("Address allocated")


class Routed(IpWritten, frozen=True):
    title = N_("Routes added")


class InterfaceFound(Passed, frozen=True):
    key = "pod.interface"
    title = N_("OVS interface")
    evidence = "{name}"
    name: str


class Bound(Passed, frozen=True):
    key = "pod.binding"
    title = N_("Port binding")
    evidence = "{node}"
    port: str
    node: str


class NoPodIp(MissingStep, frozen=True):
    key = "pod.started"
    title = N_("The kubelet on {node} reports no address for the pod")
    impact = N_("Its containers do not start.")
    advice = N_("Its events show the error: kubectl describe pod -n {namespace} {name}")
    node: str
    namespace: str
    name: str

    def facts(self) -> dict[str, object]:
        return {"node": self.node, "address": ""}


class Started(Passed, frozen=True):
    key = "pod.started"
    title = N_("Pod IP")
    node: str
    address: str
    evidence: str


class PullsImage(Started, frozen=True):
    title = N_("Sandbox")


class PluginFails(MissingStep, frozen=True):
    key = SetupFailed.key  # type: ignore[for-output]
    title = N_("The CNI plugin cannot connect the pod")
    evidence = "{error}"
    error: str
    advice: str


class ComponentDown(MissingStep, frozen=True):
    key = "pod.component"
    title = N_("{name} is not ready")
    evidence = "{why}"
    advice = N_("Check its pods: kubectl get pods -n {namespace} -o wide -l app={name}")
    name: str
    why: str
    namespace: str

    def facts(self) -> dict[str, object]:
        return plain_facts(super().facts())


class StepUnread(Fault, frozen=True):
    """Its texts are those of an error."""

    key = "pod.part"
    title: str
    advice: str
    severity: Severity


class JustScheduled(InState, frozen=True):
    title = N_("it was scheduled only seconds ago")


class AwaitsContainers(InState, frozen=True):
    severity = Severity.UNKNOWN
    title = N_("its containers have not started")
