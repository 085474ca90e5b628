"""Note the fields of the objects on a path that differ or have no effect."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.gateways.pods import gateway_of
from ko_tui.backend.network.settings.effects import inherited_settings, object_settings, unmet_settings
from ko_tui.backend.network.settings.fields import FieldEffect, Setting
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.ovn.object_ref import ObjectRef


class UnmetSetting(Fault, frozen=True):
    """A field of an object on the path differs from OVN, or has no effect."""

    key = "setting"
    severity: Severity
    title: str
    owner: ObjectRef | None
    field: str
    effect: str


def with_unmet_settings(cluster: Cluster, result: Connection, *, ovn_only: bool) -> Connection:
    """Return a connection with a note for each such field of its pods, Subnets, Service and gateways."""
    model = Model(cluster, is_narrow=True, budget=Budget()) if ovn_only else current_model(cluster)
    plans = [leg.plan for leg in result.path.all_legs]
    ends = {
        end.key: end for plan in plans for end in (plan.client, plan.source, plan.service, plan.destination)
    }
    settings = (setting for end in ends.values() for setting in read_or([], _settings_of, model, end))
    return result.noting(*dict.fromkeys(_note(setting) for setting in settings if setting.is_unmet))


def _settings_of(model: Model, end: Endpoint) -> list[Setting]:
    if end.kind == "service":
        service = model.object(Service, f"{end.namespace}/{end.name}")
        if service and service.has_session_affinity:  # missing rows of its other fields would change the path
            return object_settings(model, service)
        return unmet_settings(model, service) if service else []
    pod = model.object(Pod, end.pod_key) if end.namespace else None
    if pod is None:
        return []
    items = filter(None, (gateway_of(model, pod), pod))
    return [
        *(setting for item in items for setting in unmet_settings(model, item)),
        *inherited_settings(model, end),
    ]


def _note(setting: Setting) -> Finding:
    severity = Severity.WARNING if setting.effect is FieldEffect.DIFFERS else Severity.INFO
    return Finding.of(
        UnmetSetting(severity, setting.sentence, setting.owner, setting.field, setting.effect.value)
    )
