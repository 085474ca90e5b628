"""The kubelet's port, where the API server sends requests for exec and logs."""

from urllib.parse import unquote

from aiohttp import web

from tests.support.lab.api import execution, logs
from tests.support.lab.api.certificates import Authority
from tests.support.lab.api.pod_requests import container_environment
from tests.support.lab.api.server import ApiServer
from tests.support.lab.image import release_of
from tests.support.lab.kube_ovn.cni import pod_key
from tests.support.lab.kube_ovn.containers import Containers, RunningPod
from tests.support.lab.kube_ovn.kubelet import Kubelet
from tests.support.lab.real.server import StreamFaults, serve_exec, with_api_parameters


class KubeletServer(ApiServer):
    """Uses the HTTPS server of the lab's own API, and its ``faults`` for the streams of exec."""

    def __init__(self, kubelet: Kubelet, containers: Containers, authority: Authority) -> None:
        super().__init__(containers.daemons)
        self._kubelet, self._containers = kubelet, containers
        self.authority = authority
        self.faults = StreamFaults()

    async def _handle(self, request: web.Request) -> web.StreamResponse:
        words = [unquote(word) for word in request.rel_url.raw_path.strip("/").split("/")]
        if len(words) != 4 or words[0] not in ("exec", "containerLogs"):
            return web.Response(text="404 page not found", status=404)
        action, namespace, name, container = words
        running = self._running(f"{namespace}/{name}")
        request = with_api_parameters(request, *words)
        if action == "exec":
            if running is None:
                return web.Response(text=f'container not found ("{container}")', status=500)
            return await serve_exec(request, self._command(request, running, container), self.faults)
        if running is None:
            waiting = f'container "{container}" in pod "{name}" is waiting to start: ContainerCreating'
            return web.Response(text=waiting, status=400)
        return await logs.answer(request, running.pod, container, self._containers.log_file(running))

    def _running(self, key: str) -> RunningPod | None:
        return next((pod for pod in list(self._kubelet.running.values()) if pod_key(pod.pod) == key), None)

    def _command(self, request: web.Request, running: RunningPod, container: str) -> execution.Command:
        prefix, argv = self._containers.exec_prefix(running), request.query.getall("command", [])
        variables = container_environment(running.pod, container)
        image = self._containers.daemons.image
        if running.app:
            image.release = release_of(running.pod["spec"]["containers"][0]["image"])
        return image.confine(
            running.app, execution.Command(pod_key(running.pod), prefix, argv, "/", variables)
        )
