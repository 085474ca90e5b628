"""``_launch.py REPORT SECONDS COMMAND...``: run a command, and write its exit code, CPU time and peak memory as JSON.

The peak memory of a process starts at that of its parent. So the parent must be as small as this, not the lab.
"""

import json
import os
import signal
import sys


def main(report: str, seconds: str, *command: str) -> None:
    pid = os.posix_spawnp(command[0], command, os.environ, setpgroup=0)
    for number in (signal.SIGALRM, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: os.killpg(pid, signal.SIGKILL))
    signal.alarm(int(seconds))
    _, status, usage = os.wait4(pid, 0)
    signal.alarm(0)
    figures = [os.waitstatus_to_exitcode(status), usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024]
    with open(report, "w") as file:  # noqa: PTH123
        json.dump(figures, file)


if __name__ == "__main__":
    main(*sys.argv[1:])
