"""``whois`` finds an owner without listing all pods, and gives the answer of the whole index."""

import pytest

from ko_tui.backend.commands.whois.owners import read_index
from ko_tui.backend.commands.whois.query import whois
from tests.lab.sessions import opened_session
from tests.support.lab.running import RunningLab

pytestmark = [pytest.mark.lab, pytest.mark.taped]
WITHOUT_OWNER = ("10.16.200.200", "10.16.0.0", "198.51.100.7")


def lists_of_all_pods(lab: RunningLab) -> int:
    return sum(
        item.path == "/api/v1/pods" and "Selector" not in item.query
        for item in lab.audit
        if item.verb == "list"
    )


def test_every_address_and_name_has_the_same_answer(running_lab: RunningLab) -> None:
    with opened_session(running_lab) as whole, opened_session(running_lab) as small, small.question():
        owners = read_index(whole).owners
        addresses = {text for owner in owners for text in (*owner.addresses, owner.mac) if text}
        names = {text for owner in owners if owner.namespace for text in (owner.name, owner.key) if text}
        assert len(addresses) > 40
        behind_nat = {owner.key for owner in owners if owner.inner}
        before = lists_of_all_pods(running_lab)
        for text in sorted(addresses | (names - behind_nat) | set(WITHOUT_OWNER)):
            assert whois(small, text) == whois(whole, text)
        assert lists_of_all_pods(running_lab) == before
        for text in filter(None, behind_nat):
            assert whois(small, text) == whois(whole, text)
