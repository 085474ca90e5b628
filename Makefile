# Everything ko-tui's people do, each target bootstrapping what it needs.
VENV   ?= .venv
PYTHON ?= python3
BIN    := $(VENV)/bin
DEMO   := $(VENV)/.demo
STAMP  := $(VENV)/.ready
ARGS   ?=
PIP    := $(if $(shell command -v uv 2>/dev/null),uv pip install --python $(BIN)/python,$(BIN)/python -m pip install --disable-pip-version-check) -c constraints.txt

# Where tests/install-packages puts a kubectl when this machine has none that is new enough.
export KUBECTL := $(abspath $(VENV))/kubectl
export PATH := $(KUBECTL)/usr/bin:$(PATH)

# The tests start ko-tui hundreds of times: it is compiled once, also where the environment says otherwise.
unexport PYTHONDONTWRITEBYTECODE

# A worker that crashes ends the run: pytest-xdist 3.8 gives its replacement finished files, and then waits forever.
PYTEST := $(BIN)/python -m pytest --dist loadfile --no-loadscope-reorder --max-worker-restart 0

# The folder of a test decides its target. Folders that take long come first.
QUICK       := tests/journeys tests/outputs tests/unit
INTEGRATION := tests/e2e tests/screens tests/integration
LAB         := tests/lab_tests tests/lab_screens tests/ovn_tools tests/differential tests/differential_language
RELEASE     := tests/release
# What depends most on the release of OVN.
BY_RELEASE  := tests/release/test_faults.py $(addprefix tests/lab_tests/test_,drops.py trace_ovs.py saved_rows.py)
# The given folders with ARGS; ARGS alone when it names tests.
tests = $(if $(filter tests/%,$(ARGS)),,$(1)) $(ARGS)

.PHONY: demo test test-integration test-lab test-release record record-cases lint format translations bench lab differential faults binary \
	plugin docs screenshots snapshot-demo clean

# Exit status 1 and 3 are answers ("no" and "unknown"), and the demo has faults on purpose.
## make demo: open ko-tui on the bundled snapshot (no cluster, no root, no OVN); ARGS=status: run a command on it
demo: $(DEMO)
	@$(BIN)/python -m ko_tui --demo $(ARGS); status=$$?; case $$status in 1 | 3) ;; *) exit $$status ;; esac

## make test: parsers, rules, the simulator, every command and screen on the demo; as any user, without OVN
test: $(STAMP)
	@$(PYTEST) -n 2 $(call tests,-m "not slow" $(QUICK))

## make test-integration: the API stand-in, terminals, signals, and screens in depth
test-integration: $(STAMP)
	@./tests/install-packages --terminal
	@$(PYTEST) -n 3 $(call tests,-m "not slow" $(INTEGRATION))

# Three workers on two cores, since these tests also wait.
## make test-lab: real OVN, installed from Debian's packages; needs root; OVN=25.03 or 26.09: on that release
test-lab: $(STAMP)
	@./tests/install-packages
	@$(if $(OVN),./tests/with-ovn $(OVN)) $(PYTEST) -n 3 $(call tests,-m "not slow" $(LAB))

## make test-release: the one-file program, the lab itself, long runs, tests marked slow, and a second release of OVN; needs root
test-release: $(STAMP)
	@./tests/install-packages
	@$(PYTEST) -n 3 $(call tests,$(RELEASE))
	@$(if $(ARGS),,$(PYTEST) -n 3 -m slow $(LAB) $(INTEGRATION))
	@$(if $(ARGS),,$(PYTEST) -n 2 -m slow $(QUICK))
	@$(if $(ARGS),,./tests/with-ovn 25.03 $(PYTEST) -n 3 $(BY_RELEASE))

## make record: renew the recorded outputs of all commands and the pictures of all screens; then read git diff
record: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m pytest -q --snapshot-update tests/outputs tests/journeys tests/screens/test_snapshots.py \
	  tests/ovn_tools/test_outputs.py

## make record-cases CASES=folder ARGS='--only new': record what the real kube-ovn-controller does with cases; needs root
record-cases: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m tests.lab record $(or $(CASES),tests/fixtures/real/cases) $(ARGS)

## make lint: style, types, import rules, the limits on complexity, and the translations
lint: $(STAMP)
	@$(BIN)/ruff check .
	@$(BIN)/ruff format --check .
	@$(BIN)/mypy
	@$(BIN)/lint-imports
	@$(BIN)/python -m lint.limits
	@$(BIN)/python -m lint.translations

## make format: format the code, and drop the exceptions to the limits that are no longer needed
format: $(STAMP)
	@$(BIN)/ruff check --fix -q . ; $(BIN)/ruff format -q .
	@$(BIN)/python -m lint.limits --shrink

## make translations: add new texts to the Chinese catalogue, drop unused ones, and compile it
translations: $(STAMP)
	@$(BIN)/python -m lint.translations --update

## make bench: one line a figure: name value goal ok|short
bench: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m bench $(ARGS)

## make lab: a real OVN cluster with a Kubernetes API in front of it, until Ctrl-C
## (with KUBEBUILDER_ASSETS set: a real kube-apiserver and etcd; with KUBE_OVN_CONTROLLER: the real controller)
lab: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m tests.lab up $(ARGS)

## make differential N=10000: the simulator against the real ovn-trace; REAL=1: verdicts against packets that are sent
differential: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m tests.differential $(if $(REAL),--real) $(or $(N),1000) $(SEED)

## make faults ARGS=word: faults made in the lab, with real connections; does ko-tui follow find place and cause?
faults: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m tests.faults $(ARGS)

## make binary: dist/ko-tui, one file for any Linux of this processor, without Python; make plugin: also as a kubectl plugin for krew
binary plugin: $(STAMP)
	@$(BIN)/python packaging/build.py $@

## make docs: write the parts of docs/ that are made from the code
docs: $(STAMP)
	@$(BIN)/python docs/ovn_for_humans.py > docs/ovn-for-humans.md

# The demo opens no cluster, so it does without the kubernetes package: 20 packages, and two thirds of the time.
$(DEMO): pyproject.toml constraints.txt
	@echo "Installing what ko-tui needs into $(VENV), once."
	@if [ ! -x $(BIN)/python ]; then \
	  if command -v uv >/dev/null 2>&1; then uv venv -q $(VENV); \
	  else ./tests/make-venv $(PYTHON) $(VENV); fi \
	  || { rm -f $(BIN)/python*; exit 1; }; \
	fi
	@$(BIN)/python -c 'import tomllib; print(*tomllib.load(open("pyproject.toml", "rb"))["project"]["dependencies"], sep="\n")' \
	  | grep -v '^kubernetes' > $(VENV)/demo.txt
	@$(PIP) --no-compile -r $(VENV)/demo.txt
	@touch $(DEMO)

$(STAMP): pyproject.toml constraints.txt | $(DEMO)
	@echo "Installing linters and test tools into $(VENV), once."
	@$(PIP) --no-compile -e '.[dev]'
	@touch $(STAMP)

clean:
	rm -rf $(VENV) .mypy_cache .ruff_cache .pytest_cache .hypothesis dist build

## make screenshots: the pictures in docs/screens, from a real terminal on a fresh lab
screenshots: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m tests.e2e.screenshots docs/screens

## make snapshot-demo: record the demo again; needs KUBE_OVN_CONTROLLER, and OVN_PREFIX with Kube-OVN's patched OVN
snapshot-demo: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m tests.lab.demo ko_tui/demo/demo.kosnap
