"""Every type of subject. ``status`` checks them all."""

from __future__ import annotations

from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.model.object_subject import ObjectAudit, ObjectSubject
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.row_subjects import ObjectRows, RowBatch
from ko_tui.backend.network.control_plane.subject import (
    Central,
    Components,
    NorthboundRows,
    Northd,
    RaftCluster,
    Tables,
)
from ko_tui.backend.network.control_plane.unreached import Kubelets
from ko_tui.backend.network.nodes.foreign_flows import NodeDrops
from ko_tui.backend.network.nodes.kernel import NodeKernel
from ko_tui.backend.network.nodes.logs import NodeLogs
from ko_tui.backend.network.nodes.registration import ChassisHost
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.object_checks import AUDITS, TOPOLOGY
from ko_tui.backend.network.objects.subject import Outlier
from ko_tui.backend.network.ports.records import NicRecords
from ko_tui.backend.network.ports.subject import Nic, Port

CENTRAL_SUBJECTS = (RaftCluster, Northd, Central, Components, NorthboundRows)
CONTROL_PLANE = (*CENTRAL_SUBJECTS, Tables, Kubelets, RowBatch)


ALL_SUBJECTS: tuple[type[Subject], ...] = (
    *CONTROL_PLANE,
    NodeLogs,
    NodeKernel,
    NodeDrops,
    NodeSubject,
    ChassisHost,
    Nic,
    Port,
    ObjectSubject,
    *TOPOLOGY,
    *AUDITS,
    NicRecords,
)


def service_subjects(name: str) -> list[Subject]:
    """Return the subjects of the Service ``namespace/name``: the object, and its rows."""
    return [subject.named(Service, name) for subject in (ObjectAudit, Outlier, ObjectRows)]
