"""Options behind a colon, and keys that have no effect."""

from tests.integration.screens.conftest import Running, open_demo
from tests.support.saved import open_model


async def test_options_are_honoured(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        await driven.command("changes --json")
        await driven.sees('"schema"')
        await driven.press("escape")
        assert driven.app.current_mode == "pods"
        await driven.command("pods --problems -n vpc2")
        await driven.until(lambda: [end.key for end in driven.app.screen.table.shown()] == ["vpc2/tenant-b"])
        await driven.command("changes --since 12:00")
        await driven.sees("1 change since", "10.16.0.13:8080", "removed")
        assert not driven.app.screen.filter_text()


async def test_an_empty_list_of_problems_is_final_only_after_all_checks(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        reader = driven.app.screen.state_reader
        await driven.command("pods --problems -n kube-system")
        await driven.until(lambda: "findings" in reader.parts_read)
        await driven.sees("No problem so far.")
        reader.read("connections")  # the timing of the tests delays this part
        await driven.sees("No match for '--problems'.")


async def test_a_key_without_effect_says_why_and_the_guide_returns(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.press("x")
        await driven.sees("x has no effect here.")
        await driven.press("9")
        await driven.sees("The tabs are 1 to 4.")
        await driven.press("k", "j")
        await driven.sees("Tour 2/8")
