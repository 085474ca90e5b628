"""The containers of a pod and their states, for ``views.Pod``."""

from __future__ import annotations

from msgspec import Struct

from ko_tui.backend.json_fields import Fields, entries_field, number_field, text_field
from ko_tui.util.regex import regex

_RELEASE = regex(r"v?(\d+)\.(\d+)\b")


class ContainerPort(Struct, frozen=True):
    name: str
    port: int
    protocol: str


class Container(Struct, frozen=True):
    name: str
    image: str
    ports: tuple[ContainerPort, ...]


class ContainerStatus(Struct, frozen=True):
    """The state of a container.

    ``state`` is "running", "waiting", "terminated" or "", and ``reason`` and ``message`` belong to it.
    ``exit`` is how it ended if it is terminated, and ``last_exit`` how the previous run ended, if there was one.
    """

    name: str
    ready: bool
    restarts: int
    state: str
    reason: str
    message: str
    last_exit: ContainerExit | None
    exit: ContainerExit | None = None
    started_at: str = ""

    @property
    def has_succeeded(self) -> bool:
        """Whether it has ended with status 0, as an init container must."""
        return self.exit is not None and self.exit.exit_code == 0


class ContainerExit(Struct, frozen=True):
    """How a run of a container ended. The times are RFC 3339, or ""."""

    reason: str
    exit_code: int | None
    message: str = ""
    started_at: str = ""
    finished_at: str = ""


def parse_container(entry: Fields) -> Container:
    ports = tuple(parse_container_port(port) for port in entries_field(entry, "ports"))
    return Container(text_field(entry, "name"), text_field(entry, "image"), ports)


def parse_container_port(entry: Fields) -> ContainerPort:
    protocol = text_field(entry, "protocol") or "TCP"
    return ContainerPort(text_field(entry, "name"), number_field(entry, "containerPort"), protocol)


def parse_container_status(entry: Fields) -> ContainerStatus:
    states = entry.get("state") or {}
    state = next((name for name in ("running", "waiting", "terminated") if name in states), "")
    details = states.get(state) or {}
    last = (entry.get("lastState") or {}).get("terminated")
    return ContainerStatus(
        name=text_field(entry, "name"),
        ready=bool(entry.get("ready")),
        restarts=number_field(entry, "restartCount"),
        state=state,
        reason=text_field(details, "reason"),
        message=text_field(details, "message"),
        last_exit=_parse_exit(last) if last else None,
        exit=_parse_exit(details) if state == "terminated" else None,
        started_at=text_field(details, "startedAt"),
    )


def _parse_exit(state: Fields) -> ContainerExit:
    texts = (text_field(state, name) for name in ("message", "startedAt", "finishedAt"))
    return ContainerExit(text_field(state, "reason"), state.get("exitCode"), *texts)


def image_tag(image: str) -> str:
    """Return the tag of ``[HOST[:PORT]/]NAME[:TAG][@DIGEST]``, or ""."""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[2]


def image_release(image: str) -> tuple[int, int] | None:
    """Return the release in the tag of an image, such as (1, 15), or None."""
    release = _RELEASE.match(image_tag(image))
    return (int(release[1]), int(release[2])) if release else None
