"""Background tasks leave time for keys."""

import sys

from ko_tui.screens.frame.tasks import short_switch_interval


def test_the_end_of_a_short_task_keeps_the_switch_interval_of_a_long_one() -> None:
    with short_switch_interval():
        interval = sys.getswitchinterval()
        with short_switch_interval():
            pass
        assert sys.getswitchinterval() == interval
