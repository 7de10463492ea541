# Faultlab. `make help` lists what there is.
VENV := .venv
BIN := $(VENV)/bin
# The venv's own, or the first that can make one. PYTHON=/path/to/python3.15 chooses.
PYTHON ?= $(shell for python in $(BIN)/python python3 python3.15; do \
  $$python tools/install.py fits 2>/dev/null && echo $$python && exit; done; echo python3)
SCENARIO ?= raft-leader-partition
OUT ?=
# OPEN=no: do not open the lab's page in a browser.
OPEN ?=
SEEDS ?= 300
SHARD_SEEDS ?= 150
SITE_SEEDS ?= 50
LIAR_SEEDS ?= 60
SHOP_SEEDS ?= 60
KIND_CLUSTER ?= faultlab
KIND_TESTS ?= e2e or kind or parity
ARM64 ?=
TESTS ?= tests/unit
TEST_REPORTS := build/tests
UNIT_TESTS := not soak and not e2e and not extended
E2E_TESTS := e2e and not soak and not extended
QUICK := not (slow or soak or e2e or extended)
# Only the files that have tests with this marker: to collect all takes longer than to run these.
marked = $$(grep -rl --include='test_*.py' 'mark\.$(1)' tests)

# Tests start Python many times, and without its caches each start compiles the same modules again.
unexport PYTHONDONTWRITEBYTECODE

.DEFAULT_GOAL := help
.PHONY: help install images servers demo quick test sim-sample essential test-all test-rest unit sim parity e2e extended \
  coverage test-root test-arm64 soak soak-table lint format types generate lock \
  benchmarks clean docs pictures dist recordings page page-check parity-record parity-record-kubelet golden golden-chart kind-up kind-load test-kind \
  kind-down kind-logs

help: ## Show this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  \033[1m%-12s\033[0m %s\n", $$1, $$2}' $(MAKEFILE_LIST)

install: $(VENV)/.installed ## Make .venv with everything that runs, tests and checks the lab

$(VENV)/.installed: WHAT := all
$(VENV)/.runs: WHAT := runs
$(VENV)/.installed $(VENV)/.runs: pyproject.toml requirements-dev.lock
	@$(PYTHON) tools/install.py $(WHAT)

images: install ## Fetch the servers that scenarios and tests run; with Go, build etcd at its pinned version
	$(BIN)/faultlab images pull

# Tests run on the nearest version of etcd that is at hand, and the kind cluster on the pinned one.
FETCH := $(BIN)/python -c 'import sys; sys.exit(sys.platform == "linux")' || $(BIN)/faultlab images pull --no-build

servers: install
	@$(FETCH)

demo: $(VENV)/.runs ## Cut the leader off, watch it fail over, read the verdict (SCENARIO=NAME or FILE for another one)
	@$(BIN)/python tools/demo.py $(SCENARIO) $(if $(OUT),--out $(OUT)) $(if $(filter no,$(OPEN)),--no-open)

quick: install ## Lint, types and the unit tests that are not marked slow: for each commit
	@$(MAKE) --no-print-directory lint types
	$(BIN)/pytest -q -n 2 --dist worksteal -m "$(QUICK)" tests/unit

SKIPPED := $(BIN)/python tools/skipped_tests.py $(TEST_REPORTS)/unit.xml $(TEST_REPORTS)/e2e.xml
# The simulations run in virtual time, so they can make do with the CPU time that the other tests leave.
BESIDE := $(BIN)/python tools/beside.py

test: install ## The quick unit tests, some simulations, a real run of each of the three systems, and one that must fail
	@$(BESIDE) "$(MAKE) --no-print-directory sim-sample" "$(MAKE) --no-print-directory essential"
	@$(SKIPPED)

# Its seeds come after those of `sim`. So few miss many situations, which only a failure should list.
sim-sample: install
	@for sample in "raft --seeds 20" "shards --seeds 5"; do \
	  report=$$($(BIN)/faultlab sim $$sample --first-seed 10001) || { echo "$$report"; exit 1; }; \
	  echo "faultlab sim $$sample: every invariant held"; \
	done

essential: install
	@$(FETCH) $$($(BIN)/python -c 'from tests.support.programs import ETCD, REDIS; print(REDIS, ETCD)')
	FAULTLAB_TEST_ONLY_REDIS_AND_ETCD=1 $(BIN)/pytest -q -n 2 --dist worksteal -m "$(QUICK)" tests/unit \
	  --junitxml $(TEST_REPORTS)/unit.xml -rfE
	$(BIN)/pytest -v -n 2 --dist loadgroup -m essential $(call marked,essential) --junitxml $(TEST_REPORTS)/e2e.xml -rfE

test-all: install ## All units, simulations and end-to-end tests; ends by saying what this machine had to skip
	@$(BESIDE) "$(MAKE) --no-print-directory sim" "$(MAKE) --no-print-directory -j 1 unit e2e PYTEST_SUMMARY=-rfE"
	@$(SKIPPED)

test-rest: install ## What CI runs after `make test`: the remainder of `make test-all`, and `make extended`
	@$(BESIDE) "$(MAKE) --no-print-directory sim" "$(MAKE) --no-print-directory -j 1 unit e2e extended PYTEST_SUMMARY=-rfE \
	  UNIT_TESTS='$(UNIT_TESTS) and slow' E2E_TESTS='$(E2E_TESTS) and not essential'"
	@$(SKIPPED)

unit: servers ## Only the tests that need no world, three at a time, as many of them wait
	$(BIN)/pytest -n 3 --dist worksteal -m "$(UNIT_TESTS)" tests/unit \
	  --junitxml $(TEST_REPORTS)/unit.xml $(PYTEST_SUMMARY)

# Measuring slows the code, which can fail a test. The report is still written.
coverage: servers ## Branch coverage of the unit tests (or TESTS=PATH) and their subprocesses, in build/coverage/html
	rm -rf build/coverage
	$(BIN)/coverage run -m pytest -q -n 2 --dist worksteal -m "$(UNIT_TESTS)" $(TESTS); outcome=$$?; \
	  $(BIN)/coverage combine -q && $(BIN)/coverage html -q && $(BIN)/coverage report && exit $$outcome

sim: install ## Simulate SEEDS=300 runs, and check their invariants and coverage points
	$(BIN)/faultlab sim raft --seeds $(SEEDS) --all-marks
	$(BIN)/faultlab sim paxos --seeds $(SEEDS) --all-marks
	$(BIN)/faultlab sim byzantine --seeds $(LIAR_SEEDS) --all-marks
	$(BIN)/faultlab sim shop --seeds $(SHOP_SEEDS) --all-marks
	$(BIN)/faultlab sim leaderless --seeds $(SEEDS) --all-marks
	$(BIN)/faultlab sim multileader --seeds $(SITE_SEEDS) --all-marks
	$(BIN)/faultlab sim shards --seeds $(SHARD_SEEDS) --all-marks

parity: install ## Compare the embedded API with a kube-apiserver, where this machine has its programs
	$(BIN)/pytest -m parity tests/parity

parity-record: install ## Record a kube-apiserver's answers, which the unit tests play back
	$(BIN)/python -m tests.parity.recording

parity-record-kubelet: install ## Record how kind's kubelet reports pods, which the embedded node is held to
	$(BIN)/python -m tests.parity.kubelet kind-$(KIND_CLUSTER)

e2e: servers ## Only the tests that run the embedded world: in two or three worlds at a time, as they mostly wait
	$(BIN)/pytest -n auto --dist loadgroup -m "$(E2E_TESTS)" tests/e2e \
	  --junitxml $(TEST_REPORTS)/e2e.xml $(PYTEST_SUMMARY)

extended: servers ## Beyond `make test-all`: tests on a real kube-apiserver, and slow end-to-end variants
	$(BIN)/pytest -n 3 --dist loadfile -m "(parity or extended) and not soak" tests/parity tests/unit/charts \
	  tests/unit/operator/api
	$(BIN)/pytest -n 3 --dist loadfile -m "(e2e or extended) and not soak" tests/unit/embedded \
	  tests/unit/workloads/systems/raft/test_healing.py tests/unit/workloads/load/service/test_own_locustfile.py
	$(BIN)/faultlab images pull $$(sed -n 's/^ *image: //p' chaos/scenarios/mysql-lost-update.yaml)
	$(BIN)/pytest -n auto --dist loadgroup -m "extended and not soak" tests/e2e

test-root: install ## For root: the tests of what the embedded world does differently when root starts it
	@[ "$$(id -u)" = 0 ] || { echo "Run this as root. For other users, make test-all has the same tests." >&2; exit 1; }
	$(BIN)/pytest -n 2 --dist loadfile -m "root and not soak" $(call marked,root)

# Inside the project, uv would add pyproject's constraints, which have no hashes.
ARM64_INSTALL := $(BIN)/uv pip install --directory / --quiet --dry-run --target "$(CURDIR)/build/arm64" --python-version 3.15 \
  --python-platform aarch64-manylinux_2_36 --only-binary :all: --no-binary etcd3 --require-hashes

test-arm64: install ## The injectors' tests on an emulated arm64 kernel (ARM64=--short: a few; needs apt and qemu-system-arm)
	$(BIN)/python tests/arm64/machine.py $(ARM64)
	$(ARM64_INSTALL) -r "$(CURDIR)/requirements.lock"
	$(ARM64_INSTALL) -r "$(CURDIR)/requirements-build.lock"

SOAK := $(BIN)/python -m tests.soak $(PARTS) $(if $(LEDGER),--ledger $(LEDGER))

soak: images ## What takes hours; it resumes where it stopped (PARTS="scenarios ...", SHARD=2/3, RUNS=N; see docs/contributing/soak.md)
	$(BIN)/faultlab images pull --all
	$(SOAK) $(if $(SHARD),--shard $(SHARD)) $(if $(RUNS),--runs $(RUNS)) --kube-context kind-$(KIND_CLUSTER)

soak-table: install ## The outcomes of the soak so far
	@$(SOAK) --table

# Tests, tools and benchmarks also import their neighbours, and packages that only their pods have.
# So deptry reports only their imports of packages that some dependency happens to bring along.
ONLY_TRANSITIVE := --ignore DEP001,DEP002,DEP004 --exclude 'benchmarks/apps|.*/node_modules'

lint: install ## Style, formatting, the direction of imports, undeclared dependencies
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/lint-imports
	$(BIN)/deptry operator workloads chaos embedded cli course search
	$(BIN)/deptry tests tools benchmarks $(ONLY_TRANSITIVE)

format: install ## Rewrite the code in the project's format
	$(BIN)/ruff check --fix .
	$(BIN)/ruff format .

types: install ## mypy, strict
	$(BIN)/mypy

generate: install ## Write the CRDs, docs/reference/, docs/inconclusive.md, the table of isolation levels, and the clients in scenarios
	$(BIN)/python -m faultlab_operator.api.generate
	$(BIN)/python tools/metrics_page.py
	$(BIN)/python tools/chart_version.py
	$(BIN)/python tools/library_clients.py
	@if command -v helm >/dev/null; then $(MAKE) --no-print-directory golden-chart; fi
	$(BIN)/python tools/reference_pages.py
	$(BIN)/python tools/inconclusive_page.py
	$(BIN)/python tools/isolation_table.py

recordings: install ## Record the lessons on real servers again: all, or LESSONS="NAME ..."; live, or FROM="DIR ..." of stored runs
	$(BIN)/python tools/recordings.py $(LESSONS) $(if $(FROM),--from $(FROM))

page: ## Build the lab's page, the course's player, the report's player, Locust's Faults tab and the simulator's diagram from web/ (needs Node 26)
	@cd web && npm ci --silent && npm run --silent build

page-check: ## Compare what is built with its sources in web/, where there is Node
	@web/check.sh

# What runs the lessons in a browser: Pyodide, and the one compiled package that the simulator needs.
build/wheels/.fetched: tools/site/wheels.lock tools/site/package-lock.json | install
	@command -v npm >/dev/null || { echo "The site needs npm, which fetches Pyodide for it" >&2; exit 1; }
	cd tools/site && npm ci --silent --ignore-scripts --no-audit
	rm -rf build/wheels
	$(BIN)/pip download --quiet --disable-pip-version-check --no-deps --only-binary :all: --require-hashes \
	  --platform pyemscripten_2026_0_wasm32 --python-version 3.14 -r tools/site/wheels.lock --dest build/wheels
	@touch $@

docs: install build/wheels/.fetched ## Write the manual and the course as a static site into build/site (needs npm)
	@$(BIN)/python tools/site/build.py

pictures: install docs ## Make the manual's pictures anew from real runs, or ONLY=sandbox or ONLY=examples (needs Chromium, and a quiet machine)
	@$(BIN)/pip install --quiet --disable-pip-version-check 'pillow>=13.1,<14'
	PYTHONPATH=. $(BIN)/python tools/pictures.py $(ONLY)

dist: docs ## Build the wheel, the source archive, the chart and the site into dist/ (needs npm and helm)
	@command -v helm >/dev/null || { echo "The chart's package needs helm: https://helm.sh/docs/intro/install/" >&2; exit 1; }
	rm -rf dist
	$(BIN)/uv build --quiet --python $(BIN)/python --sdist --wheel --out-dir dist
	helm package charts/faultlab --destination dist/chart
	cp -R build/site dist/site

# The requirements of extras, or of the build, one a line.
REQUIRED := $(BIN)/python -c 'import sys, tomllib; project = tomllib.load(open("pyproject.toml", "rb")); \
  sets = project["project"]["optional-dependencies"] | {"build": project["build-system"]["requires"]}; \
  print(*(one for name in sys.argv[1:] for one in sets[name]), sep=chr(10))'
COMPILE := $(BIN)/uv pip compile --quiet --universal --python-version 3.15 --no-emit-index-url \
  --custom-compile-command 'make lock' $(LOCK_FLAGS)
FOR_IMAGE := --generate-hashes --no-strip-extras

# The third lock is for .venv. It also has what installs and builds: pip, and editables, which hatchling asks for.
lock: install ## Write the locks anew from pyproject's ranges (LOCK_FLAGS=--upgrade: all of them newest)
	@$(REQUIRED) node load locks agent operator | $(COMPILE) $(FOR_IMAGE) - --output-file requirements.lock
	@{ $(REQUIRED) build; echo 'setuptools>=70.1'; } | $(COMPILE) $(FOR_IMAGE) - --output-file requirements-build.lock
	@{ $(REQUIRED) build; printf '%s\n' pip editables setuptools; } | $(COMPILE) pyproject.toml --extra dev - --no-annotate \
	  --constraint requirements.lock --constraint requirements-build.lock --output-file requirements-dev.lock

kind-up: ## Make, start or upgrade a kind cluster with the lab in it (needs docker, kind, kubectl, helm)
	@charts/kind.sh up

kind-load: ## Build the image and load it into the kind cluster's nodes
	@charts/kind.sh load

KIND_PYTEST := $(BIN)/pytest --world kind --kube-context kind-$(KIND_CLUSTER) tests/e2e tests/parity tests/unit/image

# pytest exits with 5 if KIND_TESTS selects none of the tests that can share the cluster.
test-kind: install ## The end-to-end tests and the comparison with the embedded world, on the kind cluster
	$(KIND_PYTEST) -n 2 --dist loadgroup -m "($(KIND_TESTS)) and not soak and shares_cluster" || [ $$? = 5 ]
	$(KIND_PYTEST) -m "($(KIND_TESTS)) and not soak and not shares_cluster"

kind-down: ## Delete the kind cluster
	@charts/kind.sh down

kind-logs: ## Collect logs and states of the kind cluster in results/kind/
	@charts/kind.sh logs

golden: golden-chart ## Write the golden files anew, after a change of chart, CRDs, pods or a verdict's wording
	FAULTLAB_UPDATE_GOLDEN=1 $(BIN)/pytest -q tests/unit/operator/judge/test_golden_stories.py \
	  tests/unit/operator/children/test_golden_children.py

# `make generate` runs only this, so that it never accepts a changed verdict unseen.
golden-chart: install
	FAULTLAB_UPDATE_GOLDEN=1 $(BIN)/pytest -q tests/unit/charts/test_rendering.py -k golden

# These need a cluster, arguments, or hours, or write no JSON.
SEPARATE_BENCHMARKS := $(patsubst %,benchmarks/%.py,cluster find meter openapi standing_lab)

benchmarks: images ## Run the programs of benchmarks/ that need no cluster or arguments, and leave results/benchmarks/*.json
	@mkdir -p results/benchmarks
	@for program in $(filter-out $(SEPARATE_BENCHMARKS),$(wildcard benchmarks/*.py)); do \
	  echo "== $$program"; $(BIN)/python $$program --json results/benchmarks/$$(basename $$program .py).json || exit 1; \
	done

clean: ## Remove the venv, caches and results
	rm -rf $(VENV) results build dist .mypy_cache .ruff_cache .pytest_cache .hypothesis .import_linter_cache
