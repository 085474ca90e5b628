"""The flags and the release of kube-ovn-controller."""

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.kinds.containers import Container, image_release, image_tag
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kube.decoding import read_page
from ko_tui.backend.access.source import PODS
from ko_tui.backend.model.facts.controller_flags import (
    UNKNOWN_FLAGS,
    ControllerFlags,
    arguments_to_save,
    parse_flags,
)

DIGEST = "@sha256:" + "5e" * 32


@pytest.mark.parametrize(
    ("args", "changed"),
    [
        ([], {}),
        (["--enable-lb=false", "--enable-lb-svc=true"], {"enable_lb": False, "enable_lb_svc": True}),
        (["--enable-anp", "--enable-np=0"], {"enable_anp": True, "enable_np": False}),
        (["--enable-np=false", "--enable-np=True"], {}),
        (["--cluster-router", "main", "--node-switch=nodes"], {"cluster_router": "main", "node_switch": "nodes"}),
        (['--np-enforcement="lax"'], {"np_enforcement": '"lax"'}),
        (["-c", "exec start --enable-lb=false --np-enforcement='lax'"], {"enable_lb": False, "np_enforcement": "lax"}),
        (["--enable-lb=$(LB)", "--default-ls=$(LS)", "--enable-np="], {"enable_lb": None, "enable_np": None}),
    ],
)  # fmt: skip
def test_flags_are_the_same_live_and_saved(args: list[str], changed: dict[str, object]) -> None:
    container = Container(command=["/kube-ovn/start-controller.sh", "--token=hunter2"], args=args)
    saved = arguments_to_save(container)
    assert (
        parse_flags(container) == parse_flags(Container(args=saved)) == replace(ControllerFlags(), **changed)
    )
    assert "hunter2" not in str(saved)


@pytest.mark.parametrize("container", [Container(), Container(args=["start", "$(MORE_FLAGS)"])])
def test_unknown_flags(container: Container) -> None:
    assert parse_flags(container) == UNKNOWN_FLAGS
    assert arguments_to_save(container) is None
    assert (UNKNOWN_FLAGS.enable_lb, UNKNOWN_FLAGS.cluster_router) == (None, "ovn-cluster")


@pytest.mark.parametrize(
    ("image", "tag", "release"),
    [
        ("kubeovn/kube-ovn:v1.15.10" + DIGEST, "v1.15.10", (1, 15)),
        ("example.com:5000/kube-ovn" + DIGEST, "", None),
        ("10.1.2.3:5000/kube-ovn:dev", "dev", None),
    ],
)
def test_images(image: str, tag: str, release: tuple[int, int] | None) -> None:
    assert (image_tag(image), image_release(image)) == (tag, release)


def test_a_listed_pod_has_its_sidecars_but_no_arguments() -> None:
    body = b"""{"kind": "PodList", "items": [{"spec": {
        "containers": [{"name": "app", "args": ["hunter2"]}],
        "initContainers": [
            {"name": "setup", "command": ["hunter2"]},
            {"name": "proxy", "restartPolicy": "Always", "ports": [{"name": "http", "containerPort": 80}]}]}}]}"""
    (pod,) = read_page(PODS, body, "list").items or ()
    assert [(sidecar.name, sidecar.ports[0].port) for sidecar in Pod(pod).sidecars] == [("proxy", 80)]
    assert "hunter2" not in str(pod)
