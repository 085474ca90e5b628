"""ValidatingAdmissionPolicies on connections to pods, by an implementation of CEL (with RE2) that is not ours.

Of policies only what pods/exec and its like need: match conditions, variables, validations, and bindings that deny.
"""

import json
import threading
from collections.abc import Callable, Mapping, Sequence
from functools import cache
from typing import Any

import re2
lazy import celpy
lazy import celpy.celtypes as cel

from tests.support.lab.api.identity import User
from tests.support.lab.api.kinds import Catalogue
from tests.support.lab.api.status import ApiError
from tests.support.lab.api.store import Store


@cache
def compiled_re2(pattern: str) -> Any:
    """Return an expression of a policy, compiled by the library that the API server's CEL follows."""
    options = re2.Options()
    options.max_mem = 64 << 20  # with the default, RE2 logs an error and uses a slower engine
    return re2.compile(pattern, options)


class Admission:
    """One policy, compiled."""

    def __init__(self, policy: Mapping[str, Any]) -> None:
        spec = policy["spec"]
        self._said: dict[str, str | None] = {}
        self._reads_pod = "request.name" in json.dumps(spec)
        self._environment = celpy.Environment()
        self._conditions = [self._compile(c["expression"]) for c in spec.get("matchConditions") or ()]
        self._variables = {v["name"]: self._compile(v["expression"]) for v in spec.get("variables") or ()}
        self._validations = [
            (self._compile(v["expression"]), v.get("message", "failed expression"))
            for v in spec["validations"]
        ]

    def _compile(self, expression: str) -> Callable[[dict[str, Any]], Any]:
        def join(words: cel.ListType, separator: cel.StringType) -> cel.StringType:
            return cel.StringType(str(separator).join(str(w) for w in words))

        def matches(text: cel.StringType, pattern: cel.StringType) -> cel.BoolType:
            return cel.BoolType(compiled_re2(str(pattern)).search(str(text)) is not None)

        functions: Any = {"join": join, "matches": matches}
        program = self._environment.program(self._environment.compile(expression), functions=functions)
        return program.evaluate

    def refusal(
        self, options: Mapping[str, Any], groups: Sequence[str], subresource: str = "exec", pod: str = ""
    ) -> str | None:
        """The message of the first validation that fails; None when the policy admits or is not about this user."""
        about = json.dumps(
            [dict(options), list(groups), subresource, self._reads_pod and pod], sort_keys=True
        )
        if about not in self._said:  # an evaluation takes a twentieth of a second
            self._said[about] = self._evaluate(options, groups, subresource, pod)
        return self._said[about]

    def _evaluate(
        self, options: Mapping[str, Any], groups: Sequence[str], subresource: str, pod: str
    ) -> str | None:
        namespace, _, name = pod.partition("/")
        request = {
            "namespace": namespace,
            "name": name,
            "userInfo": {"groups": list(groups)},
            "subResource": subresource,
        }
        known: Any = celpy.json_to_cel({"object": dict(options), "request": request, "variables": {}})
        if not all(condition(known) for condition in self._conditions):
            return None
        for name, variable in self._variables.items():
            known["variables"][cel.StringType(name)] = variable(known)
        return next((said for holds, said in self._validations if not bool(holds(known))), None)

    def admits(self, options: Mapping[str, Any], groups: Sequence[str], subresource: str = "exec") -> bool:
        return self.refusal(options, groups, subresource) is None


class Admissions:
    """The policies that are stored and bound. Safe for several threads."""

    def __init__(self, store: Store, catalogue: Catalogue) -> None:
        self._store, self._catalogue = store, catalogue
        self._lock = threading.Lock()
        self._compiled: dict[str, Admission] = {}

    def check(self, user: User, options: Mapping[str, Any], pod: str, subresource: str) -> None:
        """ApiError as the real server answers, when a bound policy denies the connection to ``NAMESPACE/NAME``."""
        bindings, _ = self._store.all(self._catalogue.of("ValidatingAdmissionPolicyBinding"))
        denying = {
            entry.object["spec"]["policyName"]
            for entry in bindings
            if "Deny" in entry.object["spec"].get("validationActions", ())
        }
        if not denying:
            return
        policies, _ = self._store.all(self._catalogue.of("ValidatingAdmissionPolicy"))
        for entry in policies:
            policy = entry.object
            name = policy["metadata"]["name"]
            rules = policy["spec"]["matchConstraints"]["resourceRules"]
            about = any(
                f"pods/{subresource}" in rule["resources"] and "CONNECT" in rule["operations"]
                for rule in rules
            )
            if name not in denying or not about:
                continue
            said = self._of(policy).refusal(options, user.all_groups, subresource, pod)
            if said is not None:
                raise ApiError(
                    403,
                    f'pods "{pod.partition("/")[2]}" is forbidden: '
                    f"ValidatingAdmissionPolicy '{name}' with binding '{name}' "
                    f"denied request: {said}",
                )

    def _of(self, policy: Mapping[str, Any]) -> Admission:
        key = f"{policy['metadata']['uid']} {policy['metadata']['resourceVersion']}"
        with self._lock:
            if key not in self._compiled:
                self._compiled[key] = Admission(policy)
            return self._compiled[key]
