"""Find the rows that a field gives: run the writers with and without it, and look up the difference."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain

import msgspec
from msgspec.structs import replace

from ko_tui.backend.access.kinds.base import AddressOwner, NatRuleObject, TypedObject
from ko_tui.backend.access.kinds.nat_gateways import IptablesRule
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.links import links_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.row_subjects import ObjectRows
from ko_tui.backend.model.rows import address_set
from ko_tui.backend.network.gateways.pods import pod_rules, rules_of, running_gateway_pods
from ko_tui.backend.network.harm.notes import HarmlessDifference
from ko_tui.backend.network.policies.acls import AclSpec
from ko_tui.backend.network.policies.admin_policies import admin_policy_rows
from ko_tui.backend.network.policies.decoding import POLICY_KINDS, decode_policy
from ko_tui.backend.network.policies.network_policies import network_policy_rows
from ko_tui.backend.network.policies.security_groups import security_group_rows
from ko_tui.backend.network.policies.subnets import custom_acls, private_acls
from ko_tui.backend.network.policies.workloads import Workloads
from ko_tui.backend.network.policies.written_rows.acls import AclRule, acl_rows
from ko_tui.backend.network.policies.written_rows.infrastructure import AclRows
from ko_tui.backend.network.policies.written_rows.network_policies import policy_settings
from ko_tui.backend.network.services.balancers import written_vips
from ko_tui.backend.network.services.rows import indexed_slices
from ko_tui.backend.network.settings.fields import FieldEffect, Found, SetField, words_of
from ko_tui.backend.network.subnets.rows.effects import row_title
from ko_tui.backend.network.subnets.rows.expected import NETWORK_KINDS, start_reconciliation, written_rows
from ko_tui.backend.network.subnets.rows.keys import (
    PORT_GROUP,
    NetworkRowKey,
    attached_balancers,
    compared_values,
    find_rows,
)
from ko_tui.backend.network.writers.load_balancers import BALANCER
from ko_tui.backend.network.writers.reconciliation import STAND_IN_PREFIX
from ko_tui.backend.network.writers.service_backends import listed_backends
from ko_tui.backend.network.writers.services import service_vips
from ko_tui.backend.network.writers.topology_rows import SWITCH
from ko_tui.ovn.addresses import canonical_networks
from ko_tui.ovn.output.nat_rules import has_rule
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import split_port
from ko_tui.texts.i18n import abbreviate, tr
from ko_tui.util.decoders import json_decoder

_Rows = dict[str, bool]
"""A phrase for each row or value that an object should have, and whether it is there."""

MAX_SHOWN = 2


def effect_in_rows(field: SetField) -> Found | None:
    """Return whether the rows of a field exist; None if it gives none that are known. Raises KoError.

    A missing row differs only if the object's checks report harm: they know which rows may be absent.
    """
    given = _given_rows(field)
    missing = [row for row, exists in given.items() if not exists]
    if not missing:
        return Found(FieldEffect.IN_EFFECT, abbreviate(list(given), MAX_SHOWN, "; ")) if given else None
    is_wrong = isinstance(field.item, IptablesRule) or field.model.shared(
        _has_differences, ObjectRows.of(field.item)
    )
    text = tr("not found: {rows}", rows=abbreviate(missing, MAX_SHOWN, "; "))
    return Found(FieldEffect.DIFFERS if is_wrong else FieldEffect.NOT_CHECKED, text)


def _has_differences(model: Model, subject: ObjectRows) -> bool:
    problems = check_subjects(model, [subject, AclRows(subject.name, "", subject.kind)]).problems
    return any(not isinstance(problem, HarmlessDifference) for problem in problems)


def _given_rows(field: SetField) -> _Rows:
    """An item of a list is compared with the list before it, since the names of some rows have its index."""
    if "/" in field.key:
        return {}
    whole = field.item.raw.spec[field.key]
    if field.index is None:
        rows = _rows_with(field, whole)
        others = _rows_with(field, "distributed" if field.key == "gatewayType" else None)
    else:
        rows = _rows_with(field, whole[: field.index + 1])
        others = _rows_with(field, whole[: field.index])
    if removed := [row for row in others if row not in rows and field.value is False]:
        return {tr("without {row}", row=row): not others[row] for row in removed}
    own = {row: exists for row, exists in rows.items() if row not in others}
    return _rows_naming(field, rows) or ({} if field.key == "gateway" else own)


def _rows_naming(field: SetField, rows: _Rows) -> _Rows:
    """Return the rows with the value of a field, or with the address of the object that it names.

    The writers take some values from the status, or from a second field. Without a gateway, they write no rows.
    """
    if not isinstance(field.item, NatRuleObject) and field.key not in ("clusterIP", "clusterIPs", "gateway"):
        return {}
    values = words_of(field.text)
    for link in links_of(field.item):
        target = field.model.object(KINDS[link.kind], link.name) if link.field == field.key else None
        if isinstance(target, AddressOwner):
            values.update(
                address.partition("/")[0] for address in (*target.addresses, *target.inner_addresses)
            )
    words = {row: {part for word in words_of(row) for part in (word, *split_port(word))} for row in rows}
    return {row: exists for row, exists in rows.items() if values & words[row]}


def _rows_with(field: SetField, value: object) -> _Rows:
    spec = {key: each for key, each in (field.item.raw.spec | {field.key: value}).items() if each is not None}
    if not field.key.startswith("sessionAffinity"):  # its rows would count for each port and address too
        spec.pop("sessionAffinity", None)
    return field.model.shared(
        _rows_of, field.item.kind, msgspec.json.encode(replace(field.item.raw, spec=spec))
    )


def _rows_of(model: Model, kind: str, manifest: bytes) -> _Rows:
    item = KINDS[kind](json_decoder(KubeObject).decode(manifest))
    if isinstance(item, Service):
        return dict(_vips(model, item))
    if isinstance(item, IptablesRule):
        return dict(_gateway_rules(model, item))
    if kind in POLICY_KINDS:
        return dict(_policy_rows(model, item))
    return dict(_network_rows(model, item)) if kind in NETWORK_KINDS else {}


def _network_rows(model: Model, item: TypedObject) -> Iterator[tuple[str, bool]]:
    expected = written_rows(model, item)
    if expected is None:
        return
    for key, wanted in expected.rows.items():
        yield from _values(model, key, wanted)
    if isinstance(item, Subnet):
        yield from _switch_rows(model, item, expected.balancers)


def _values(model: Model, key: NetworkRowKey, wanted: Sequence[Row]) -> Iterator[tuple[str, bool]]:
    """Yield the values of a row. A MAC address that the controller chooses at random is left out."""
    rows = find_rows(model, key)
    actual = [compared_values(key.table, row) for row in rows]
    actual += [(model.row(BALANCER, row["_uuid"]) or {})["vips"] for row in rows if key.table == BALANCER]
    for row in wanted:
        for column, value in (compared_values(key.table, row) | row.get("vips", {})).items():
            if value and column != "enabled" and not value.startswith(STAND_IN_PREFIX):
                yield f"{row_title(key)} {column}={value}", any(each.get(column) == value for each in actual)


def _switch_rows(model: Model, subnet: Subnet, balancers: Sequence[str]) -> Iterator[tuple[str, bool]]:
    attached = attached_balancers(model, SWITCH, subnet.name)
    for name in balancers:
        yield row_title(NetworkRowKey(BALANCER, name)), model.uuid_of(BALANCER, name) in attached
    private = list(private_acls(subnet, ()))
    yield from _acls(
        model, model.named(SWITCH, subnet.name, ("acls",)), [*private, *custom_acls(subnet, private)]
    )


def _acls(model: Model, parent: Row | None, wanted: Iterable[AclSpec]) -> Iterator[tuple[str, bool]]:
    actual = {str(AclRule.of_row(row).canonical) for row in acl_rows(model, parent)}
    for acl in wanted:
        text = str(AclRule.of_spec(acl).canonical)
        if not acl.is_basic:
            yield f"ACL {text}", text in actual


def _policy_rows(model: Model, item: TypedObject) -> Iterator[tuple[str, bool]]:
    policy = decode_policy(item.kind, item.raw)
    workloads = Workloads(model, running_only=True)
    if item.kind == "SecurityGroup":
        rows = security_group_rows(policy, (), (), model.version, ())
    elif item.kind == "NetworkPolicy":
        rows = network_policy_rows(policy, workloads, policy_settings(model, policy))
    else:
        rows = admin_policy_rows(policy, workloads)
    for wanted in (each for each in rows.address_sets if each.addresses):
        actual = set(map(canonical_networks, address_set(model, wanted.name) or ()))
        text = f"${wanted.name}: {abbreviate(sorted(wanted.addresses), MAX_SHOWN)}"
        yield text, actual.issuperset(map(canonical_networks, wanted.addresses))
    for part in (rows, *rows.subgroups):
        yield from _acls(model, model.named(PORT_GROUP, part.port_group, ("acls",)), part.acls)


def _vips(model: Model, service: Service) -> Iterator[tuple[str, bool]]:
    work = start_reconciliation(model)
    affinity = service.has_session_affinity
    for entry in service_vips(work, service, listed_backends(work, service, indexed_slices(model, service))):
        if entry.targets and work.flags.enable_lb:
            written = written_vips(model, service.ovn_annotation("vpc"), entry)
            text = f"{entry.vip}/{entry.protocol.upper()} -> {abbreviate(entry.targets, MAX_SHOWN)}"
            yield text, any(set(each.backends.split(",")) == set(entry.targets) for each in written)
            if affinity:
                yield (
                    tr("session affinity for {vip}", vip=entry.vip),
                    any(each.has_affinity for each in written),
                )


def _gateway_rules(model: Model, item: IptablesRule) -> Iterator[tuple[str, bool]]:
    for pod in running_gateway_pods(model, item.status.gateway):
        for rule in rules_of(item):
            words = (*chain.from_iterable(rule.matches.items()), rule.target, *rule.to)
            yield " ".join(words), has_rule(pod_rules(model.cluster, pod, 4), rule)
