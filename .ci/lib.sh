# The functions of .ci/run and its stages.

# A test bed provides an engine and kind's images on a machine that reaches no registry.
bed=${FAULTLAB_TEST_BED:-../shared/kindbed}
stops_bed=no

can_use_apt() { [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; }

# try_install PACKAGE: installs a Debian package if possible. Whatever needs the package says if it is missing.
try_install() {
  can_use_apt || return 0
  (apt-get update -qq && apt-get install -y -qq --no-install-recommends "$1") >/dev/null 2>&1 || true
}

# Sets CI_ENGINE to bed, docker or none. The bed also brings kube-apiserver, kubectl and helm for the tests.
start_engine() {
  local settings
  export CI_ENGINE=none
  if [ -x "$bed/up" ]; then
    KINDBED_CACHE=$(. "$bed/lib.sh" && printf %s "$CACHE") && export KINDBED_CACHE
    (. "$bed/lib.sh" && docker info >/dev/null 2>&1) || stops_bed=yes
    settings=$("$bed/up")
    export CI_CALLERS_PATH=$PATH
    eval "$settings"
    CI_ENGINE=bed
  elif command -v docker >/dev/null; then
    docker info >/dev/null 2>&1 || { echo "docker is there, but its engine does not answer: docker info" >&2; exit 1; }
    CI_ENGINE=docker
  fi
}

clean_up() {
  local job
  for job in $(jobs -p); do kill "$job" 2>/dev/null || true; done
  rm -rf "$CI_SCRATCH"
  [ "$stops_bed" = no ] || "$bed/down" >/dev/null 2>&1 || true
}

# prepare [STAGE...]: makes .venv and a scratch folder, and starts the engine if one of the stages needs it.
prepare() {
  local stage
  for stage in "$@"; do
    [ -f ".ci/stages/$stage" ] || { echo "There is no stage $stage. The stages are: $(ls -m .ci/stages)" >&2; exit 2; }
  done
  CI_SCRATCH=$(mktemp -d) && export CI_SCRATCH
  trap clean_up EXIT
  # Elsewhere such tests are skipped. Here that would hide every end-to-end test.
  export FAULTLAB_REQUIRE_NAMESPACES=1
  # A name and ports of its own keep CI away from a developer's cluster.
  export KIND_CLUSTER=faultlab-ci FAULTLAB_PAGES_PORT=18080 FAULTLAB_LOCUST_PORT=18089
  if [[ $# = 0 || " $* " =~ \ (tests|kind)\  ]]; then start_engine; fi
  make install
}

# run_stages STAGE...: runs the stages at the same time, and prints their output one after another.
run_stages() {
  local stage started=$SECONDS failed=()
  local -A pids
  for stage in "${@:2}"; do
    ".ci/stages/$stage" >"$CI_SCRATCH/$stage.log" 2>&1 &
    pids[$stage]=$!
  done
  echo "== $1"
  ".ci/stages/$1" || failed+=("$1")
  for stage in "${@:2}"; do
    echo "== $stage"
    wait "${pids[$stage]}" || failed+=("$stage")
    cat "$CI_SCRATCH/$stage.log"
  done
  [ ${#failed[@]} = 0 ] || { echo "== Failed: ${failed[*]}" >&2; exit 1; }
  echo "== Passed in $((SECONDS - started)) s: $*"
}
