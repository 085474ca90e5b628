"""Finding the endpoints that match what is typed into a field."""

from collections.abc import Iterable, Sequence

lazy from rapidfuzz import fuzz, process

from ko_tui.backend.model.names.syntax import with_key_prefix
from ko_tui.ovn.packet import is_address
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.choice_list import MAX_CHOICES, ChoiceItem
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint

MAX_RANKED = 2000
MIN_SIMILARITY = 70  # of 100, for an endpoint to be offered although it does not contain the text
_KIND_LABELS = {"service": N_("Service"), "node": N_("node"), "vm": N_("VM"), "attachment": N_("NIC")}


class EndpointMatcher:
    """Finds endpoints by key, or by a part of their name, address or node. Create it in a thread.

    With ``sources``, the methods return only endpoints that can send packets.
    """

    def __init__(self, endpoints: Sequence[Endpoint] = ()) -> None:
        self.endpoints = endpoints
        self._by_key = {endpoint.key: endpoint for endpoint in endpoints}
        self._by_display_key = {endpoint.display_key: endpoint for endpoint in endpoints}
        self.services = [endpoint for endpoint in endpoints if endpoint.kind == "service"]
        self._by_address: dict[str, list[Endpoint]] = {}
        for endpoint in endpoints:
            if endpoint.kind == "node" or (_can_trace(endpoint, False) and not endpoint.host_network):
                for address in endpoint.ips:
                    self._by_address.setdefault(address, []).append(endpoint)
        self._search_texts = [_search_text(endpoint) for endpoint in endpoints]
        self._last_query: tuple[str, bool] | None = None
        self._last_matches: list[Endpoint] = []

    def find(self, text: str, namespace: str = "default") -> Endpoint | None:
        """Return the endpoint that has exactly this name, with or without its namespace."""
        text = text.strip().replace("node//", "node/")
        text = text if text in self._by_key else with_key_prefix(text)
        if text.startswith("svc/"):
            name = text.partition("/")[2]
            return self._by_key.get(f"svc/{name}" if "/" in name else f"svc/{namespace}/{name}")
        qualified = text if "/" in text else f"{namespace}/{text}"
        return self._by_key.get(text) or self._by_key.get(qualified) or self._by_display_key.get(qualified)

    def owner(self, address: str, client: Endpoint | None = None) -> Endpoint | None:
        """Return the only endpoint that has an address; for a ``client``, the only one outside of other VPCs."""
        owners = self._by_address.get(address, ())
        owners = [each for each in owners if client is None or each.vpc in ("", client.vpc)]
        return owners[0] if len(owners) == 1 else None

    def is_meant(self, text: str, choices: Sequence[ChoiceItem]) -> bool:
        """Return whether the first choice completes a text. A similar name does not, nor ``db-10`` for ``db-1``."""
        words = text.lower().split()
        if not (words and choices):
            return False
        endpoint = self._by_key[choices[0].value]
        rest = endpoint.key.lower().partition(words[-1])[2]
        is_other_replica = words[-1][-1].isdecimal() and rest.isdecimal()
        return all(word in _search_text(endpoint) for word in words) and not is_other_replica

    def matching(self, text: str, *, sources: bool) -> list[Endpoint]:
        """Return the endpoints that have the address ``text``, or that contain each of its words."""
        if self._last_query != (text, sources):
            self._last_query = (text, sources)
            self._last_matches = self._traceable(self._matching_indexes(text.lower().split()), sources)
        return self._last_matches

    def choices(self, text: str, *, sources: bool) -> list[ChoiceItem]:
        """Return the matching endpoints, best first; if there are none, similar ones."""
        words = text.lower().split()
        matches = self.matching(text, sources=sources)
        if words:
            matches = matches or self._traceable(self._similar_indexes(" ".join(words)), sources)
            matches = sorted(matches[:MAX_RANKED], key=lambda endpoint: _rank(endpoint, words[0]))
        return [_choice(endpoint) for endpoint in matches[:MAX_CHOICES]]

    def _matching_indexes(self, words: list[str]) -> list[int]:
        if len(words) == 1 and is_address(words[0]):
            return [index for index, endpoint in enumerate(self.endpoints) if words[0] in endpoint.ips]
        return [index for index, text in enumerate(self._search_texts) if all(word in text for word in words)]

    def _similar_indexes(self, text: str) -> list[int]:
        similar = process.extract(
            text,
            self._search_texts,
            scorer=fuzz.partial_ratio,
            limit=MAX_CHOICES,
            score_cutoff=MIN_SIMILARITY,
        )
        return [index for _, _, index in similar]

    def _traceable(self, indexes: Iterable[int], sources: bool) -> list[Endpoint]:
        endpoints = (self.endpoints[index] for index in indexes)
        return [endpoint for endpoint in endpoints if _can_trace(endpoint, sources)]


def _can_trace(endpoint: Endpoint, as_source: bool) -> bool:
    if endpoint.kind == "service":
        return not as_source and bool(endpoint.ips)
    return not endpoint.why_untraceable


def _search_text(endpoint: Endpoint) -> str:
    return f"{endpoint.key} {' '.join(endpoint.ips)} {endpoint.node} {endpoint.display_key}".lower()


def _rank(endpoint: Endpoint, word: str) -> tuple[int, int]:
    """Return the sort key: exact matches, then prefixes, then parts of the name; short names first."""
    name = endpoint.name.lower()
    key = endpoint.key.lower()
    if word in (name, key, *endpoint.ips):
        return (0, endpoint.host_network)  # a node before the pods that share its address
    if name.startswith(word) or key.startswith(word):
        return (1, len(name))
    return (2 if word in name else 3, len(name))


def _choice(endpoint: Endpoint) -> ChoiceItem:
    kind = tr(_KIND_LABELS.get(endpoint.kind, ""))
    node = endpoint.node if endpoint.kind != "node" else ""
    summary = "  ".join(filter(None, [kind, ", ".join(endpoint.ips), node]))
    if endpoint.ports:
        summary += "  " + ", ".join(port.split(" ")[0] for port in endpoint.ports)
    return ChoiceItem(endpoint.key, endpoint.display_key, summary)
