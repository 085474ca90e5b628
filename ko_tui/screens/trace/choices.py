"""The rows below the fields of the trace form: destinations, actions, earlier traces and endpoints."""

from collections.abc import Iterator, Sequence
from functools import partial

from ko_tui.backend.paths.trace.targets import API_NAMES, usual_targets
from ko_tui.screens.frame.form import FormScreen
from ko_tui.screens.registry import commands_of
from ko_tui.screens.trace.fields import ENDPOINT_FIELDS, TRANSPORT_FIELDS, values_of
from ko_tui.screens.trace.packet_form import PacketForm
from ko_tui.screens.trace.recent import recent_traces, recorded_traces
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.choice_list import ChoiceItem, matches_title
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.commands.trace.tried_destinations import TriedDestination, tried_destinations
lazy from ko_tui.backend.paths.trace.request import TraceRequest

MAX_TRIED = 10
_TITLES = {"gateway": N_("Gateway"), "dns": "DNS", "api": N_("API server"), "outside": N_("External address")}
_OTHER_NAMES = {"api": API_NAMES, "outside": ("internet",)}
_ACTIONS = ("more", "swap", "clear")  # an empty form has only the first


class FormChoices:
    """Lists the choices for what the fields hold. A ``destination`` has the value ``KEY PROTOCOL [PORT]``."""

    def __init__(self, screen: FormScreen, form: PacketForm) -> None:
        self._screen = screen
        self._form = form
        self._tried_by = ""  # the key of the source whose connections were requested
        self._tried: Sequence[TriedDestination] = ()

    def forget_tried(self) -> None:
        """Read the connections of the source again when they are next needed."""
        self._tried_by = ""

    def rows(self, field: str) -> tuple[str, list[ChoiceItem], int | None]:
        """Return the title, the rows and the index of the one to select, while a field is being edited."""
        form = self._form
        if form.is_partial(field):
            return self._matches(field)
        recent = recent_traces(self._screen)
        empty = form.empty_endpoint()
        if not empty:
            return (
                tr("Actions and other destinations"),
                [*self._namesakes(), *self._actions(), *self._offers(), *recent],
                None,
            )
        name = field if field in ENDPOINT_FIELDS and not form.fields[field].value else empty
        endpoints = self._screen.matcher.choices("", sources=name == "source")
        if name == "destination":
            return tr("Destinations"), [*self._offers(), *self._actions(), *recent, *endpoints], None
        recorded = recorded_traces(self._screen, self._screen.matcher)
        if form.fields["destination"].value or not (recent or recorded):
            return tr("Sources"), [*endpoints, *self._actions(), *recent], None
        title = tr("Recent and recorded traces") if recent else tr("Recorded traces")
        return title if recorded else tr("Recent traces"), [*recent, *recorded, *self._actions()], None

    def _matches(self, field: str) -> tuple[str, list[ChoiceItem], int | None]:
        text = self._form.fields[field].value
        matcher = self._screen.matcher
        matches = matcher.choices(text, sources=field == "source")
        is_meant = matcher.is_meant(text, matches)
        targets = [row for name, row in self._targets() if field == "destination" and _names(text, name)]
        if not (targets or is_meant):
            return tr("Similar names"), matches, None
        is_service = self._form.find(f"svc/{text}")  # as in a command, an object comes before a target
        rows = [*matches, *targets] if is_service else [*targets, *(matches if is_meant else ())]
        return matches_title(rows), rows, 0

    def _namesakes(self) -> list[ChoiceItem]:
        """Return the Service that has the name of the pod in To, if there is one."""
        service = self._form.find(f"svc/{self._form.fields['destination'].value}")
        if service is None:
            return []
        return [ChoiceItem(service.key, service.key, tr("the Service of the same name"), kind="destination")]

    def _source(self) -> Endpoint | None:
        text = self._form.fields["source"].value
        return self._form.find(text) or self._form.resolved.get(("source", text))

    def _targets(self) -> Iterator[tuple[str, ChoiceItem]]:
        if source := self._source():
            for name, request in usual_targets(source, self._screen.matcher.services):
                yield name, _destination(tr(_TITLES[name]), request)

    def _offers(self) -> list[ChoiceItem]:
        """Return the usual targets of the source, and then what else it has tried."""
        source = self._source()
        if source is None:
            return []
        if source.key != self._tried_by and self._screen.focused_field == "destination":
            self._tried_by = source.key
            self._screen.run_task("tried", partial(_read_tried, source), self._show_tried)
        offers = {self._identity(row): row for _, row in self._targets()}
        for tried in (each for each in self._tried if each.request.source == source.key):
            row = self._tried_row(tried)
            usual = offers.get(self._identity(row))
            if usual is None or tried.has_failed:
                offers[self._identity(row)] = row._replace(text=(usual or row).text)
        return list(offers.values())

    def _identity(self, row: ChoiceItem) -> tuple[str, ...]:
        """Return the same for a destination, whether it has the name or the address of its endpoint."""
        destination, *transport = row.value.split()
        owner = self._screen.matcher.owner(destination)
        return (owner.key if owner else destination, *transport)

    def _tried_row(self, tried: TriedDestination) -> ChoiceItem:
        session = self._screen.session
        states = (tr("in use"), tr("failing")) if session and session.live else (tr("recorded"), tr("failed"))
        owner = self._screen.matcher.owner(tried.request.destination, self._source())
        row = _destination(owner.display_key if owner else tried.request.destination, tried.request)
        about = f"{row.about}  {states[tried.has_failed]}"
        return row._replace(about=about, tone="bad" if tried.has_failed else "")

    def _show_tried(self, tried: Sequence[TriedDestination]) -> None:
        self._tried = tried[:MAX_TRIED]
        self._screen.update_form()

    def _actions(self) -> Iterator[ChoiceItem]:
        screen = self._screen
        has_end = any(self._form.fields[name].value for name in ENDPOINT_FIELDS)
        for command in commands_of(screen):
            if command.does in (_ACTIONS if has_end else _ACTIONS[:1]):
                keys = screen.ko.keys.keys[command.shortcut] if command.shortcut else [""]
                yield ChoiceItem(command.does, tr(command.summary), keys[-1], "accent", "action")
        yield ChoiceItem("help", tr("More actions"), "", "accent", "action")
        yield ChoiceItem("screens", tr("Go to another screen, or look up a name"), "", "accent", "action")


def _read_tried(source: Endpoint, session: Cluster, _cancel: Cancel) -> list[TriedDestination]:
    return tried_destinations(session, source)


def _names(text: str, target: str) -> bool:
    """Return whether a text begins a name of a target."""
    names = (target, _TITLES[target], tr(_TITLES[target]), *_OTHER_NAMES.get(target, ()))
    return any(name.lower().startswith(text.lower()) for name in names)


def _destination(title: str, request: TraceRequest) -> ChoiceItem:
    values = values_of(request)
    words = " ".join(values[name] for name in ("destination", *TRANSPORT_FIELDS)).strip()
    return ChoiceItem(words, title, words, kind="destination")
