# Development tasks. Each target installs what it needs.
VENV   ?= .venv
PYTHON ?= python3
BIN    := $(VENV)/bin
DEMO   := $(VENV)/.demo
STAMP  := $(VENV)/.ready
DOCS   := $(VENV)/.docs
MO     := $(patsubst %.po,%.mo,$(wildcard ko_tui/locale/*/LC_MESSAGES/*.po))
ARGS   ?=
PIP    := ./tests/pip-install $(VENV)

# Where tests/install-packages puts a kubectl when this machine has none that is new enough.
export KUBECTL := $(abspath $(VENV))/kubectl
export PATH := $(KUBECTL)/usr/bin:$(PATH)

# The tests start ko-tui hundreds of times: always cache its bytecode.
unexport PYTHONDONTWRITEBYTECODE

# A worker that crashes ends the run: pytest-xdist 3.8 gives its replacement finished files, and then waits forever.
# A sample of the cases leaves recordings unused. make record runs all, and deletes those that are.
PYTEST := $(BIN)/python -m pytest --dist loadfile --no-loadscope-reorder --max-worker-restart 0 --snapshot-disable-unused

# The given folders with ARGS; ARGS alone when it names tests.
tests = $(if $(filter tests/%,$(ARGS)),,$(1)) $(ARGS)
# Chooses the cases of large tables; the default is constant.
export KO_TUI_TEST_SEED := $(SEED)

.PHONY: demo test test-ci test-lab test-long test-cluster sample record record-tapes record-flows record-cases record-release lint format translations bench lab differential faults generated-faults \
	binary dist docs pictures snapshot-demo packages clean

# Exit status 1 and 3 are answers ("no" and "unknown"), as is 2 of status ("critical"), and the demo has faults on purpose.
## make demo: open ko-tui on the bundled snapshot (no cluster, no root, no OVN); ARGS=status: run a command on it
demo: $(DEMO) $(MO)
	@$(BIN)/python -m ko_tui --demo $(ARGS); status=$$?; case $$status in 1 | 3$(if $(filter status,$(ARGS)), | 2)) ;; *) exit $$status ;; esac

## make test: for each edit: parsers, rules, the simulator, the guard, one example of each command and screen; needs no OVN
test: $(STAMP)
	@$(BIN)/python -m compileall -q -j 0 ko_tui
	@$(PYTEST) -n 2 $(call tests,tests/unit)

## make test-ci: every test that CI runs; needs root; ARGS=tests/lab/test_status.py: one file, on the lab; OVN=25.03 or 26.09: on that release
test-ci: $(STAMP)
	@./tests/install-packages
	@$(if $(OVN),./tests/with-ovn $(OVN)) $(if $(ARGS),$(PYTEST) $(ARGS),./tests/run-stages ci build/test-ci $(PYTEST))

## make test-lab: the tests on the lab that CI neither runs nor replays, one at a time; needs root
test-lab: $(STAMP)
	@./tests/install-packages
	@$(PYTEST) -m 'lab and not gate and not taped' $(call tests,tests/lab)

## make test-long PARTS=kernel: all cases of sampled tables, other releases of OVN, the kernel datapath, the real controller; resumes
test-long: $(STAMP)
	@./tests/install-packages
	@PARTS='$(PARTS)' ./tests/run-stages long build/test-long $(PYTEST)

## make sample: add to tests/sample.txt those cases of the last make test-long that run lines which CI does not
sample: $(STAMP)
	@./tests/install-packages
	@rm -rf build/sample
	@$(PYTEST) -q -n auto -p tests.support.covered_lines --covered-lines build/sample --tapes=replay --all-cases=tests/unit \
		tests/integration tests/lab tests/thorough tests/unit
	@$(BIN)/python -m tests.support.choose_cases build/sample $$(ls -dt build/test-long/lines.* | head -n 1)

## make test-cluster CONTEXT=NAME: compare verdicts with real connections on a cluster with Kube-OVN, in a temporary namespace
test-cluster: $(STAMP)
	$(if $(and $(CONTEXT),$(filter command line,$(origin CONTEXT))),,$(error Name the kubeconfig context: make test-cluster CONTEXT=NAME))
	@KO_TUI_TEST_CONTEXT='$(CONTEXT)' $(foreach name,OUTSIDE THROWAWAY SAVE,KO_TUI_TEST_$(name)='$(if $(filter command line,$(origin $(name))),$($(name)))') \
		$(BIN)/python -m pytest --tb=short $(call tests,tests/cluster)

## make record: update the recorded outputs of all commands and the pictures of all screens; then read git diff
record: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m pytest -q --snapshot-update --all-cases=tests -m snapshots tests/unit tests/thorough tests/integration

## make record-tapes ARGS=tests/lab/test_why.py: record a file's tapes on the lab; without ARGS, those of the files whose replay fails
record-tapes: $(STAMP)
	@./tests/install-packages
	@files='$(ARGS)'; [ -n "$$files" ] || { \
		output=$$($(PYTEST) -n auto --tapes=replay -m taped --tb=no tests/lab) && { echo "All tapes are current."; exit; }; \
		files=$$(echo "$$output" | sed -nE 's/^(FAILED|ERROR) ([^: ]+).*/\2/p' | sort -u); \
		[ -n "$$files" ] || { echo "$$output"; exit 1; }; }; \
	$(PYTEST) --tapes=record $$files && \
	for seed in '' 1 2 3; do $(PYTEST) -n auto --tapes=replay --shuffle-threads "$$seed" -m taped $$files || exit; done

## make record-flows: record what ovn-northd makes of the rows that tests change; needs root
record-flows: $(STAMP)
	@./tests/install-packages
	@rm -f tests/fixtures/northd/*.xz
	@KO_TUI_RECORD_FLOWS=1 ./tests/with-ovn 25.03 $(BIN)/python -m pytest -q --snapshot-disable-unused -m flows --all-cases=tests tests/unit tests/thorough

## make record-cases CASES=folder ARGS='--only new': record what the real kube-ovn-controller does with cases; needs root
record-cases: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m tests.support.lab record $(or $(CASES),tests/fixtures/real/cases) $(ARGS)

## make record-release: record all cases on the version that KUBE_OVN_CONTROLLER and KUBE_OVN_CHART name, and print how its rows differ; resumes
record-release: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m tests.support.lab record-release $(ARGS)

## make lint: style, complexity, types, import rules, and the translations
lint: $(STAMP)
	@$(BIN)/ruff check .
	@$(BIN)/ruff format --check .
	@$(BIN)/mypy
	@$(BIN)/lint-imports
	@$(BIN)/python -m lint.architecture
	@$(BIN)/python -m lint.tests
	@$(BIN)/python -m lint.one_cache
	@$(BIN)/python -m lint.missed_reads
	@$(BIN)/python -m lint.advice
	@$(BIN)/python -m lint.translations

## make format: format the code
format: $(STAMP)
	@$(BIN)/ruff check --fix -q . ; $(BIN)/ruff format -q .

## make translations: add new texts to the Chinese catalogue, drop unused ones, and compile it
translations: $(STAMP)
	@$(BIN)/python -m lint.translations --update

## make bench ARGS=NAME: run a benchmark of bench/, or all; each line has a name, a value, a goal, and ok or short
bench: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m bench $(ARGS)

## make lab: run a real OVN cluster with a Kubernetes API in front of it, until Ctrl-C
## (KERNEL=1: with the kernel datapath, in QEMU; with KUBEBUILDER_ASSETS set: a real kube-apiserver and etcd; with KUBE_OVN_CONTROLLER: the real controller)
lab: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m tests.support.lab up $(if $(KERNEL),--kernel) $(ARGS)

## make differential N=10000: compare the simulator with ovn-trace; REAL=1: compare verdicts with real packets
## (SETS=1: the same for members of the sets of connections; OVN=25.03 or 26.09: with that release)
differential: $(STAMP)
	@./tests/install-packages
	@$(if $(OVN),./tests/with-ovn $(OVN)) $(BIN)/python -m tests.lab.differential $(if $(SETS),--sets) $(if $(REAL),--real) $(or $(N),1000) $(SEED)

## make faults ARGS=NAME: inject faults in the lab, and check that ko-tui follow finds their place and cause
## (KERNEL=1: those of the kernel datapath, about a minute each; ARGS=--record updates what the tests replay)
faults: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m tests.support.faults $(if $(KERNEL),--kernel) $(ARGS)

## make generated-faults N=300 SEED=1: change random things in the lab, and compare ko-tui trace with real connections
## (ARGS='--only 7 12' replays states of that seed)
generated-faults: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m tests.support.generated_faults $(N) $(if $(SEED),--seed $(SEED)) $(ARGS)

## make binary: build dist/ko-tui, a single executable that needs no Python; needs micromamba
binary: $(STAMP)
	@$(BIN)/python packaging/executable.py

## make dist: build all files of a release in dist, for amd64 and arm64; needs micromamba
## (REPOSITORY=https://HOST/OWNER/NAME: where it will be published; TAG=v0.6.0: fail unless that is the version)
dist: $(STAMP)
	@$(BIN)/python packaging/release.py $(if $(REPOSITORY),--repository "$$REPOSITORY") $(if $(TAG),--tag "$$TAG")

## make docs: regenerate the reference pages, and build the site in build/site
docs: $(DOCS)
	@$(BIN)/python docs/ovn_for_humans.py > docs/ovn-for-humans.md
	@$(BIN)/python docs/reference.py
	@$(BIN)/python -m mkdocs build

## make pictures: record the pictures of the README and the guides, from the demo in a real terminal; needs tmux and the font DejaVu Sans Mono
pictures: $(DOCS)
	@./tests/install-packages
	@$(BIN)/python -m tests.integration.e2e.demo_pictures docs/pictures
	@$(BIN)/python -m tests.integration.e2e.screenshots docs/screens

# After the virtual environment exists, because kubectl is unpacked into it.
packages: | $(DEMO)
	@./tests/install-packages

$(DEMO): pyproject.toml constraints.txt
	@./tests/make-venv $(PYTHON) $(VENV)
	@echo "Installing what ko-tui needs into $(VENV), once."
	@$(BIN)/python -c 'import tomllib; print(*tomllib.load(open("pyproject.toml", "rb"))["project"]["dependencies"], sep="\n")' \
	  > $(VENV)/demo.txt
	@$(PIP) -r $(VENV)/demo.txt babel
	@touch $(DEMO)

%.mo: %.po | $(DEMO)
	@$(BIN)/pybabel -q compile -i $< -o $@

$(STAMP): pyproject.toml constraints.txt | $(DEMO) $(MO)
	@echo "Installing linters and test tools into $(VENV), once."
	@$(PIP) -e '.[dev]'
	@touch $(STAMP)

$(DOCS): $(STAMP)
	@echo "Installing the documentation tools into $(VENV), once."
	@$(PIP) -e '.[docs]'
	@touch $(DOCS)

clean:
	rm -rf $(VENV) $(MO) .mypy_cache .ruff_cache .pytest_cache .hypothesis dist build

## make snapshot-demo: record the demo again; needs KUBE_OVN_CONTROLLER, and OVN_PREFIX with Kube-OVN's patched OVN
snapshot-demo: $(STAMP)
	@./tests/install-packages
	@$(BIN)/python -m tests.support.lab.demo ko_tui/demo/demo.kosnap
