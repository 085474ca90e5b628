"""The programs and the chart that the environment names.

With these variables, ``make lab`` and ``tests/long/controller`` run the real kube-ovn-controller. Other tests keep the
recorded rows.

- ``KUBE_OVN_CONTROLLER``: the program, 1.14 or later, in a file named ``kube-ovn-controller``. It is ``/kube-ovn`` in
  Kube-OVN's image.
- ``KUBE_OVN_CHART``: ``charts/kube-ovn`` of Kube-OVN's repository, at the same tag. It gives the CRDs, roles and flags.
- ``KUBE_OVN_EXTRA_CRDS``: a folder with the CRDs of AdminNetworkPolicy, BaselineAdminNetworkPolicy,
  ClusterNetworkPolicy and NetworkAttachmentDefinition as ``*.yaml``. Take them from network-policy-api (experimental
  channel) and Multus, in the versions that Kube-OVN's Makefile names.
- ``KUBEBUILDER_ASSETS``: a folder with etcd, and with kube-apiserver and kube-controller-manager 1.34 or later, from
  Kubernetes' releases or conda-forge. helm and kubectl are there or in PATH.
- ``OVN_PREFIX``: a folder with ``bin``, ``sbin`` and ``share`` of the OVN of that release, unless it is installed:
  25.03, or 26.03 for Kube-OVN 1.17. Take it from Kube-OVN's image, or use ``.venv/ovn-25.03/usr`` after
  ``tests/with-ovn 25.03 true``.

The lab installs the chart on three nodes, and creates the objects in ``tests/fixtures/real/base.yaml``.
``ARGS='--set func.ENABLE_LB=false'`` sets a value of the chart, and ``--base FILE`` gives other objects.
"""

import os
import shutil
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import yaml

from tests.support.lab.api.store import Object
from tests.support.lab.places import LabFailed, run

CONTROLLER_VARIABLE = "KUBE_OVN_CONTROLLER"
_DEFAULT_VALUES = {
    "networking.NET_STACK": "dual_stack",
    "func.ENABLE_ANP": "true",
    "networking.ENABLE_METRICS": "false",
    "global.registry.address": "kubeovn",
}


def has_controller() -> bool:
    """Return whether the environment names a kube-ovn-controller."""
    return bool(os.environ.get(CONTROLLER_VARIABLE))


@dataclass(frozen=True)
class Programs:
    """``crds`` is a folder with the CRDs that the chart lacks: those of network-policy-api and of Multus."""

    controller: Path
    chart: Path
    assets: Path
    crds: Path

    @classmethod
    def from_environment(cls) -> Programs:
        """Raises LabFailed when a variable is not set, or names no file."""
        names = (CONTROLLER_VARIABLE, "KUBE_OVN_CHART", "KUBEBUILDER_ASSETS", "KUBE_OVN_EXTRA_CRDS")
        return cls(*map(_path_in, names))

    def tool(self, name: str) -> str:
        """Return the path of a program in the assets, or else in PATH. Raises LabFailed."""
        path = shutil.which(name, path=str(self.assets)) or shutil.which(name)
        if path is None:
            raise LabFailed(f"{name} is neither in KUBEBUILDER_ASSETS nor in PATH")
        return path

    def render(self, values: Mapping[str, str]) -> list[Object]:
        """Return the extra CRDs and the objects of the chart, without its hooks. ``values`` are as for ``--set``."""
        settings = [
            f"--set={name}=" + value.replace(",", r"\,")
            for name, value in {**_DEFAULT_VALUES, **values}.items()
        ]
        words = (
            "template",
            "kube-ovn",
            str(self.chart),
            "--namespace=kube-system",
            "--no-hooks",
            "--include-crds",
        )
        texts = [file.read_text() for file in sorted(self.crds.glob("*.yaml"))]
        texts.append(run(self.tool("helm"), *words, *settings).stdout)
        return [item for text in texts for item in yaml.load_all(text, yaml.CSafeLoader) if item]

    def has_flag(self, flag: str) -> bool:
        """Return whether the controller has a flag, such as ``--enable-lb``."""
        done = run(str(self.controller), "--help", check=False)
        return f"{flag} " in done.stdout + done.stderr

    @property
    def version(self) -> str:
        """The version of the chart, such as v1.16.2."""
        return "v" + str(yaml.safe_load((self.chart / "Chart.yaml").read_text())["version"]).lstrip("v")

    @property
    def release(self) -> str:
        """The name of its folder of recordings, such as 1.16.2."""
        return self.version.removeprefix("v")


def _path_in(variable: str) -> Path:
    value = os.environ.get(variable, "")
    if not value or not Path(value).exists():
        raise LabFailed(f"{variable}={value} names no file. See tests/support/lab/kube_ovn/programs.py.")
    return Path(value).resolve()
