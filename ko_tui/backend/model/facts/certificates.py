"""Read the dates of the certificates with which OVN's daemons connect. Nothing else leaves the pod.

All pods mount the Secret kube-ovn-tls at /var/run/tls (Kube-OVN 1.16, both charts).
"""

import ssl
from functools import partial
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.errors import ClusterError, KoError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import utc_time
from ko_tui.util.regex import regex

WARNING_SECONDS = 30 * 86400  # before the expiry, or a quarter of the lifetime if that is less
MIN_WARNING_SECONDS = 14 * 86400  # unless the lifetime is below SHORT_LIFETIME
SHORT_LIFETIME = 7 * 86400  # a shorter one implies automatic renewal
TIMEOUT = 8.0  # seconds
RENEW = N_(
    "Renew it in the Secret kube-ovn-tls. Until then, keep the pods of Kube-OVN running: open connections still work."
)
DATE_LINE = regex(r"not(?:Before|After)=([A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d \d{4} GMT)")
_CA = "/var/run/tls/cacert"
_FILES = (_CA, "/var/run/tls/cert")


class Certificate(NamedTuple):
    """A file, and the Unix times between which its first certificate is valid."""

    file: str
    starts_at: int
    ends_at: int

    @property
    def title(self) -> str:
        return tr("OVN's CA certificate") if self.file == _CA else tr("OVN's TLS certificate")

    @property
    def end_date(self) -> str:
        return utc_time(self.ends_at)[:16].replace("T", " ") + " UTC"

    @property
    def due_at(self) -> float:
        """When its renewal is overdue. cert-manager renews when a third of the lifetime is left."""
        lifetime = self.ends_at - self.starts_at
        minimum = MIN_WARNING_SECONDS if lifetime >= SHORT_LIFETIME else 0
        return self.ends_at - max(minimum, min(WARNING_SECONDS, lifetime / 4))


def overdue_certificates(cluster: Cluster, container: PodRef) -> list[Certificate]:
    """Return the certificates of a container whose renewal is overdue, the first to expire first. Raises KoError."""
    overdue = []
    for outcome in cluster.runner.gather([partial(_read, cluster, container, file) for file in _FILES]):
        if isinstance(outcome, KoError):
            raise outcome
        if outcome.due_at < cluster_now(cluster) and not (
            outcome.file == _CA and has_several_cas(cluster, container)
        ):
            overdue.append(outcome)
    return sorted(overdue, key=lambda certificate: certificate.ends_at)


def _read(cluster: Cluster, container: PodRef, file: str) -> Certificate:
    run = cluster.run(container, ("openssl", "x509", "-noout", "-dates", "-in", file), timeout=TIMEOUT)
    try:
        start, end = map(ssl.cert_time_to_seconds, DATE_LINE.findall(require_success(run).stdout))
    except ValueError:
        raise ClusterError(tr("openssl printed no dates for {file}.", file=file), "") from None
    return Certificate(file, start, end)


def has_several_cas(cluster: Cluster, container: PodRef) -> bool:
    """Return whether the CA file is a bundle, whose first certificate may not be in use. Raises KoError."""
    run = cluster.run(container, ("grep", "-c", "BEGIN.CERTIFICATE", _CA), timeout=TIMEOUT)
    return require_success(run).stdout.strip() != "1"
