name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    name: ${{ matrix.stage }}
    strategy:
      fail-fast: false
      matrix:
        stage: [lint, pages, arm64, tests, no-namespaces, kind]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the test of a rollout runs older members from the history
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Allow user namespaces, and enough file watches for four nodes
        run: |
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
          sudo sysctl fs.inotify.max_user_instances=512 fs.inotify.max_user_watches=524288
      # The runner brings Docker, kubectl and Helm.
      - name: Install kind and redis-cli
        if: matrix.stage == 'tests' || matrix.stage == 'kind'
        run: |
          go install "sigs.k8s.io/kind@$(sed -n 's/^KIND_VERSION=//p' charts/kind.sh)"
          sudo apt-get update -qq
          sudo apt-get install -y -qq --no-install-recommends redis-tools
      - if: matrix.stage != 'arm64'
        run: .ci/run ${{ matrix.stage }}
      # The emulated machine is made of Debian's packages.
      - if: matrix.stage == 'arm64'
        run: docker run --rm --volume "$PWD:/faultlab" python:3.15-bookworm /faultlab/.ci/run arm64
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: results-${{ matrix.stage }}
          path: results
          if-no-files-found: ignore
          retention-days: 7
