"""TLS to the API server: the certificate authority of the cluster, and the client certificate.

The official client would write the private key to a temporary file, which stays there if the process is killed.
"""

from __future__ import annotations

import base64
import os
import ssl
import tempfile
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

from ko_tui.backend.access.kube.identity import Identity
from ko_tui.backend.access.kube.kubeconfig import ContextConfig
from ko_tui.backend.access.kube.kubeconfig_fields import KubeconfigError
from ko_tui.backend.access.source import LoginError
from ko_tui.errors import reason_of
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

# Validity (RFC 5280, 4.1.2.5) in DER: two UTCTimes, of which the second is the expiry.
_VALIDITY = regex(rb"\x30\x1e\x17\x0d\d{12}Z\x17\x0d(\d{12})Z")
_CERTIFICATE = regex(rb"-----BEGIN CERTIFICATE-----([\w+/=\s]+)-----END CERTIFICATE-----")


def trusting_context(authority: bytes, setting: str) -> ssl.SSLContext:
    """Return a client context that trusts the certificates in a PEM text, or else those of the system.

    As in Go, any of them may end a chain, other text is skipped, and a common name does not count as a host name.
    Raises KubeconfigError, which names the ``setting``, if the text has no valid certificate.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.hostname_checks_common_name = False
    if not authority:
        context.load_default_certs()
        return context
    for body in _CERTIFICATE.findall(authority):
        with suppress(ssl.SSLError, ValueError):
            context.load_verify_locations(cadata=base64.b64decode(body))
    if not context.cert_store_stats()["x509"]:
        raise KubeconfigError(tr("{setting} has no valid certificate in PEM format.", setting=setting))
    return context


def tls_context(config: ContextConfig, identity: Identity) -> ssl.SSLContext:
    """Return a client context with the cluster's certificate authority and the identity's certificate.

    Raises KubeconfigError for an unusable authority, and LoginError for an unusable certificate or key.
    """
    context = trusting_context(config.cluster.authority(), "certificate-authority")
    if config.cluster.insecure_skip_tls_verify:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    if identity.certificate:
        try:
            _load_certificate(context, identity)
        except (ssl.SSLError, OSError, ValueError) as error:
            raise LoginError(
                tr(
                    "The client certificate of user {user_name!r} cannot be used: {error}.",
                    user_name=config.user_name,
                    error=reason_of(error),
                )
            ) from None
    return context


def _load_certificate(context: ssl.SSLContext, identity: Identity) -> None:
    """Load the client certificate from a file, as OpenSSL requires: one in memory if possible, else a temporary one.

    The empty password stops OpenSSL from prompting for one on the terminal.
    """
    pem = identity.certificate.rstrip() + b"\n" + identity.key
    if hasattr(os, "memfd_create") and Path("/proc/self/fd").is_dir():
        descriptor = os.memfd_create("ko-tui-certificate", os.MFD_CLOEXEC)
        try:
            os.write(descriptor, pem)
            context.load_cert_chain(f"/proc/self/fd/{descriptor}", password="")
        finally:
            os.close(descriptor)
        return
    with tempfile.TemporaryDirectory(prefix="ko-tui-") as directory:  # has mode 0700
        path = Path(directory) / "certificate.pem"
        path.touch(mode=0o600)
        path.write_bytes(pem)
        context.load_cert_chain(path, password="")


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
