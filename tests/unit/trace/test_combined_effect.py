"""The effect on connections that take any of several paths."""

import pytest

from ko_tui.backend.paths.connection.explanation import combined_effect
from ko_tui.ovn.effects import Effect


@pytest.mark.parametrize(
    ("effects", "combined"),
    [
        ({Effect.BLOCKS}, Effect.BLOCKS),
        ({Effect.BLOCKS, Effect.STOPS}, Effect.STOPS),
        ({Effect.PASSES, Effect.BLOCKS}, Effect.STOPS_SOME),
        ({Effect.PASSES, Effect.STOPS_SOME}, Effect.STOPS_SOME),
        ({Effect.STOPS, Effect.MAY_STOP}, Effect.STOPS_SOME),
        ({Effect.PASSES, Effect.NOT_READ}, Effect.MAY_STOP),
        ({Effect.LEAVES, Effect.MAY_STOP}, Effect.MAY_STOP),
        ({Effect.PASSES, Effect.LEAVES}, Effect.LEAVES),
        ({Effect.PASSES, Effect.REWRITES}, Effect.PASSES),
    ],
)
def test_combined_effect(effects: set[Effect], combined: Effect) -> None:
    assert combined_effect(effects) is combined
