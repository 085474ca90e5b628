"""The catalogue is complete: every stage, register, field and action of every release."""

import json
import re

import pytest

from docs.ovn_for_humans import document
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.openflow.tables import openflow_table
from ko_tui.ovn.explain.values import describe_value
from ko_tui.ovn.language import action_parser, symbols
from ko_tui.ovn.language.action_forms import ALL_FORMS
from ko_tui.ovn.layout.register_layout import register_data
from ko_tui.ovn.layout.registers import find_register
from ko_tui.ovn.layout.releases import infer_version, releases, stage_at, stages_at
from ko_tui.ovn.versions import KNOWN, nearest
from ko_tui.texts.catalog import read_texts
from ko_tui.texts.i18n import pick_language, translate
from tests.support.folders import FIXTURES, ROOT
from tests.unit.explain_fixtures import table_rows

MACRO = re.compile(r"(?:x{0,2}reg\d+|flags)(?:\[[\d.]+\])?")


def test_every_stage_of_every_release_has_all_its_texts():
    names = {row[4] for row in table_rows("stages.tsv")}
    assert len(names) > 90
    for name in names:
        entry = read_texts("ovn/stages").get(name)
        assert entry, name
        assert set(entry) - {"kube_ovn", "trouble"} == {"title", "group", "summary", "why"}
        for note in (entry.get("kube_ovn", ""), entry.get("trouble", "")):
            assert not note.startswith(("None", "No rows", "Rare.", "As for", "Same as")), (
                f"{name}: omit {note!r}"
            )
        assert all(text.strip() for text in entry.values()), name


def test_the_parser_of_actions_knows_the_last_table_of_every_release():
    """A release with a longer pipeline also needs its length in action_parser.py."""
    for release in releases():
        for pipeline, stages in release.tables.items():
            direction = pipeline.partition("_")[2]
            action = f"next(pipeline={direction}, table={len(stages) - 1});"
            assert action_parser.parse(action, version=release.version, pipeline=direction)


def test_every_symbol_of_every_release_has_a_text():
    names = set(json.loads((FIXTURES / "explain" / "names.json").read_text())["symbols"])
    for version in KNOWN:
        names |= set(symbols.table(version))
    assert len(names) > 130
    for name in names:
        family = name.rstrip("0123456789")
        entry = read_texts("ovn/fields").get(family if family in ("reg", "xreg", "xxreg") else name)
        assert entry and entry["title"] and entry["meaning"], name


def test_every_predicate_and_flag_can_be_said_both_ways():
    for version in KNOWN:
        for name, symbol in symbols.table(version).items():
            if symbol.kind == "predicate" or (symbol.kind == "subfield" and symbol.width == 1):
                text = meaning_of("fields", name)
                assert text and text.yes and text.no, name


def test_every_action_of_every_release_has_a_text():
    names = {"assignment", "exchange", *ALL_FORMS}
    assert len(names) > 70
    for name in names:
        entry = read_texts("ovn/actions").get(name)
        assert entry and entry["title"] and entry["meaning"], name


def test_every_register_is_found_where_its_release_keeps_it():
    heading = (FIXTURES / "explain" / "registers.tsv").read_text().splitlines()[0].split("\t")
    checked = 0
    for row in table_rows("registers.tsv"):
        for build, place in zip(heading[1:], row[1:], strict=True):
            found = MACRO.match(place)
            if not found:
                continue
            version = nearest(build.lstrip("v"))
            entry = register_data()[row[0]]
            stage = (entry.get("stages") or ["ls_" if entry["scope"] == "switch" else ""])[0]
            scope = entry["scope"]
            register = find_register(found[0], version=version, scope=scope, stage=stage)
            assert register is not None, (row[0], build, place)
            text = meaning_of("registers", row[0])
            assert text and text.title and text.meaning
            checked += 1
    assert checked > 500


@pytest.mark.parametrize(
    ("flag", "config", "environ", "wanted"),
    [
        ("", "", {}, "en"),
        ("zh", "en", {"LANG": "en_US.UTF-8"}, "zh"),
        ("", "zh", {"LANG": "en_US.UTF-8"}, "zh"),
        ("", "", {"LANG": "zh_CN.UTF-8"}, "zh"),
        ("", "", {"LC_ALL": "C", "LANG": "zh_CN.UTF-8"}, "en"),
        (None, None, {"LANG": "de_DE.UTF-8"}, "en"),
    ],
)
def test_language_is_picked_from_flag_then_configuration_then_locale(flag, config, environ, wanted):
    assert pick_language(flag, config, environ) == wanted


def test_a_register_means_another_thing_on_a_router_and_in_another_release():
    def key(name, version, stage):
        found = find_register(name, version=version, stage=stage)
        return found.key if found else None

    assert key("reg0[7]", "25.03", "ls_in_acl_eval") == "REGBIT_ACL_HINT_ALLOW_NEW"
    assert key("reg0", "25.03", "lr_in_arp_resolve") == "REG_NEXT_HOP_IPV4"
    assert key("reg0", "22.03", "lr_in_dnat") == "ROUTER_VIP_IPV4"
    assert key("reg1", "24.03", "lr_in_ip_routing") == "REG_SRC_IPV4"
    assert key("reg5", "25.03", "lr_in_ip_routing") == "REG_SRC_IPV4"
    assert key("reg5", "24.03", "lr_in_ip_routing") is None
    assert key("reg9[16..31]", "24.03", "lr_in_dnat") == "REG_ORIG_TP_DPORT_ROUTER"
    assert key("reg9[16..31]", "25.03", "lr_in_policy") == "REG_POLICY_CHAIN_ID"
    assert key("reg8[17]", "23.03", "ls_in_acl") is None
    assert key("reg10[4]", "25.03", "") == "MLF_LOCAL_ONLY"


@pytest.mark.parametrize(
    ("kind", "value", "shown"),
    [
        ("hints", "5", "allow new, drop"),
        ("hints", "0", "none"),
        ("port", "53", "53 (DNS)"),
        ("port", "50000", "50000"),
        ("ipv4", "0x0a100004", "10.16.0.4"),
        ("ipv4", "10.16.0.4", "10.16.0.4"),
        ("ipv6", "1", "::1"),
        ("mac", "0x00000a3b4c5d", "00:00:0a:3b:4c:5d"),
        ("tier", "2", "2 (NetworkPolicy, security groups)"),
        ("bool", "1", "yes"),
        ("bool", "?", "?"),
        ("protocol", "17", "17 (UDP)"),
        ("ct_state", "0x21", "new|trk"),
        ("tcp_flags", "0x12", "syn|ack"),
        ("no such kind", "7", "7"),
    ],
)
def test_values_are_shown_as_a_person_says_them(kind, value, shown):
    assert describe_value(kind, value) == shown


def test_the_release_is_known_from_its_tables():
    rows = table_rows("stages.tsv")
    for build in {row[0] for row in rows}:
        pairs = [(row[4], int(row[3])) for row in rows if row[0] == build]
        wanted = nearest(build.lstrip("v"))
        # 22.12.2 and 23.03.1 have the very same tables: the newer one is taken.
        assert infer_version(pairs) in ({"22.12", "23.03"} if wanted == "22.12" else {wanted}), build
    assert infer_version([]) is None
    assert infer_version([("ls_in_from_the_future", 3)]) is None


def test_tables_are_numbered_as_in_the_release():
    newest = {
        "22.03": "v22.03.8",
        "25.03": "v25.03.3",
        "26.03": "v26.03.2",
        "23.03": "v23.03.1",
    }
    for _, build in newest.items():
        for row in table_rows("stages.tsv"):
            if row[0] == build:
                assert stage_at(nearest(build.lstrip("v")), f"{row[1]}_{row[2]}", int(row[3])) == row[4]
    assert stage_at("25.03", "switch_ingress", 99) == ""
    assert len(releases()) >= 10


def test_a_table_on_which_current_builds_differ_has_the_stages_of_both():
    listed: dict[tuple[str, int], dict[str, None]] = {}
    for build, datapath, pipeline, table, stage in table_rows("stages.tsv"):
        if build.startswith("v26.09"):
            listed.setdefault((f"{datapath}_{pipeline}", int(table)), {})[stage] = None
    assert sum(len(stages) > 1 for stages in listed.values()) == 10
    for place, stages in listed.items():
        assert stages_at("26.09", *place) == tuple(stages)
        assert stage_at("26.09", *place) == ("" if len(stages) > 1 else next(iter(stages)))


def test_openflow_tables_are_named():
    assert openflow_table(0).title.startswith("from the physical port")
    assert openflow_table(14, "25.03", router=False).stages == ("ls_in_pre_stateful",)
    assert openflow_table(45, "25.03", router=False).stages == ("ls_out_lookup_fdb",)
    assert openflow_table(40, "22.03", router=False).stages == ("ls_out_pre_acl",)
    assert not openflow_table(250).known


def test_the_page_is_current():
    page = ROOT / "docs" / "ovn-for-humans.md"
    assert page.read_text(encoding="utf-8") == document()


def test_a_text_without_a_translation_stays_english():
    assert translate("A new text.", "zh", "ovn/actions.drop.title") == "A new text."
    assert meaning_of("actions", "no_such_action") is None
