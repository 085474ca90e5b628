"""Check that the certificates of OVN do not expire. A cluster without TLS costs no command."""

from collections.abc import Sequence
from functools import partial

from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.cluster.pods import (
    CENTRAL,
    CONTROLLER,
    OVS_LABELS,
    tool_container,
    why_not_running,
)
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import NotInSnapshotError
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.certificates import RENEW, has_several_cas, overdue_certificates
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Layer, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.shared_facts import faults_in_pod
from ko_tui.backend.network.control_plane.central import central_pods, known_members
from ko_tui.backend.network.control_plane.leaders import LabelOnFollower, SeveralEndpoints
from ko_tui.backend.network.control_plane.startup import PodFails
from ko_tui.backend.network.control_plane.subject import Central
from ko_tui.backend.network.control_plane.workloads import component_named
from ko_tui.backend.network.nodes.daemons import Disconnected
from ko_tui.ovn.explain.logs.keys import MessageKey
from ko_tui.texts.i18n import N_

_FAILED_HANDSHAKES = (
    MessageKey.CERTIFICATE,
    MessageKey.DATABASE_DOWN,
    MessageKey.DATABASE_NOT_UP,
    MessageKey.PROTOCOL_MISMATCH,
)


class CertificateExpires(Problem, frozen=True):
    key = "certificate.expires"
    title = N_("{what} expires on {date}")
    evidence = N_("{files} in {pod}")
    impact = N_("After that, no component can open a connection to the OVN databases.")
    advice = N_("Renew it in the Secret kube-ovn-tls before that date.")
    what: str
    date: str
    files: tuple[str, ...]
    pod: str


class CertificateExpired(CertificateExpires, frozen=True):
    key = "certificate.expired"
    layer = Layer.CERTIFICATES
    severity = Severity.CRITICAL
    title = N_("{what} expired on {date}")
    impact = N_(
        "New connections to the OVN databases fail. A node whose ovs-ovn pod restarts can lose all traffic."
    )
    advice = RENEW

    def explains(self, other: Problem) -> bool:
        """kube-ovn-leader-checker opens a connection for each check."""
        if isinstance(other, (SeveralEndpoints, LabelOnFollower)):
            return True
        if isinstance(other, PodFails) and "certificate has expired" in other.seen:
            return other.message != MessageKey.API_CERTIFICATE and other.name in (CENTRAL, CONTROLLER)
        message = other.log_message
        return message in _FAILED_HANDSHAKES or (type(other) is Disconnected and not message)


class SeveralCas(Problem, frozen=True):
    key = "certificate.several_cas"
    severity = Severity.INFO
    title = N_("The expiry of OVN's CA was not checked: its file has several certificates")
    impact = N_("The CA in use may expire without a warning.")
    advice = N_(
        "Read their dates: kubectl exec -n {namespace} {pod} -- openssl storeutl -noout -text /var/run/tls/cacert"
    )
    pod: str


@Central.check
@fact(N_("certificates"))
def check_certificates(model: Model, central: Central) -> Sequence[Problem]:
    """Check the certificate and the CA in one pod. In a redacted snapshot, that may no longer be the first."""
    if not _may_use_tls(model):
        return ()
    unsaved = []
    for pod in _running_pods(model):
        try:
            return _problems_in(model, central, pod) or _unchecked_in(model, central, pod)
        except NotInSnapshotError as error:
            unsaved.append(error)
    if _has_tls_members(model):
        note_missed(*unsaved[:1])
    return ()


def _problems_in(model: Model, central: Central, pod: Pod) -> Sequence[Problem]:
    cluster = model.cluster
    container = tool_container(pod.raw)
    overdue = faults_in_pod(model, container, partial(overdue_certificates, cluster, container))
    expired = [certificate for certificate in overdue if certificate.ends_at < cluster_now(cluster)]
    variant = CertificateExpired if expired else CertificateExpires
    files = tuple(certificate.file for certificate in expired or overdue)
    return [variant(central, first.title, first.end_date, files, pod.name) for first in overdue[:1]]


def _unchecked_in(model: Model, central: Central, pod: Pod) -> Sequence[Problem]:
    container = tool_container(pod.raw)
    is_bundle = faults_in_pod(
        model, (container, SeveralCas), partial(has_several_cas, model.cluster, container)
    )
    return [SeveralCas(central, pod.name)] if is_bundle else []


def _may_use_tls(model: Model) -> bool:
    """A snapshot lacks the setting, and has the dates only if TLS was on."""
    if not model.cluster.live or _has_tls_members(model):
        return True
    component = component_named(model, CENTRAL)
    return component is not None and component.has_tls


def _has_tls_members(model: Model) -> bool:
    addresses = (member.status.address for members in known_members(model).values() for member in members)
    return any(address.startswith("ssl:") for address in addresses)


def _running_pods(model: Model) -> list[Pod]:
    """Return the pods of ovn-central in which commands run, or else those of ovs-ovn."""
    unreached = {
        member.pod for members in known_members(model).values() for member in members if member.unreached
    }
    pods = [pod for pod in central_pods(model) if pod.name not in unreached and _is_up(pod)]
    pods = pods or list(filter(_is_up, map(Pod, model.cluster.current_pods(*OVS_LABELS))))
    return sorted(pods, key=lambda pod: (not pod.is_ready, pod.name))


def _is_up(pod: Pod) -> bool:
    return pod.is_running and not why_not_running(pod.raw)
