"""``python -m tests.lab.differential [--sets] [--real] [N] [SEED]``: N packets through the simulator and ovn-trace.

With ``--real`` they are sent through Open vSwitch, and what became of them is compared with ko-tui's verdict.
With ``--sets`` they are members of sets of connections, and are compared with the endings of those.
"""

import sys
import time

from tests.lab.differential import real_sets, sets
from tests.lab.differential.real import judge
from tests.lab.differential.runs import run
from tests.support.set_check import Tally


def main(words: list[str]) -> int:
    real, of_sets = "--real" in words, "--sets" in words
    words = words[real + of_sets :]
    count = int(words[0]) if words else 1000
    seed = int(words[1]) if len(words) > 1 else int(time.time())
    print(f"seed {seed}")
    if of_sets:
        return _report((real_sets if real else sets).run(count, seed, _tell))
    if real:
        return _real(count, seed)
    tally = run(count, seed, tell=_tell)
    for difference in tally.differences[:20]:
        print(f"\n{difference}")
    print(
        f"\n{tally.compared} packets on {tally.clusters} clusters: {len(tally.differences)} differences; "
        f"{tally.aborted} without a result of ovn-trace; {len(tally.visited)} stages visited; "
        f"ovn-trace {tally.real_seconds:.1f} s, simulator {tally.simulated_seconds:.1f} s"
    )
    return 1 if tally.differences else 0


def _real(count: int, seed: int) -> int:
    judgement = judge(count, seed, tell=_tell)
    for wrong in judgement.wrong[:20]:
        print(f"\n{wrong}")
    kinds = ", ".join(f"{number} {kind}" for kind, number in judgement.kinds.most_common())
    print(
        f"\n{judgement.packets} packets on {judgement.clusters} clusters ({kinds}): "
        f"{len(judgement.wrong)} wrong verdicts; {judgement.beyond} more recirculate too often for this datapath"
    )
    return 1 if judgement.wrong else 0


def _report(tallies: dict[str, Tally]) -> int:
    for name, tally in tallies.items():
        print(*tally.wrong[:: len(tally.wrong) // 20 + 1], f"{name}: {tally}", sep="\n")
    return int(any(tally.wrong for tally in tallies.values()))


def _tell(line: str) -> None:
    print(line, flush=True)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
