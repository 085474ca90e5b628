"""One TLS context for all connections to the API server. The package would read its files again for each."""

import base64
import ssl
import warnings
from datetime import UTC, datetime

from kubernetes.client import Configuration
from urllib3.exceptions import InsecureRequestWarning

from ko_tui.backend.access.kube.kubeconfig_fields import KubeconfigError
from ko_tui.errors import reason_of
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

# Validity (RFC 5280, 4.1.2.5) in DER: two UTCTimes, of which the second is the expiry.
_VALIDITY = regex(rb"\x30\x1e\x17\x0d\d{12}Z\x17\x0d(\d{12})Z")


def trusting_context(authority_file: str | None) -> ssl.SSLContext:
    """Return a client context that trusts the certificates in a PEM file, or else those of the system.

    As in kubectl, any of them may end a chain, and a common name does not count as a host name.
    urllib3's own context refuses certificates that kubectl accepts. Raises OSError and KubeconfigError.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.hostname_checks_common_name = False
    if authority_file is None:
        context.load_default_certs()
        return context
    try:
        context.load_verify_locations(authority_file)
    except ssl.SSLError:
        raise KubeconfigError(tr("certificate-authority has no valid certificate in PEM format.")) from None
    return context


def tls_context(configuration: Configuration) -> ssl.SSLContext:
    """Return a context with the TLS settings that the package has loaded. Raises OSError and KubeconfigError."""
    context = trusting_context(configuration.ssl_ca_cert)
    if not configuration.verify_ssl:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        warnings.simplefilter("ignore", InsecureRequestWarning)
    if configuration.cert_file:
        try:  # the empty password stops OpenSSL from prompting for one
            context.load_cert_chain(configuration.cert_file, configuration.key_file, password="")
        except OSError as error:
            raise KubeconfigError(
                tr("The client certificate or its key cannot be used: {reason}.", reason=reason_of(error)),
                tr("Both must be in PEM format, without a password, and belong together."),
            ) from None
    return context


def expired_at(certificate: bytes) -> str:
    """Return when a certificate in PEM format expired; "" if it is still valid or cannot be parsed."""
    body = certificate.partition(b"-----BEGIN CERTIFICATE-----")[2].partition(b"-----END CERTIFICATE-----")[0]
    try:
        validity = _VALIDITY.search(base64.b64decode(body))
    except ValueError:
        return ""
    if validity is None:
        return ""
    expiry = datetime.strptime(validity[1].decode(), "%y%m%d%H%M%S").replace(tzinfo=UTC)
    return f"{expiry:%Y-%m-%d %H:%M} UTC" if expiry < datetime.now(UTC) else ""
