"""Give a lab another release of kube-ovn-cni."""

from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.topology import NAMESPACE


def set_cni_image(lab: ApiOnlyLab, image: str) -> None:
    for entry in lab.server.store.all(lab.server.controllers.pods, NAMESPACE)[0]:
        if entry.labels.get("app") == "kube-ovn-cni":
            lab.patch(
                "Pod", entry.name, NAMESPACE, lambda pod: pod["spec"]["containers"][0].update(image=image)
            )
