"""On a healthy cluster, ko-tui reports no problem, and each verdict agrees with a real connection.

``make test-cluster CONTEXT=NAME`` needs kubectl and two nodes, and takes up to half an hour. The tests run in the order
of this file; ``ARGS='-k nodeport'`` selects by name. Each IP family of the cluster is tested. If it has an underlay
subnet, a centralized gateway or a VpcNatGateway, two more pods run in the first subnet of each kind.

The objects are in a new namespace ``ko-tui-test-*``, which is deleted at the end, also after Ctrl-C. The pods use
Kube-OVN's image, without root or capabilities. Some use the host network or a hostPort, so the namespace has the Pod
Security level ``privileged``. Several NodePorts are open during the test.

- ``OUTSIDE='docker exec -i client'`` also connects from and to a machine outside the cluster. That machine needs
  python3, and listens on TCP 8080. The prefix must pass on its arguments and standard input unchanged; ssh does not.
- ``THROWAWAY=1`` adds IptablesEIPs and rules to the NAT gateway, and deletes them at the end. They belong to no
  namespace, so use a disposable cluster.
- ``SAVE=FILE.kosnap`` saves the cluster with the connections, not redacted, and their real results in ``FILE.jsonl``.
  The connection with session affinity is left out. Tests replay those in ``tests/fixtures/clusters``.
"""

import os
import secrets
import shlex
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import ExitStack, closing
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any, cast

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.facts.controller import controller_flags
from tests.cluster.connections import CHANGE_THE_CLUSTER, CONNECTIONS, INSIDE, WORKS_WHEN_READY
from tests.cluster.context import Context
from tests.cluster.workloads import Workloads, temporary_namespace
from tests.support.cluster_results import Result, trace, write_results
from tests.support.lab.places import until

pytestmark = pytest.mark.timeout(1200)

HEALTH_COMMANDS = ("status", "diagnose all")
CHURN_SECONDS = 3  # between two replacements of the pods
CONCURRENT_CONNECTIONS = 3
MIN_DEFINITE = 0.95

Comparisons = dict[tuple[str, int], Future[tuple[Result, str]]]


def option(name: str) -> str:
    """Return an option of ``make test-cluster``, or ""."""
    return os.environ.get(f"KO_TUI_TEST_{name}", "")


@pytest.fixture(scope="module")
def context() -> Context:
    """The context that the user named. The current context is never a default."""
    if not option("CONTEXT"):
        pytest.skip("needs a cluster: make test-cluster CONTEXT=NAME")
    return Context(option("CONTEXT"), f"ko-tui-test-{secrets.token_hex(3)}")


@pytest.fixture(scope="module")
def workloads(context: Context) -> Iterator[Workloads]:
    """Healthy workloads, which are removed at the end."""
    created = Workloads(context, shlex.split(option("OUTSIDE")))
    with temporary_namespace(context), ExitStack() as cleanup:
        created.start_pods()
        if created.outside:
            created.start_outside(cleanup)
        if option("THROWAWAY") == "1":
            created.start_nat(cleanup)
        yield created


def is_ready(workloads: Workloads, *, has_policies: bool) -> bool:
    """Return whether the Services and policies are in effect."""
    return all(
        (workloads.connect(CONNECTIONS[name], version) == "ok") == works
        for name, works in WORKS_WHEN_READY.items()
        for version in workloads.addresses
        if (works or has_policies) and workloads.resolve(CONNECTIONS[name], version)
    )


@pytest.fixture(scope="module")
def cluster(workloads: Workloads) -> Iterator[Cluster]:
    """A session, once the Services and policies exist. Some of them are broken on purpose."""
    workloads.start_services()
    with closing(open_session(SessionOptions(context=workloads.context.name))) as session:
        ready = partial(is_ready, workloads, has_policies=controller_flags(session).enable_np is not False)
        until(ready, "the Services and policies to take effect", seconds=120, step=1)
        yield session


@pytest.fixture(scope="module")
def results() -> list[Result]:
    """The connections that have been compared so far."""
    return []


@pytest.mark.parametrize("command", [*HEALTH_COMMANDS, "pods -A", "why {namespace}/client"])
def test_a_healthy_cluster_has_no_warning(workloads: Workloads, command: str) -> None:
    result = workloads.context.ko_tui(*command.format(namespace=workloads.context.namespace).split())
    assert result.returncode == 0, result.stdout + result.stderr


def test_pod_churn_causes_no_warning(workloads: Workloads) -> None:
    context = workloads.context
    with ThreadPoolExecutor(1) as pool:
        runs = [pool.submit(context.ko_tui, *command.split()) for command in (*HEALTH_COMMANDS, "status")]
        for generation in count():
            workloads.replace_pods(generation)
            if not wait(runs, CHURN_SECONDS).not_done:
                break
    context.kubectl("delete", "pods", "-l", "role=churn", "--timeout=180s")
    failed = [result.stdout + result.stderr for run in runs if (result := run.result()).returncode]
    assert not failed, "\n".join(failed)


def compare(workloads: Workloads, cluster: Cluster, name: str, version: int) -> tuple[Result, str]:
    """Trace a connection, and then try it. Return the result and a summary."""
    line = workloads.trace_line(CONNECTIONS[name], version)
    outcome, headline = trace(cluster, line)
    real = workloads.connect(CONNECTIONS[name], version)
    result = Result(f"ipv{version}-{name}", line, name in INSIDE, real, outcome)
    return result, f"ko-tui trace {line}: {headline} Real connection: {real}"


@pytest.fixture(scope="module")
def comparisons(
    request: pytest.FixtureRequest, workloads: Workloads, cluster: Cluster
) -> Iterator[Comparisons]:
    """The selected connections that the cluster has. A few run at once, because many wait for a timeout."""
    selected = [
        (item.callspec.params["name"], item.callspec.params["version"])
        for item in cast("list[Any]", request.session.items)
        if "comparisons" in item.fixturenames
    ]
    pool = ThreadPoolExecutor(CONCURRENT_CONNECTIONS)
    yield {
        (name, version): pool.submit(compare, workloads, cluster, name, version)
        for name, version in selected
        if workloads.resolve(CONNECTIONS[name], version)
    }
    pool.shutdown(cancel_futures=True)


@pytest.mark.parametrize("name", CONNECTIONS)
@pytest.mark.parametrize("version", [4, 6], ids="ipv{}".format)
def test_the_verdict_agrees_with_a_real_connection(
    comparisons: Comparisons, results: list[Result], name: str, version: int
) -> None:
    if (name, version) not in comparisons:
        pytest.skip("the cluster lacks this family or subnet, or the test needs OUTSIDE or THROWAWAY")
    result, summary = comparisons[name, version].result()
    results.append(result)
    if result.grade == "unknown":
        pytest.xfail(summary)
    assert result.grade == "right", summary


def test_most_verdicts_are_definite(results: list[Result], capsys: pytest.CaptureFixture[str]) -> None:
    if not results:
        pytest.skip("needs the results of test_the_verdict_agrees_with_a_real_connection")
    inside = Counter(result.grade for result in results if result.is_inside)
    outside = Counter(result.grade for result in results if not result.is_inside)
    with capsys.disabled():
        print(f"\nInside the cluster: {dict(inside)}. Across its edge: {dict(outside)}.")
    assert inside.total() - inside["unknown"] >= MIN_DEFINITE * inside.total()


@pytest.mark.timeout(3600)
def test_the_cluster_is_saved(context: Context, results: list[Result]) -> None:
    if not option("SAVE") or not results:
        pytest.skip("needs SAVE=FILE.kosnap")
    path = Path(option("SAVE"))
    results = [result for result in results if not result.name.endswith(CHANGE_THE_CLUSTER)]
    write_results(path, results)
    connections = [f"--connection={result.line}" for result in results if result.outcome != "refused"]
    saved = context.ko_tui("snapshot", "save", str(path), "--force", *connections)
    assert saved.returncode == 0, saved.stdout + saved.stderr
