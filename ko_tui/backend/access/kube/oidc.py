"""The auth provider ``oidc``: refresh an ID token (OpenID Connect Core, 12), and save the new tokens."""

from __future__ import annotations

import base64
import os
from collections.abc import Mapping
from contextlib import closing
from typing import TypeVar
from urllib.parse import quote_plus, urlencode, urljoin

import msgspec

from ko_tui.backend.access.kube.api_errors import JSON_ERRORS, describe_failure
from ko_tui.backend.access.kube.cancel import Abort
from ko_tui.backend.access.kube.http import (
    NETWORK_ERRORS,
    BadResponseError,
    Request,
    open_pool,
    root_cause,
    send,
)
from ko_tui.backend.access.kube.identity import Identity, basic
from ko_tui.backend.access.kube.kubeconfig import ContextConfig
from ko_tui.backend.access.kube.kubeconfig_fields import KubeconfigError, read_named_file
from ko_tui.backend.access.kube.kubeconfig_file import decode_base64, read_provider, refreshing, save_tokens
from ko_tui.backend.access.kube.proxy import proxy_for
from ko_tui.backend.access.kube.tls import trusting_context
from ko_tui.backend.access.kube.urls import split_url
from ko_tui.backend.access.source import LoginError
from ko_tui.errors import register_secrets
from ko_tui.i18n import tr
from ko_tui.util.decoders import json_decoder

T = TypeVar("T")

EXPIRY_MARGIN_S = 10.0
TIMEOUT_S = 20.0
KUBECTL_SAVE_S = 0.5  # for a kubectl that has just used the same refresh token
MAX_REDIRECTS = 10
BODY_LIMIT = 1024 * 1024  # bytes


class _Claims(msgspec.Struct):
    exp: float | str = 0.0


class _Discovery(msgspec.Struct):
    token_endpoint: str


class _Tokens(msgspec.Struct):
    id_token: str | None = None
    refresh_token: str | None = None
    error: str | None = None


class _Response(msgspec.Struct):
    status: int
    location: str
    body: bytes


def refresh_time(token: str | None) -> float:
    """Return the Unix time from which an ID token is refreshed; 0 without one. Raises KubeconfigError."""
    if not token:
        return 0.0
    try:
        _, payload, _ = token.split(".")
        claims = json_decoder(_Claims).decode(base64.urlsafe_b64decode(payload + "=="))
        return float(claims.exp) - EXPIRY_MARGIN_S
    except (ValueError, *JSON_ERRORS):
        raise KubeconfigError(tr("The id-token is not a valid JWT."), tr("Log in again.")) from None


def find_token_endpoint(settings: Mapping[str, str], abort: Abort) -> str:
    """Return the URL at which the issuer refreshes tokens. Raises LoginError, also without a refresh token."""
    if not settings.get("refresh-token"):
        raise _error(tr("The kubeconfig has no valid id-token, and no refresh-token."))
    url = settings["idp-issuer-url"].removesuffix("/") + "/.well-known/openid-configuration"
    for _ in range(MAX_REDIRECTS):
        response = _request(settings, url, abort)
        if not response.location:
            break
        url = urljoin(url, response.location)
    return _decode(response, _Discovery, url).token_endpoint


def refresh_id_token(config: ContextConfig, endpoint: str, abort: Abort, now: float) -> str:
    """Return a new ID token, and save it. Raises LoginError and KubeconfigError.

    An issuer may accept each refresh token only once. So it is sent only if its successor can be saved, and only if no
    other program has used it meanwhile.
    """
    path = config.user_file
    with refreshing(path):
        settings = read_provider(path, config.user_name)
        if refresh_time(settings.get("id-token")) > now:
            return settings["id-token"]
        try:
            tokens = _request_tokens(settings, endpoint, abort)
        except LoginError:
            abort.wait(KUBECTL_SAVE_S)
            token = read_provider(path, config.user_name).get("id-token", "")
            if refresh_time(token) > now:
                return token
            raise
        save_tokens(path, config.user_name, tokens)
        return tokens["id-token"]


def _request_tokens(settings: Mapping[str, str], endpoint: str, abort: Abort) -> dict[str, str]:
    """Return the new settings. As in kubectl, the client's secret is tried in the header, and then in the form."""
    client, secret, refresh_token = (
        settings.get(key) or "" for key in ("client-id", "client-secret", "refresh-token")
    )
    register_secrets(secret, refresh_token)
    form = {"grant_type": "refresh_token", "refresh_token": refresh_token}
    identity = Identity(basic(quote_plus(client), quote_plus(secret)))
    response = _request(settings, endpoint, abort, form, identity.authorization)
    if response.status >= 300:
        response = _request(settings, endpoint, abort, form | {"client_id": client, "client_secret": secret})
    tokens = _decode(response, _Tokens, endpoint)
    if response.status >= 300 or not tokens.id_token:
        reason = tokens.error or f"HTTP {response.status}"
        raise _error(tr("The OIDC issuer returned no ID token: {reason}.", reason=reason))
    return {"id-token": tokens.id_token, "refresh-token": tokens.refresh_token or refresh_token}


def _request(
    settings: Mapping[str, str],
    url: str,
    abort: Abort,
    form: Mapping[str, str] | None = None,
    authorization: str = "",
) -> _Response:
    headers = {"Authorization": authorization} if authorization else {}
    payload = None
    if form:
        headers["Content-Type"] = "application/x-www-form-urlencoded"
        payload = urlencode({name: value for name, value in form.items() if value}).encode()
    request = Request("POST" if form else "GET", url, headers, TIMEOUT_S, TIMEOUT_S, payload)
    try:
        return _send(request, _authority(settings), abort)
    except NETWORK_ERRORS as error:
        raise _error(
            tr(
                "The connection to {server} failed: {error}.",
                server=url,
                error=describe_failure(root_cause(error)),
            ),
            tr("Check idp-issuer-url and idp-certificate-authority in the kubeconfig."),
        ) from None


def _send(request: Request, authority: bytes, abort: Abort) -> _Response:
    """Send a request whose target is a whole URL. Raises NETWORK_ERRORS."""
    url = request.target
    if not url.startswith(("http://", "https://")):
        raise BadResponseError(tr("it is not an HTTP URL"))
    parts = split_url(url, "idp-issuer-url", "https")
    proxy = proxy_for(url, "", os.environ)
    tls = trusting_context(authority, "idp-certificate-authority") if parts.scheme == "https" else None
    if tls or not proxy:
        request = msgspec.structs.replace(
            request, target=parts._replace(scheme="", netloc="").geturl() or "/"
        )
    with open_pool(url, proxy, tls, "") as pool, closing(send(pool, request, abort)) as exchange:
        body = b""
        for chunk in exchange.chunks():
            body += chunk
            if len(body) > BODY_LIMIT:
                raise BadResponseError(tr("The response is too large"))
        return _Response(exchange.response.status, exchange.response.get_redirect_location() or "", body)


def _authority(settings: Mapping[str, str]) -> bytes:
    key = "idp-certificate-authority"
    try:
        return decode_base64(settings.get(f"{key}-data") or "") or read_named_file(key, settings.get(key, ""))
    except ValueError as error:
        raise KubeconfigError(tr("{key}-data is not base64: {error}.", key=key, error=error)) from None


def _decode(response: _Response, kind: type[T], url: str) -> T:
    try:
        return json_decoder(kind).decode(response.body)
    except JSON_ERRORS:
        raise _error(
            tr(
                "The OIDC issuer sent an unexpected response: HTTP {status} for {url}.",
                status=response.status,
                url=url,
            )
        ) from None


def _error(problem: str, next_step: str = "") -> LoginError:
    return LoginError(problem, next_step or tr("Log in again."), title=tr("The login has expired"))
