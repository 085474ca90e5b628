"""The containers of a pod or of its template, and their states."""

from msgspec import field

from ko_tui.backend.access.kinds.base import Part
from ko_tui.util.regex import regex

_RELEASE = regex(r"v?(\d+)\.(\d+)\b")
_VERSION = regex(r"v?(\d+)\.(\d+)\.(\d+)\b")


class ContainerPort(Part, frozen=True):
    name: str = ""
    port: int = field(default=0, name="containerPort")
    protocol: str = "TCP"
    host_port: int = 0


class EnvironmentVariable(Part, frozen=True):
    name: str = ""
    value: str = ""


class Capabilities(Part, frozen=True):
    add: tuple[str, ...] = ()


class SecurityContext(Part, frozen=True):
    privileged: bool = False
    capabilities: Capabilities = Capabilities()
    run_as_user: int | None = None
    run_as_group: int | None = None


class VolumeMount(Part, frozen=True):
    mount_path: str = ""


class ProbeTarget(Part, frozen=True):
    host: str = ""
    port: int | str = 0


class ContainerProbe(Part, frozen=True):
    """A probe of the kubelet. One that runs a command has no target."""

    http_get: ProbeTarget | None = None
    tcp_socket: ProbeTarget | None = None
    grpc: ProbeTarget | None = None


class Container(Part, frozen=True):
    """A container. That of a listed or saved pod has no command, arguments, environment or mounts."""

    name: str = ""
    image: str = ""
    ports: list[ContainerPort] = []
    restart_policy: str = ""
    command: list[str] | None = None
    args: list[str] | None = None
    env: list[EnvironmentVariable] = []
    security_context: SecurityContext | None = None
    volume_mounts: tuple[VolumeMount, ...] = ()
    startup_probe: ContainerProbe | None = None
    readiness_probe: ContainerProbe | None = None
    liveness_probe: ContainerProbe | None = None


class ContainerState(Part, frozen=True):
    """Why a container waits, since when it runs, or how it ended. The times are RFC 3339, or ""."""

    reason: str = ""
    exit_code: int | None = None
    message: str = ""
    started_at: str = ""
    finished_at: str = ""


class _States(Part, frozen=True):
    running: ContainerState | None = None
    waiting: ContainerState | None = None
    terminated: ContainerState | None = None

    @property
    def details(self) -> ContainerState:
        return self.running or self.waiting or self.terminated or ContainerState()


class ContainerStatus(Part, frozen=True):
    """The status of a container. ``reason``, ``message`` and ``started_at`` belong to its current state."""

    name: str = ""
    ready: bool = False
    restarts: int = field(default=0, name="restartCount")
    current: _States = field(default=_States(), name="state")
    previous: _States = field(default=_States(), name="lastState")

    @property
    def state(self) -> str:
        """running, waiting, terminated or ""."""
        if self.current.running:
            return "running"
        if self.current.waiting:
            return "waiting"
        return "terminated" if self.exit else ""

    @property
    def reason(self) -> str:
        return self.current.details.reason

    @property
    def message(self) -> str:
        return self.current.details.message

    @property
    def started_at(self) -> str:
        return self.current.details.started_at

    @property
    def exit(self) -> ContainerState | None:
        """How it ended, if it is terminated."""
        return self.current.terminated

    @property
    def last_exit(self) -> ContainerState | None:
        """How the previous run ended, if there was one."""
        return self.previous.terminated

    @property
    def has_succeeded(self) -> bool:
        """Whether it has ended with status 0, as an init container must."""
        return self.exit is not None and self.exit.exit_code == 0


def image_tag(image: str) -> str:
    """Return the tag of ``[HOST[:PORT]/]NAME[:TAG][@DIGEST]``, or ""."""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[2]


def image_release(image: str) -> tuple[int, int] | None:
    """Return the release in the tag of an image, such as (1, 15), or None."""
    release = _RELEASE.match(image_tag(image))
    return (int(release[1]), int(release[2])) if release else None


def image_version(image: str) -> tuple[int, int, int] | None:
    """Return the version with its patch number in the tag of an image, such as (1, 15, 24), or None."""
    version = _VERSION.match(image_tag(image))
    return (int(version[1]), int(version[2]), int(version[3])) if version else None
