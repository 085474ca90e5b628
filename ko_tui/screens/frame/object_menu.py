"""What can be done with an object, whichever screen names it."""

import shlex
from collections.abc import Callable, Iterator, Sequence
from functools import partial

from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, text_lines
from ko_tui.screens.registry import make_screen
from ko_tui.texts.i18n import tr
from ko_tui.widgets.menu import Action, ActionGroup, Menu
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.kinds.registry import KINDS
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.model.names.kinds import kubernetes_owner
lazy from ko_tui.backend.model.names.lookup import find_endpoint
lazy from ko_tui.errors import KoError
lazy from ko_tui.ovn.object_ref import ObjectRef
lazy from ko_tui.ovn.packet import split_port
lazy from ko_tui.screens.frame.base import BaseScreen
lazy from ko_tui.screens.frame.object_facts import read_facts
lazy from ko_tui.screens.pods.filter import PodFilter

_ENDPOINT_PREFIXES = {"Pod": "", "Node": "node/", "Service": "svc/"}


def _kubernetes_object(ref: ObjectRef) -> ObjectRef:
    """Return the owner of a northbound row if it has one; otherwise ``ref``."""
    return kubernetes_owner(ref) or ref


def _endpoint_key(ref: ObjectRef) -> str:
    return _ENDPOINT_PREFIXES[ref.kind] + ref.path if ref.kind in _ENDPOINT_PREFIXES else ""


def object_title(ref: ObjectRef) -> str:
    """Return a text such as ``NetworkPolicy prod/np1``; for a northbound row, that of its owner."""
    ref = _kubernetes_object(ref)
    return f"{ref.kind} {ref.path or ref.uuid[:8]}".strip()


class ObjectMenu:
    """Returns the menu of an object. ``note`` is how it relates to the selected row. Its facts are read once shown."""

    def __init__(self, screen: BaseScreen, ref: ObjectRef, note: str = "") -> None:
        self._screen = screen
        self._ref = ref
        self._note = note
        self._lines: Callable[[int], Sequence[Line]] | None = None

    def __call__(self) -> Menu:
        return Menu(object_title(self._ref), list(object_actions(self._screen, self._ref)), self._facts)

    def _facts(self, width: int) -> list[Line]:
        if self._lines is None:
            self._lines = lambda _: text_lines(tr("loading") + glyphs().ellipsis, tone="dim")
            self._screen.run_task("object-facts", self._read, self._show, on_error=self._show_error)
        return [*text_lines(self._note), *self._lines(width)]

    def _read(self, session: Cluster, cancel: Cancel) -> Callable[[int], Sequence[Line]]:
        ref = _kubernetes_object(self._ref)
        return read_facts(ref, _endpoint_key(ref), session, cancel) if ref.name else lambda _: ()

    def _show(self, lines: Callable[[int], Sequence[Line]]) -> None:
        self._lines = lines
        self._screen.menus.update()

    def _show_error(self, error: KoError) -> None:
        self._show(lambda _: text_lines(tr("Its details were not read: {why}", why=error.what), tone="warn"))


class ObjectMenus:
    """The menus of the rows of a list that stand for objects. That of the selected row keeps its facts."""

    def __init__(self, screen: BaseScreen) -> None:
        self._screen = screen
        self._last: tuple[ObjectRef, str, ObjectMenu] | None = None

    def of(self, ref: ObjectRef, note: str) -> Menu:
        """Return the menu of an object. Its facts are read again each time that it is opened."""
        if self._last is None or self._last[:2] != (ref, note) or not self._screen.menus.is_open:
            self._last = ref, note, ObjectMenu(self._screen, ref, note)
        return self._last[2]()


def object_row(screen: BaseScreen, ref: ObjectRef, note: str = "") -> Action:
    """Return an action that leads to an :class:`ObjectMenu`."""
    beside: Line = [(note, "dim")] if note else ()
    return Action(
        object_title(ref), note=beside, submenu=ObjectMenu(screen, ref, note), group=ActionGroup.RELATED
    )


def open_object_menu(screen: BaseScreen, find: Callable[[Cluster], ObjectRef | None]) -> None:
    """Find an object in a thread, and open its menu."""

    def show(ref: ObjectRef | None) -> None:
        if ref is None:
            screen.notices.warn(tr("Its object was not found."))
        else:
            screen.menus.open_row(ObjectMenu(screen, ref))

    screen.run_task(
        "object", lambda session, _: find(session), show, label=tr("finding the object"), opens_screen=True
    )


def object_actions(screen: BaseScreen, ref: ObjectRef, endpoint: str = "") -> Iterator[Action]:
    """Yield the actions for a Kubernetes object or a northbound row. ``endpoint`` names one NIC of a pod."""
    ref = _kubernetes_object(ref)
    endpoint = endpoint or _endpoint_key(ref)
    if ref.kind.endswith(("NetworkPolicy", "SecurityGroup")):
        yield Action(tr("Show its rules and pods"), partial(open_policy, screen, ref))
    if ref.kind in KINDS and ref.kind != "Namespace":
        why = shlex.join(["why", endpoint or f"{ref.kind}/{ref.path}"])
        yield Action(
            tr("Check its setup, events and logs (why)"), partial(screen.run_line, why), Shortcut.WHY
        )
    yield from _jumps(screen, ref, endpoint)
    if ref.kind in KINDS or ref.uuid or "_" in ref.kind:
        text = tr("Show its YAML") if ref.kind in KINDS else tr("Show its database row")
        yield Action(text, partial(screen.inspector.open_object, ref), Shortcut.OBJECT)
    if ref.kind in KINDS and ref.kind != "Namespace":
        yield changes_action(screen, tr("Show the changes that affect it"), ref)


def changes_action(screen: BaseScreen, text: str, ref: ObjectRef) -> Action:
    """Return an action that lists the changes of a Kubernetes object."""
    show = partial(screen.navigator.begin_visit, "changes", shlex.quote(f"{ref.kind}/{ref.path}"))
    return Action(text, show, group=ActionGroup.INSPECT)


def _jumps(screen: BaseScreen, ref: ObjectRef, endpoint: str) -> Iterator[Action]:
    jump = screen.navigator.jump
    if endpoint and ref.kind != "Service":
        yield Action(tr("Trace from it"), partial(jump, "trace", f"from {endpoint}"), Shortcut.TRACE)
    if endpoint:
        yield Action(tr("Trace to it"), partial(jump, "trace", f"to {endpoint}"), Shortcut.TRACE_TO)
    if rows := rows_of(ref.kind, ref.path):
        text = tr("Show it in Pods") if ref.kind in ("Pod", "Service") else tr("List its pods")
        yield Action(text, partial(screen.navigator.open_above, "pods", rows), group=ActionGroup.INSPECT)
    if endpoint or ref.kind in ("Subnet", "Vpc"):
        flows = partial(_open_flows, screen, endpoint) if endpoint else partial(jump, "flows", ref.name)
        yield Action(tr("Show its logical flows"), flows, Shortcut.LOGICAL_FLOWS)
    if ref.kind == "Node":
        yield Action(tr("Show its OpenFlow flows"), partial(jump, "openflow", ref.name), Shortcut.OPENFLOW)
        yield logs_action(screen, tr("Follow its logs"), ref.name)


def _open_flows(screen: BaseScreen, key: str) -> None:
    """Open the flows of an endpoint in its own switch: a pod in another VPC may have the same address."""

    def find(session: Cluster, _cancel: Cancel) -> str:
        return f"{find_endpoint(session, key, '').switch} /{key}".strip()

    jump = partial(screen.call_next, screen.navigator.jump, "flows")
    screen.run_task("jump", find, jump, label=tr("looking for its datapath"), opens_screen=True)


def logs_action(screen: BaseScreen, text: str, subject: str, port: str = "") -> Action:
    """Return an action that follows logs; see NodeLogsScreen for ``subject`` and ``port``."""
    return Action(
        text, lambda: screen.app.push_screen(make_screen("logs", screen.mode, subject, port)), Shortcut.LOGS
    )


def rows_of(kind: str, path: str) -> str:
    """Return the filter of Pods that lists an object or its pods; "" for a kind that has no rows."""
    namespace, _, name = path.rpartition("/")
    filters = {
        "Node": PodFilter(node=name),
        "Subnet": PodFilter(subnet=name),
        "Vpc": PodFilter(vpc=name),
        "Namespace": PodFilter(namespace=name),
        "Pod": PodFilter(namespace, name=name),
        "Service": PodFilter(namespace, kind="svc", name=name),
        "Backend": PodFilter(text=split_port(path)[0]),
    }
    return str(filters.get(kind, ""))


def open_policy(screen: BaseScreen, policy: ObjectRef) -> None:
    """Open a network policy or a security group, with its rules and pods."""
    screen.app.push_screen(make_screen("sg" if policy.kind == "SecurityGroup" else "netpol", policy))
