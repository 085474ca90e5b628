"""A module that a contributor might add: checks of two existing subject types, and of a new one."""

MODULE = "ko_tui/backend/network/ports/brand_new.py"
KEYS = {"new.nic", "new.object", "new.subject"}
COMMANDS = ("status", "why default/web-1", "trace default/web-1 default/server icmp")
SOURCE = """
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.problem import Cost, Problem, Subject
from ko_tui.backend.network.objects.subject import ObjectReferences
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.ovn.object_ref import ObjectRef


class Cable(Subject, frozen=True):
    cost = Cost.PATH

    @classmethod
    def all(cls, model):
        return [cls("default/web-1", "")]

    @property
    def owner(self):
        return ObjectRef("Pod", "web-1", namespace="default")


class OfNic(Problem, frozen=True):
    key = "new.nic"
    title = "The NIC of {name} has a new problem"


class OfObject(Problem, frozen=True):
    key = "new.object"
    title = "Pod {name} has a new problem"


class OfCable(Problem, frozen=True):
    key = "new.subject"
    title = "The cable of {name} has a new problem"


@Nic.check
def check_nic(model, nic):
    return [OfNic(nic)] if nic.name == "default/web-1" else []


@ObjectReferences.check_kinds(Pod)
def check_pod(model, subject, pod):
    return [OfObject(subject)] if pod.key == "default/web-1" else []


@Cable.check
def check_cable(model, cable):
    return [OfCable(cable)]
"""
