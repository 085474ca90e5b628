"""etcd, kube-apiserver and kube-controller-manager as processes on 127.0.0.1."""

import contextlib
import os
import ssl
import subprocess
from pathlib import Path
from typing import Any

import urllib3

from tests.support.lab.api import kubeconfig
from tests.support.lab.api.certificates import Authority
from tests.support.lab.api.identity import MASTERS
from tests.support.lab.api.status import ApiError
from tests.support.lab.kube_ovn.client import Client
from tests.support.lab.kube_ovn.programs import Programs
from tests.support.lab.places import LabFailed, until
from tests.support.lab.real.server import free_port

# Not node-lifecycle: the kubelet's stand-in sends no heartbeats.
_CONTROLLERS = (
    "deployment,replicaset,daemonset,statefulset,job,endpoint,endpointslice,endpointslicemirroring,"
    "garbagecollector,namespace,service-cidr-controller"
)


class ControlPlane:
    """``client`` acts as the administrator. ``kubeconfig`` has the contexts admin, reader and noexec."""

    def __init__(self, folder: Path, programs: Programs, port: int = 0) -> None:
        self._folder, self._programs = folder, programs
        self.processes: list[subprocess.Popen[bytes]] = []
        self.authority = Authority()
        self.port = port or free_port()
        self.url = f"https://127.0.0.1:{self.port}"
        self.kubeconfig = folder / "kubeconfig"
        folder.mkdir(parents=True, exist_ok=True)
        self._write_credentials()
        tls = ssl.create_default_context(cafile=folder / "ca.pem")
        tls.load_cert_chain(folder / "admin.pem", folder / "admin.key")
        self.client = Client(self.url, tls)

    def start(self) -> None:
        """Start etcd and the API server, and wait until it is ready. Raises LabFailed."""
        folder = self._folder
        etcd, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        self._start(
            "etcd", data_dir=folder / "etcd", listen_client_urls=etcd, advertise_client_urls=etcd,
            listen_peer_urls=peer, initial_advertise_peer_urls=peer, initial_cluster=f"default={peer}",
        )  # fmt: skip
        self._start(
            "kube-apiserver",
            etcd_servers=etcd,
            watch_cache="false",  # it needs progress notifications, which etcd 3.4 lacks
            bind_address="127.0.0.1",
            advertise_address="127.0.0.1",
            secure_port=self.port,
            endpoint_reconciler_type="none",
            tls_cert_file=folder / "server.pem",
            tls_private_key_file=folder / "server.key",
            client_ca_file=folder / "ca.pem",
            service_account_issuer="https://kubernetes.default.svc",
            service_account_key_file=folder / "server.pem",
            service_account_signing_key_file=folder / "server.key",
            service_cluster_ip_range="10.96.0.0/12,fd00:10:96::/112",
            authorization_mode="RBAC",
            disable_admission_plugins="ServiceAccount,TaintNodesByCondition",
            enable_priority_and_fairness="false",
            allow_privileged="true",
            kubelet_client_certificate=folder / "admin.pem",
            kubelet_client_key=folder / "admin.key",
            kubelet_preferred_address_types="InternalDNS",
        )
        until(self._is_ready, "kube-apiserver", step=0.2)
        self.client.discover()

    def start_controllers(self) -> None:
        """Start kube-controller-manager. Its garbage collector follows the CRDs that exist by then."""
        self._start(
            "kube-controller-manager", kubeconfig=self.kubeconfig, controllers=_CONTROLLERS, leader_elect="false",
            secure_port=0, kube_api_qps=500, kube_api_burst=500,
        )  # fmt: skip

    def stop(self) -> None:
        while self.processes:
            process = self.processes.pop()
            process.kill()
            process.wait()

    def write_account_kubeconfig(self, file: Path, url: str, namespace: str, account: str) -> None:
        """Write a kubeconfig with the rights of a ServiceAccount."""
        groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}")
        credential = kubeconfig.by_certificate(
            *self.authority.client(f"system:serviceaccount:{namespace}:{account}", groups)
        )
        kubeconfig.write(file, url, self.authority.certificate, {account: credential}, account)

    def _write_credentials(self) -> None:
        admin = self.authority.client("admin", (MASTERS,))
        (self._folder / "ca.pem").write_bytes(self.authority.certificate)
        for name, (certificate, key) in {"server": self.authority.server(), "admin": admin}.items():
            (self._folder / f"{name}.pem").write_bytes(certificate)
            (self._folder / f"{name}.key").write_bytes(key)
        pairs = {"admin": admin, **{name: self.authority.client(name) for name in ("reader", "noexec")}}
        users = {name: kubeconfig.by_certificate(*pair) for name, pair in pairs.items()}
        kubeconfig.write(self.kubeconfig, self.url, self.authority.certificate, users, "admin")

    def _start(self, program: str, **flags: Any) -> None:
        variables = os.environ | {"GOGC": "400"}  # memory for processor time
        words = [f"--{name.replace('_', '-')}={value}" for name, value in flags.items()]
        argv = ["setpriv", "--pdeathsig", "KILL", self._programs.tool(program), *words]
        with (self._folder / f"{program}.log").open("wb") as log:
            self.processes.append(
                subprocess.Popen(
                    argv,
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                    start_new_session=True,
                    env=variables,
                )
            )

    def _is_ready(self) -> bool:
        for process in self.processes:
            if process.poll() is not None:
                program = Path(process.args[3]).name
                log = (self._folder / f"{program}.log").read_text()
                raise LabFailed(f"{program} ended with status {process.returncode}: {log[-500:]}")
        with contextlib.suppress(ApiError, urllib3.exceptions.HTTPError):
            # The last things that it creates at its start.
            self.client.request("GET", "/api/v1/namespaces/default/services/kubernetes")
            self.client.request("GET", "/apis/scheduling.k8s.io/v1/priorityclasses/system-cluster-critical")
            self.client.request(
                "GET", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/system:discovery"
            )
            return True
        return False
