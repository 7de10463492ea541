#!/usr/bin/env bash
# A kind cluster with the lab in it: what `make kind-up`, `kind-load`, `kind-down` and `kind-logs` run.
#   charts/kind.sh up | load | down | logs
# From the environment:
#   KIND_CLUSTER          the cluster's name                        faultlab
#   KIND_NODE_IMAGE       the nodes' image                          the one that charts/kind.yaml names
#   KIND_IGNORE_LIMITS    if set, low inotify limits and too little memory only warn
#   KIND_START_SECONDS    how long started nodes may take to answer 120
#   FAULTLAB_PAGES_PORT   this machine's port of the lab's pages    8080 (taken when the cluster is made)
#   FAULTLAB_LOCUST_PORT  this machine's port of Locust's page      8089 (likewise)
# Needs bash 3.2 or later, docker (or Podman's shim of that name), kind, kubectl, helm 3.14 or later.
# Every step may be run again; `up` goes on where it stopped.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

KIND_VERSION=v0.33.0
# Earlier releases cannot read the configuration of the containerd in charts/kind.yaml's node image.
MIN_KIND_VERSION=v0.32.0
KUBECTL_VERSION=v1.34.11
# All nodes share these limits. kind's known issues name the defaults of 128 and 8192 as too low.
MIN_INOTIFY_INSTANCES=512
MIN_INOTIFY_WATCHES=16384
# A virtual machine that was given 4 GiB reports somewhat less.
MIN_MEMORY_MIB=3500
MAX_MTU=1500
CLUSTER=${KIND_CLUSTER:-faultlab}
START_SECONDS=${KIND_START_SECONDS:-120}
NETWORK=kind-$CLUSTER-mtu-$MAX_MTU
NETWORK_LABEL=faultlab.dev/kind-cluster=$CLUSTER
CONTEXT=kind-$CLUSTER
RELEASE=faultlab
RELEASE_NAMESPACE=faultlab-system
SYSTEMS_NAMESPACE=faultlab
# Marks the workers that have had their labels, so that a label that the user has removed since does not come back.
LABELLED=faultlab.dev/kind-labelled
VERSION=$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' workloads/faultlab/__init__.py)
# With its registry, since Podman would otherwise put it under localhost/, where the nodes do not look.
IMAGE=docker.io/faultlab/faultlab:$VERSION
IMAGE_SOURCES="Dockerfile .dockerignore requirements.lock requirements-build.lock pyproject.toml README.md LICENSE docs
  chaos/faultlab_chaos chaos/scenarios charts/faultlab/files/crds operator/faultlab_kube operator/faultlab_operator workloads/faultlab
  course/faultlab_course"
RESULTS=results/kind
LOG=$RESULTS/$CLUSTER.log

# --- what a person sees -------------------------------------------------------------------------------------------

say() { printf '%s\n' "$@"; }

fail() {
  printf '%s\n' "$@" >&2
  exit 1
}

# The log without Go's stack traces (a function, then its indented file and line) and kubeadm's debug lines.
readable_log() {
  sed -E -e '$!N' -e '/\n[[:space:]]+[^[:space:]]+\.(go|s):[0-9]+/d' -e P -e D "$LOG" |
    sed -E '/^(I[0-9]{4} |goroutine [0-9]+ |Stack Trace:|$)/d'
}

# step TEXT COMMAND...: one line with the seconds it took; what the command says goes to the log.
step() {
  local text=$1 from=$SECONDS
  shift
  printf '%-68s' "$text"
  printf '\n== %s: %s\n' "$text" "$*" >>"$LOG"
  if "$@" >>"$LOG" 2>&1; then
    printf '%5d s\n' $((SECONDS - from))
    return 0
  fi
  printf 'failed after %d s\n' $((SECONDS - from))
  readable_log | tail -n 25 | sed 's/^/    /' >&2
  say "  full log: $LOG" >&2
  return 1
}

# retry COMMAND...: repeats a command until it succeeds, for at most START_SECONDS.
retry() {
  local deadline=$((SECONDS + 10#$START_SECONDS))
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || return 1
    sleep 2
  done
}

half_made=
exec 4>&2
interrupted() {
  trap '' INT TERM
  exec 2>&4 # the step that was interrupted had its output in the log
  printf '\ninterrupted\n' >&2
  if [ -n "$half_made" ]; then
    say "removing the half-made cluster $CLUSTER" >&2
    kind delete cluster --name "$CLUSTER" >>"$LOG" 2>&1 || true
  else
    say "what is done stays; make kind-up goes on, make kind-down removes all of it" >&2
  fi
  exit 130
}
trap interrupted INT TERM

# --- what it is made with -------------------------------------------------------------------------------------------

# download NAME URL: the command that gets a program.
download() {
  if [ "$(uname -s)" = Darwin ]; then
    say "brew install $1"
  else
    say "curl -fLo /tmp/$1 $2 && sudo install /tmp/$1 /usr/local/bin/$1"
  fi
}

# how_to_get PROGRAM: in the words of `faultlab doctor`.
how_to_get() {
  local system machine
  system=$(uname -s | tr '[:upper:]' '[:lower:]')
  machine=$(uname -m | sed 's/^x86_64$/amd64/;s/^aarch64$/arm64/')
  case $1 in
    docker)
      if command -v podman >/dev/null; then
        say "printf '#!/bin/sh\\nexec podman \"\$@\"\\n' | sudo tee /usr/local/bin/docker && sudo chmod +x /usr/local/bin/docker   (Podman's docker shim)"
      elif [ "$system" = darwin ]; then
        say "brew install --cask docker"
      elif command -v dnf >/dev/null; then
        say "sudo dnf install moby-engine && sudo systemctl enable --now docker && sudo usermod -aG docker \$USER   (then log in again)"
      else
        say "sudo apt install docker.io && sudo usermod -aG docker \$USER   (then log in again)"
      fi ;;
    kind) download kind "https://kind.sigs.k8s.io/dl/$KIND_VERSION/kind-$system-$machine" ;;
    kubectl) download kubectl "https://dl.k8s.io/release/$KUBECTL_VERSION/bin/$system/$machine/kubectl" ;;
    helm)
      if [ "$system" = darwin ]; then
        say "brew install helm"
      elif command -v dnf >/dev/null; then
        say "sudo dnf install helm"
      else
        say "curl -fsSL https://raw.githubusercontent.com/helm/helm/main/scripts/get-helm-3 | bash"
      fi ;;
  esac
}

# need PROGRAM...: all of them are there and docker's engine answers; else every one that is missing is named.
need() {
  local program missing='' said fix
  for program in "$@"; do
    command -v "$program" >/dev/null && continue
    missing=1
    printf 'missing: %s\n  get it:  %s\n' "$program" "$(how_to_get "$program")" >&2
  done
  [ -z "$missing" ] || exit 1
  if ! said=$(docker version --format '{{.Server.Version}}' 2>&1); then
    case $said in
      *[Pp]ermission\ denied*) fix="sudo usermod -aG docker \$USER   (then log in again)" ;;
      *) if [ "$(uname -s)" = Darwin ]; then fix="start Docker Desktop"; else fix="sudo systemctl enable --now docker"; fi ;;
    esac
    fail "docker's engine does not answer: $(printf '%s' "$said" | tail -n 1)" "  mend it:  $fix"
  fi
}

# version_number TEXT: 32001 for "kind v0.32.1 go1.25"; nothing if the text has no version.
version_number() {
  if [[ $1 =~ ([0-9]+)\.([0-9]+)\.([0-9]+) ]]; then
    say $((10#${BASH_REMATCH[1]} * 1000000 + 10#${BASH_REMATCH[2]} * 1000 + 10#${BASH_REMATCH[3]}))
  fi
}

how_to_upgrade_kind() {
  if [ "$(uname -s)" = Darwin ]; then say "brew upgrade kind"; else how_to_get kind; fi
}

# An old kind is only an error with our node image. The user's own image, or an existing cluster's, may be old too.
check_kind_version() {
  local version number problem
  version=$(kind version 2>/dev/null | sed -n '1s/^kind \([^ ]*\).*/\1/p') || true
  number=$(version_number "$version")
  [ -n "$number" ] && [ "$number" -lt "$(version_number "$MIN_KIND_VERSION")" ] || return 0
  problem="kind $version cannot load images into the default node image, which needs kind $MIN_KIND_VERSION or later"
  if [ -n "${KIND_NODE_IMAGE:-}" ] || cluster_exists; then
    say "warning: $problem; going on, since your nodes may have an older image" >&2
    return
  fi
  fail "$problem" "  upgrade it:  $(how_to_upgrade_kind)" \
    "  or use a node image from the release notes of your kind:  make kind-up KIND_NODE_IMAGE=kindest/node:TAG"
}

node_image() { say "${KIND_NODE_IMAGE:-$(sed -n 's/^ *image: //p' charts/kind.yaml | sed -n 1p)}"; }

pull_node_image() { docker image inspect "$(node_image)" >/dev/null 2>&1 || docker pull "$(node_image)"; }

# False on macOS, with Docker Desktop for Linux, and with a remote engine.
docker_shares_kernel() { [ "$(docker info --format '{{.KernelVersion}}' 2>/dev/null)" = "$(uname -r)" ]; }

refuse_low_limit() {
  [ -n "${KIND_IGNORE_LIMITS:-}" ] || fail "$1" "  or try anyway:  make kind-up KIND_IGNORE_LIMITS=1"
  say "warning: $1" >&2
}

# The limits that count are those of Docker's kernel. Limits that cannot be read are not checked.
check_inotify_limits() {
  local files=(/proc/sys/fs/inotify/max_user_instances /proc/sys/fs/inotify/max_user_watches)
  local limits where sysctl instances watches settings='' problem
  if docker_shares_kernel; then
    limits=$(cat "${files[@]}" 2>>"$LOG") || return 0
    where="on this machine" sysctl="sudo sysctl -w"
  else
    step "pulling the node image" pull_node_image || exit 1
    limits=$(docker run --rm --entrypoint cat "$(node_image)" "${files[@]}" 2>>"$LOG") || return 0
    where="in Docker's virtual machine" sysctl="docker run --rm --privileged --entrypoint sysctl $(node_image) -w"
  fi
  [[ $limits =~ ^([0-9]+)[[:space:]]+([0-9]+)$ ]] || return 0
  instances=${BASH_REMATCH[1]} watches=${BASH_REMATCH[2]}
  [ "$instances" -ge "$MIN_INOTIFY_INSTANCES" ] || settings=" fs.inotify.max_user_instances=$MIN_INOTIFY_INSTANCES"
  [ "$watches" -ge "$MIN_INOTIFY_WATCHES" ] || settings="$settings fs.inotify.max_user_watches=524288"
  [ -n "$settings" ] || return 0
  problem="the inotify limits $where ($instances instances, $watches watches) are low for four nodes,
which may fail with \"too many open files\"
  raise them until the next reboot:  $sysctl$settings"
  refuse_low_limit "$problem"
}

# Podman reports its memory under another name. Memory that cannot be read is not checked.
check_memory() {
  local bytes
  bytes=$(docker info --format '{{.MemTotal}}' 2>/dev/null || docker info --format '{{.Host.MemTotal}}' 2>/dev/null) || return 0
  [[ $bytes =~ ^[1-9][0-9]*$ ]] && [ $((bytes >> 20)) -lt "$MIN_MEMORY_MIB" ] || return 0
  refuse_low_limit "Docker has $((bytes >> 20)) MiB of memory, and four nodes with the lab need 4 GiB
  with Colima:          colima stop && colima start --memory 4
  with Podman:          podman machine stop && podman machine set --memory 4096 && podman machine start
  with Docker Desktop:  Settings, Resources, Memory limit"
}

# --- the cluster ----------------------------------------------------------------------------------------------------

# Not grep -q: it stops reading at the first match, and under pipefail kind's broken pipe would count as "no".
cluster_exists() { kind get clusters 2>/dev/null | grep -Fx "$CLUSTER" >/dev/null; }

list_nodes() { kind get nodes --name "$CLUSTER" | sort; }

api_get() { kubectl --context "$CONTEXT" --request-timeout 5s get --raw "$1" >/dev/null; }

# A node's Ready condition may date from before it was stopped, and its address may have changed since. So each kubelet
# is asked through the API server, which dials the address that the node has registered.
cluster_answers() {
  local node
  api_get /readyz || return 1
  for node in $(list_nodes); do
    api_get "/api/v1/nodes/$node/proxy/healthz" || return 1
  done
}

# The kubeconfig may lack the cluster, or name an earlier one. kind reads the right one from the running control plane.
connect_to_cluster() {
  api_get /readyz || kind export kubeconfig --name "$CLUSTER" || return 1
  cluster_answers
}

start_cluster() {
  local node
  for node in $(list_nodes); do
    case $(docker inspect --format '{{.State.Status}}' "$node") in
      running) ;;
      paused) docker unpause "$node" || return 1 ;;
      *) docker start "$node" || return 1 ;;
    esac
  done
  retry connect_to_cluster
}

explain_failed_start() {
  if grep -Eq 'port is already allocated|address already in use' "$LOG"; then
    fail "  another program has taken a port of the cluster; end that program, then:  make kind-up"
  fi
  # A reboot resets limits that were raised with sysctl.
  (KIND_IGNORE_LIMITS=1 check_inotify_limits) >/dev/null || true
  fail "  to see why:  make kind-logs" \
    "  to try again, which loses nothing:  docker restart $(list_nodes | tr '\n' ' ')&& make kind-up" \
    "  as a last resort:  make kind-down kind-up" \
    "    That deletes every system in the cluster with its data, the stored runs, and the Helm values that you set."
}

listens() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# free_port PORT WHAT VARIABLE
free_port() {
  case $1 in '' | *[!0-9]*) fail "$3=$1: expected a port's number" ;; esac
  if listens "$1"; then
    fail "port $1 of this machine is taken, and the cluster wants it for $2" \
      "  free it, or take another one:  make kind-up $3=$(($1 + 10000))"
  fi
}

kind_configuration() {
  sed -e "s/hostPort: 8080/hostPort: $1/" -e "s/hostPort: 8089/hostPort: $2/" charts/kind.yaml
}

# network_mtu NAME: empty if the network sets none; fails if there is no such network.
network_mtu() { docker network inspect --format '{{index .Options "com.docker.network.driver.mtu"}}' "$1" 2>/dev/null; }

# Nodes and pods inherit the MTU of kind's network, which copies that of Docker's bridge: 65535 with Docker Desktop.
# Network faults act on packets, so there the cluster gets a network of its own. No existing network is changed.
choose_network() {
  local mtu
  [ -z "${KIND_EXPERIMENTAL_DOCKER_NETWORK:-}" ] || return 0
  mtu=$(network_mtu kind) || mtu=$(network_mtu bridge) || return 0
  [[ $mtu =~ ^[0-9]+$ ]] && [ "$mtu" -gt "$MAX_MTU" ] || return 0
  network_mtu "$NETWORK" >/dev/null ||
    docker network create --label "$NETWORK_LABEL" --opt "com.docker.network.driver.mtu=$MAX_MTU" "$NETWORK" || return 1
  export KIND_EXPERIMENTAL_DOCKER_NETWORK=$NETWORK
}

# Only the network that choose_network made has the label. Docker refuses to remove one that is in use.
remove_network() {
  [ -z "$(docker network ls --quiet --filter "label=$NETWORK_LABEL")" ] || docker network rm "$NETWORK"
}

create_cluster() {
  choose_network || return 1
  kind_configuration "$1" "$2" |
    kind create cluster --name "$CLUSTER" --config - ${KIND_NODE_IMAGE:+--image "$KIND_NODE_IMAGE"} --wait 120s --retain
}

# kind has kept the nodes (--retain). Once their logs are saved they are removed, so that the next attempt starts clean.
explain_failed_creation() {
  local folder
  folder=$RESULTS/logs-$CLUSTER-$(date +%Y%m%d-%H%M%S)/nodes
  sed -n 's/^ERROR: /  kind says: /p' "$LOG" >&2
  cluster_exists || fail "  no node was started; to try again:  make kind-up"
  kind export logs "$folder" --name "$CLUSTER" >>"$LOG" 2>&1 ||
    fail "  not all logs could be saved in $folder, so the nodes are kept:  docker logs $CLUSTER-control-plane" \
      "  to try again:  make kind-down kind-up"
  kind delete cluster --name "$CLUSTER" >>"$LOG" 2>&1 || true
  fail "  the nodes' logs: $folder (start with kubelet.log and serial.log)" "  to try again:  make kind-up"
}

# Makes the cluster, or starts those of its nodes that do not run.
ensure_cluster() {
  local pages=${FAULTLAB_PAGES_PORT:-8080} locust=${FAULTLAB_LOCUST_PORT:-8089}
  if ! cluster_exists; then
    free_port "$pages" "the lab's pages" FAULTLAB_PAGES_PORT
    free_port "$locust" "Locust's page" FAULTLAB_LOCUST_PORT
    check_memory
    check_inotify_limits
    half_made=1
    step "making the cluster $CLUSTER" create_cluster "$pages" "$locust" || explain_failed_creation
    half_made=
    return
  fi
  cluster_answers 2>/dev/null || step "starting the cluster $CLUSTER" start_cluster || explain_failed_start
  say "cluster $CLUSTER exists: upgrading it"
}

nodes_ready() { kubectl --context "$CONTEXT" wait --for=condition=Ready nodes --all --timeout=180s; }

# kind's own wait is for the control plane alone.
explain_unready_nodes() {
  {
    kubectl --context "$CONTEXT" --request-timeout 10s get nodes
    kubectl --context "$CONTEXT" --request-timeout 10s -n kube-system get pods --field-selector status.phase!=Succeeded
  } 2>&1 | sed 's/^/    /' >&2
  (KIND_IGNORE_LIMITS=1 check_inotify_limits) >/dev/null || true
  fail "  more:  make kind-logs"
}

# Gives each worker a zone and the consent to node faults, once. A label that is there keeps its value.
label_workers() {
  local node label zones=(a b c) index=0
  for node in $(list_nodes | grep -E -e '-worker[0-9]*$'); do
    for label in "topology.kubernetes.io/zone=zone-${zones[index % 3]}" faultlab.dev/chaos=enabled "$LABELLED=true"; do
      kubectl --context "$CONTEXT" label nodes --selector "kubernetes.io/hostname=$node,!$LABELLED,!${label%=*}" "$label" ||
        return 1
    done
    index=$((index + 1))
  done
  # Whenever a volume is made or deleted, a pod of this namespace runs on its worker for a moment.
  kubectl --context "$CONTEXT" label namespaces faultlab.dev/chaos=enabled \
    --selector 'kubernetes.io/metadata.name=local-path-storage,!faultlab.dev/chaos'
}

# DNS and new volumes must outlive any worker. Both tolerate the control plane, but start on the first Ready node.
pin_cluster_services() {
  # With the operator and the loads, it needs twice a worker's share of a busy machine. A rootless engine may refuse.
  docker update --cpu-shares 2048 "$CLUSTER-control-plane" || true
  local patch='{"spec":{"template":{"spec":{"nodeSelector":{"node-role.kubernetes.io/control-plane":""}}}}}'
  kubectl --context "$CONTEXT" --namespace kube-system patch deployment coredns --patch "$patch" &&
    kubectl --context "$CONTEXT" --namespace local-path-storage patch deployment local-path-provisioner --patch "$patch"
}

# host_url NODE_PORT: where this machine's browsers reach a node port, as the cluster was made; empty if nowhere.
host_url() {
  local port
  port=$(docker port "$CLUSTER-control-plane" "$1/tcp" 2>/dev/null | sed -n '1s/.*://p')
  [ -z "$port" ] || say "http://localhost:$port"
}

# --- the image ------------------------------------------------------------------------------------------------------

# The last commit that changed what is in the image, so that other commits do not make a new image.
revision() {
  local commit
  # shellcheck disable=SC2086  # a list of paths
  if commit=$(git log -1 --format=%H -- $IMAGE_SOURCES 2>/dev/null) && [ -n "$commit" ]; then
    git diff --quiet HEAD -- $IMAGE_SOURCES || commit=$commit-dirty
    say "$commit"
  else
    say unknown
  fi
}

build_image() {
  BUILDX_NO_DEFAULT_ATTESTATIONS=1 docker build --tag "$IMAGE" \
    --build-arg VERSION="$VERSION" --build-arg REVISION="$(revision)" .
}

# Nodes that have this very image are left alone (kind compares the ids).
load_image() { kind load docker-image "$IMAGE" --name "$CLUSTER"; }

explain_failed_load() {
  if grep -q 'unknown containerd config version' "$LOG"; then
    fail "  this kind is too old for the nodes' image; upgrade it:  $(how_to_upgrade_kind)"
  fi
  exit 1
}

image_id() { docker image inspect --format '{{.Id}}' "$IMAGE"; }

# --- the lab --------------------------------------------------------------------------------------------------------

# The image's id is in the pods' annotations, so that a new image under the same tag still rolls them. The operator
# then rolls the systems' pods. Values that the user has set are kept, except for those that are given here.
install_chart() {
  local id version apply=
  id=$(image_id)
  version=$(version_number "$(helm version --short)")
  # Helm 4 would apply on the server, where a field that was changed by hand is a conflict.
  [ "${version:-0}" -lt 4000000 ] || apply=--server-side=false
  helm upgrade --install "$RELEASE" charts/faultlab --kube-context "$CONTEXT" $apply \
    --namespace "$RELEASE_NAMESPACE" --create-namespace --reset-then-reuse-values --values charts/kind-values.yaml \
    --set-string "pages.url=$(host_url 30080),pages.locustURL=$(host_url 30089)" \
    --set-string "operator.podAnnotations.faultlab\.dev/image-id=$id" \
    --set-string "agent.podAnnotations.faultlab\.dev/image-id=$id" \
    --wait --timeout 3m || return 1
  # To helm, a DaemonSet with one pod missing is ready.
  kubectl --context "$CONTEXT" --namespace "$RELEASE_NAMESPACE" rollout status daemonset/faultlab-agent --timeout 60s
}

explain_failed_install() {
  local kube="kubectl --context $CONTEXT --request-timeout 10s -n $RELEASE_NAMESPACE"
  if grep -q 'unknown flag: --reset-then-reuse-values' "$LOG"; then
    fail "  this needs helm 3.14 or later; upgrade it:  $(how_to_get helm)"
  fi
  {
    $kube get pods
    $kube get events --field-selector type=Warning --sort-by=.lastTimestamp | tail -n 8
    $kube logs deployment/faultlab-operator --tail 15
  } 2>&1 | sed 's/^/    /' >&2
  if tail -n 5 "$LOG" | grep -q 'another operation'; then
    say "  a helm that was killed still holds the release; if none is running any more:" \
      "  kubectl --context $CONTEXT -n $RELEASE_NAMESPACE delete secret -l 'owner=helm,name=$RELEASE,status in (pending-install,pending-upgrade,pending-rollback)'" >&2
  fi
  fail "  what its pods say:  make kind-logs"
}

# page_link URL: with the token, where the operator says it.
# After a start of the nodes, the operator's pod may count as ready before it runs again.
page_link() {
  local link
  link=$(retry kubectl --context "$CONTEXT" --namespace "$RELEASE_NAMESPACE" --request-timeout 20s \
    exec deployment/faultlab-operator -- faultlab-operator --page 2>>"$LOG") || true
  say "${link:-$1}"
}

what_next() {
  local pages locust kubectl=kubectl
  [ "$(kubectl config current-context 2>/dev/null)" = "$CONTEXT" ] || kubectl="kubectl --context $CONTEXT"
  pages=$(host_url 30080) locust=$(host_url 30089)
  # The token opens the whole lab, so it must not end up in a file or a job's output.
  if [ -n "$pages" ] && [ -t 1 ] && [ -z "${CI:-}" ]; then pages=$(page_link "$pages"); fi
  cat <<END

The lab is in the cluster $CLUSTER (context $CONTEXT, namespace $SYSTEMS_NAMESPACE). Open these in a browser:
  The lab's page:     ${pages:-not mapped to this machine}
  Locust's dashboard: ${locust:-not mapped to this machine}
Stored runs, your own systems and changes need the link with the token, which authorizes both. To print it:
  $kubectl -n $RELEASE_NAMESPACE exec deployment/faultlab-operator -- faultlab-operator --page

Deploy a Raft store under load. Once it is ready, cut off its leader, and watch the failover on both pages:
  $kubectl apply -f examples/raft.yaml
  $kubectl apply -f chaos/faults/raft-partition.yaml
  $kubectl get raftclusters -w

The other two systems, whose files name their faults:
  $kubectl apply -f examples/locks.yaml      # Redlock against etcd
  $kubectl apply -f examples/sharding.yaml   # a sharded store with a hot-spot mitigator

To repeat a fault, delete it first:  $kubectl delete -f FILE
make kind-logs collects what to look at when something is wrong; make kind-down removes the cluster.
END
}

# --- the commands ---------------------------------------------------------------------------------------------------

up() {
  case $START_SECONDS in *[!0-9]*) fail "KIND_START_SECONDS=$START_SECONDS: expected a number of seconds" ;; esac
  need docker kind kubectl helm
  check_kind_version
  ensure_cluster
  step "building $IMAGE" build_image || exit 1
  step "waiting until all nodes are ready" nodes_ready || explain_unready_nodes
  step "giving the workers zones and the consent to node faults" label_workers || exit 1
  step "keeping DNS and the volumes' provisioner on the control plane" pin_cluster_services || exit 1
  step "loading it into the nodes" load_image || explain_failed_load
  step "installing the chart, waiting until all is ready" install_chart || explain_failed_install
  kubectl config set-context "$CONTEXT" --namespace "$SYSTEMS_NAMESPACE" >>"$LOG"
  say "ready after $SECONDS s"
  what_next
}

load() {
  need docker kind
  cluster_exists || fail "there is no cluster $CLUSTER; make it first:  make kind-up"
  step "building $IMAGE" build_image || exit 1
  step "loading it into the nodes" load_image || explain_failed_load
}

down() {
  need docker kind
  if cluster_exists; then
    step "deleting the cluster $CLUSTER" kind delete cluster --name "$CLUSTER"
  else
    say "there is no cluster $CLUSTER"
  fi
  remove_network >>"$LOG" 2>&1 || say "warning: the network $NETWORK was not removed; see $LOG" >&2
}

mkdir -p "$RESULTS"
case ${1:-} in
  up | load | down)
    : >"$LOG"
    "$1"
    ;;
  logs) . charts/kind-logs.sh ;;
  *) fail "usage: charts/kind.sh up|load|down|logs" ;;
esac
