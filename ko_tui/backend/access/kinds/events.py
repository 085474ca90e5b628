"""A typed, read-only view of an Event, like those in ``views.py``."""

from ko_tui.backend.access.kinds.base import Part, TypedObject
from ko_tui.backend.access.source import EVENTS
from ko_tui.util.regex import regex

_WEBHOOK = regex(r'(?:admission|failed calling) webhook "[\w.-]+\.kube-ovn\.io"')
_PLUGIN = regex(r'plugin type="[\w.-]+"|RPC failed; request ip return|(?i:network ?plugin cni failed)')


class _Reporter(Part, frozen=True):
    component: str = ""


class _InvolvedObject(Part, frozen=True):
    api_version: str = ""
    kind: str = ""
    namespace: str = ""
    name: str = ""
    uid: str = ""


class Event(TypedObject, frozen=True):
    resource = EVENTS

    @property
    def reason(self) -> str:
        return self.raw.reason

    @property
    def message(self) -> str:
        """Its text; "" in a snapshot, except for Kube-OVN's errors and the warnings about its pods."""
        return self.raw.message

    @property
    def webhook_error(self) -> str:
        """The end of its text, from where it quotes a refusal or a failure of kube-ovn-webhook; or ""."""
        start = _WEBHOOK.search(self.message)
        return self.message[start.start() :] if start else ""

    @property
    def plugin_error(self) -> str:
        """The end of its text, from where it quotes an error of a CNI plugin; or ""."""
        start = _PLUGIN.search(self.message)
        return self.message[start.start() :] if start else ""

    @property
    def count(self) -> int:
        return self.raw.count or 1

    @property
    def last_seen(self) -> str:
        """When it last occurred (RFC 3339)."""
        return self.raw.last_timestamp or self.metadata.creation_timestamp

    @property
    def component(self) -> str:
        """The program that reported it."""
        return self._decode(self.raw.source or {}, _Reporter).component

    @property
    def object_kind(self) -> str:
        return self._involved.kind

    @property
    def object_group(self) -> str:
        """The API group of its object; "" for the core group."""
        return self._involved.api_version.rpartition("/")[0]

    @property
    def object_key(self) -> str:
        """``namespace/name`` of its object, or only the name of a cluster-scoped one."""
        return "/".join(filter(None, (self._involved.namespace, self._involved.name)))

    @property
    def object_uid(self) -> str:
        return self._involved.uid

    @property
    def _involved(self) -> _InvolvedObject:
        return self._decode(self.raw.involved_object or {}, _InvolvedObject)
