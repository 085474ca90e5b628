"""The verdicts of ``trace`` on the saved lab clusters, against the real connections that were recorded with them."""

from collections import Counter
from contextlib import closing

from msgspec.structs import replace

from bench._figures import at_most, line
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from tests.support.cluster_results import read_results, trace
from tests.support.folders import FIXTURES


def main() -> None:
    for path in sorted((FIXTURES / "clusters").glob("*.kosnap")):
        with closing(open_session(SessionOptions(snapshot=str(path)))) as cluster:
            grades = Counter(
                replace(real, outcome=trace(cluster, real.line)[0]).grade for real in read_results(path)
            )
        line(f"{path.stem}.right", grades["right"], "-", True)
        line(f"{path.stem}.not_checked", grades["unknown"], "-", True)
        at_most(f"{path.stem}.wrong", grades["wrong"], 0)


if __name__ == "__main__":
    main()
