"""The least that a command can take: one list of pods, then all its commands at once, by ko-tui's own client.

Their output is not read; nothing is simulated or printed. The argument is JSON: for each command its namespace, pod,
container and words.
"""

import json
import os
import sys
from threading import Thread

from ko_tui.backend.access.kube.client import open_live
from ko_tui.backend.access.source import PODS, PodRef

if __name__ == "__main__":
    source = open_live()
    source.list(PODS, label_selector="app=ovn-central")
    commands = json.loads(sys.argv[1])
    threads = [Thread(target=source.exec, args=(PodRef(*place), words)) for *place, words in commands]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    os._exit(0)
