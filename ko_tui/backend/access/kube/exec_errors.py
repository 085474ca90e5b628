"""The exit code of a command in a pod, and the errors for a command that did not start."""

import re

from ko_tui.backend.access.kube.api_errors import (
    JSON_ERRORS,
    BadRequestError,
    StatusBody,
    parse_status,
    status_error,
)
from ko_tui.backend.access.source import (
    ApiUnavailableError,
    ContainerNotFoundError,
    ExecError,
    ExecTimeoutError,
    NotFoundError,
    PodUnreachableError,
    ProgramStartError,
    ProxyRefusalError,
)
from ko_tui.errors import KoError
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import json_decoder
from ko_tui.util.regex import regex

# Messages of the kubelet, containerd, CRI-O and runc.
_CANNOT_START = regex(
    "executable file not found|no such file or directory|permission denied|exec failed|exec format error"
    "|unable to start container process",
    re.IGNORECASE,
)
_NO_CONTAINER = regex(
    "container not found|unable to upgrade connection|is not valid for pod|not running|does not have a host assigned"
    "|cannot exec into a container in a completed pod|no such container|not created",
    re.IGNORECASE,
)
_NO_KUBELET = regex("dialing backend|error sending request")
_KUBELET_REQUEST = regex(r'error sending request: \w+ "[^"]*": ')  # its URL has the whole command


def exit_code(status_json: bytes) -> int:
    """Return the exit code in the data of the status channel. Raises ClusterError if the program never ran."""
    try:
        status = json_decoder(StatusBody).decode(status_json)
    except JSON_ERRORS:
        start = status_json[:200].decode("utf-8", "replace")
        raise ExecError(tr("The status of the command cannot be read: {shown!r}.", shown=start)) from None
    if status.status == "Success":
        return 0
    for cause in (status.details or {}).get("causes") or ():
        code = str(cause.get("message", ""))
        if cause.get("reason") == "ExitCode" and code.lstrip("-").isdecimal():
            return int(code)
    raise runtime_error(status.message or status.reason or tr("no reason was given"))


def runtime_error(message: str) -> ExecError | PodUnreachableError:
    """Return the error for a message of the container runtime."""
    if _NO_CONTAINER.search(message):
        return _container_not_found(message)
    if _CANNOT_START.search(message):
        return ProgramStartError(message, tr("The image of this container may not have the program."))
    return _kubelet_error(message) or ExecError(message)


def handshake_error(status: int, body: bytes, action: str) -> KoError:
    """Return the error for an HTTP error status in response to the WebSocket handshake."""
    error = status_error(status, body, action)
    if isinstance(error, NotFoundError):
        return _container_not_found(error.what)
    if isinstance(error, BadRequestError):
        return runtime_error(error.what)
    if not isinstance(error, ApiUnavailableError):
        return error
    if status in (403, 414):
        return ProxyRefusalError(error.what, error.next_step)
    message = parse_status(body).message
    if status == 500 and (_NO_CONTAINER.search(message) or _CANNOT_START.search(message)):
        return runtime_error(message)
    return _kubelet_error(error.what) or PodUnreachableError(error.what, error.next_step)


def _kubelet_error(message: str) -> PodUnreachableError | None:
    """Return the error if the API server cannot connect to the kubelet, or to a proxy in front of it."""
    if not _NO_KUBELET.search(message):
        return None
    next_step = tr(
        "The API server cannot reach the kubelet of the pod's node (TCP 10250): check kubectl get "
        "nodes, and the network between the two."
    )
    if request := _KUBELET_REQUEST.search(message):
        message = tr("No connection to the kubelet: {why}", why=message[request.end() :])
    return PodUnreachableError(message, next_step)


def start_timeout(problem: str) -> ExecTimeoutError:
    """Return the error for a command that did not start in time."""
    next_step = tr(
        "The kubelet of its node may be unresponsive. Check kubectl get nodes, kubectl describe node NODE."
        " If it is only slow, use --request-timeout."
    )
    return ExecTimeoutError(problem, next_step, begun=False)


def _container_not_found(message: str) -> ContainerNotFoundError:
    return ContainerNotFoundError(message, tr("The pod may have been replaced: refresh and try again."))
