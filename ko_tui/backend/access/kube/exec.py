"""Run a command in a container over WebSocket (``v5.channel.k8s.io``, else ``v4``).

Closing the stream does not reliably end the remote process: the kubelet may leave it running until it writes to its
closed output. The OVN tools also ignore their own time limit and SIGTERM while their output is blocked. So every
command starts with ``timeout -k 2 N``, which kills it after N + 2 seconds.
"""

from __future__ import annotations

import base64
import math
import os
import time
from contextlib import suppress
from urllib.parse import quote, urlencode

from ko_tui.backend.access.kube.api_client import ApiClient, HttpRequest
from ko_tui.backend.access.kube.cancel import Abort
from ko_tui.backend.access.kube.connect import MIN_TIMEOUT_S
from ko_tui.backend.access.kube.credentials import Identity
from ko_tui.backend.access.kube.exec_errors import handshake_error, runtime_error, start_timeout
from ko_tui.backend.access.kube.exec_stream import V4, V5, ExecRequest, ExecStream, ExecTiming
from ko_tui.backend.access.kube.http import BadResponseError, HttpConnection, HttpResponse
from ko_tui.backend.access.kube.throttle import retry_delay
from ko_tui.backend.access.source import ApiUnavailableError, ExecCancelledError, ExecResult, wrapper_error
from ko_tui.i18n import tr

TIMEOUT_MARGIN_S = 2  # the limit in the pod is this much longer than that of the request


def run_exec(client: ApiClient, request: ExecRequest, abort: Abort, timing: ExecTiming) -> ExecResult:
    """Run a command to its end. Raises the errors of :mod:`ko_tui.backend.access.source`."""
    upgraded, started = _upgrade(client, request, abort, timing)
    deadline = started + request.timeout
    protocol = upgraded.headers.get("Sec-Websocket-Protocol", V4)
    try:
        stream = ExecStream(upgraded.connection, protocol, request, abort, timing, deadline)
        code = stream.run()
    finally:
        abort.attach(None)
        with suppress(OSError):
            upgraded.close()
    stderr = b"".join(stream.stderr)
    if code in (126, 127) and stderr.startswith(b"timeout: "):  # timeout(1) could not start the program
        raise runtime_error(stderr.decode("utf-8", "replace").removeprefix("timeout: ").strip())
    if code and stderr.startswith(b"nsenter: "):  # nor could nsenter(1), so the status is not the program's
        raise wrapper_error(code, stderr.decode("utf-8", "replace").strip())
    return ExecResult(b"".join(stream.stdout), stderr, code, (stream.ended_at - started) * 1000)


def with_time_limit(request: ExecRequest) -> list[str]:
    """Return the argv as it is sent: behind timeout(1), unless it already starts with that."""
    if request.argv[0] == "timeout":
        return list(request.argv)
    return ["timeout", "-k", "2", str(math.ceil(request.timeout) + TIMEOUT_MARGIN_S), *request.argv]


def _upgrade(
    client: ApiClient, request: ExecRequest, abort: Abort, timing: ExecTiming
) -> tuple[HttpResponse, float]:
    """Return the response that switches to WebSocket, and the time from which the command's time limit runs.

    Renews the credentials once on 401. A credential plugin, connecting, and the wait after a 429 do not count against
    the limit.
    """
    action = f"exec in {request.pod}"
    may_renew = True
    retries = 0
    seconds = max(MIN_TIMEOUT_S, min(timing.handshake, request.timeout))
    while True:
        identity = client.credentials.identity()
        connection = _connect(client, identity, seconds, abort)
        started = time.monotonic()
        response = _handshake(client, connection, identity, request, abort, seconds)
        if response.status == 101:
            return response, started
        body = client.read_body(response, action, abort)
        if (delay := retry_delay(response, retries)) is not None and not abort.wait(delay):
            retries += 1
        elif response.status == 401 and may_renew and client.credentials.renew(identity):
            may_renew = False
        else:
            raise handshake_error(response.status, body, action)


def _handshake(
    client: ApiClient,
    connection: HttpConnection,
    identity: Identity,
    request: ExecRequest,
    abort: Abort,
    seconds: float,
) -> HttpResponse:
    """Send the opening handshake (RFC 6455, section 4.1), and return the response."""
    headers = {
        "Connection": "Upgrade",
        "Upgrade": "websocket",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": base64.b64encode(os.urandom(16)).decode(),
        "Sec-WebSocket-Protocol": f"{V5}, {V4}",
    }
    try:
        connection.deadline = time.monotonic() + seconds
        return client.send(connection, identity, HttpRequest("GET", _exec_target(request), headers))
    except OSError as error:
        if abort.triggered:
            raise ExecCancelledError(tr("Cancelled before it started.")) from None
        if isinstance(error.__cause__ or error, TimeoutError):
            problem = tr(
                "The API server did not start the command in {pod} within {seconds:.2g} s.",
                pod=request.pod,
                seconds=seconds,
            )
            raise start_timeout(problem) from None
        if isinstance(error, BadResponseError):
            raise ApiUnavailableError(
                tr(
                    "The API server aborted the handshake of an exec in {pod}: {error}.",
                    pod=request.pod,
                    error=error,
                ),
                tr("A proxy may be blocking WebSocket connections."),
            ) from None
        raise client.network_error(error, abort) from None


def _connect(client: ApiClient, identity: Identity, seconds: float, abort: Abort) -> HttpConnection:
    """Return a connection to the API server. No kubelet is involved yet, so a failure is unrelated to the node."""
    try:
        return client.connect(identity, min(seconds, client.connect_timeout), abort)
    except OSError as error:
        if abort.triggered:
            raise ExecCancelledError(tr("Cancelled before it started.")) from None
        raise client.network_error(error, abort) from None


def _exec_target(request: ExecRequest) -> str:
    """Return the path and query of an exec."""
    pod = request.pod
    query = [("command", argument) for argument in with_time_limit(request)]
    if pod.container:
        query.append(("container", pod.container))
    query += [
        ("stdin", "true" if request.stdin else "false"),
        ("stdout", "true"),
        ("stderr", "true"),
        ("tty", "false"),
    ]
    path = f"/api/v1/namespaces/{quote(pod.namespace, safe='')}/pods/{quote(pod.name, safe='')}/exec"
    return f"{path}?{urlencode(query)}"
