"""The errors of a packet capture."""

from ko_tui.errors import ClusterError
from ko_tui.texts.i18n import N_


class CaptureFailed(ClusterError):
    """tcpdump failed in the pod, or its packets cannot be written."""

    title = N_("The capture failed")


class NoInterface(ClusterError):
    """The endpoint has no interface to capture on."""

    title = N_("No interface to capture on")
