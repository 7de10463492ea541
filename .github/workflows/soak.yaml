# Runs the parts of `make soak` on a machine each, and puts their ledgers together into one table. See docs/contributing/soak.md.
name: Soak

on:
  schedule:
    - cron: "17 1 * * 6"
  workflow_dispatch:

permissions:
  contents: read

concurrency: soak

jobs:
  part:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {part: simulations, shard: 1/1}
          - {part: fuzz, shard: 1/1}
          - {part: units, shard: 1/1}
          - {part: e2e, shard: 1/1}
          - {part: scenarios, shard: 1/3}
          - {part: scenarios, shard: 2/3}
          - {part: scenarios, shard: 3/3}
          - {part: alternatives, shard: 1/1}
          - {part: weaknesses, shard: 1/1}
          - {part: lessons, shard: 1/1}
          - {part: model, shard: 1/1}
          - {part: endurance, shard: 1/1}
          - {part: certain, shard: 1/1}
          - {part: kind, shard: 1/1}
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    env:
      PARTS: ${{ matrix.part }}
      SHARD: ${{ matrix.shard }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # some tests run older releases from the history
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
      - name: Allow user namespaces, and enough file watches for four nodes
        run: |
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
          sudo sysctl fs.inotify.max_user_instances=512 fs.inotify.max_user_watches=524288
      - name: Install redis-cli, and build the site
        run: |
          sudo apt-get update -qq
          sudo apt-get install -y -qq --no-install-recommends redis-tools
          make install docs
      - if: matrix.part == 'kind'
        run: |
          go install "sigs.k8s.io/kind@$(sed -n 's/^KIND_VERSION=//p' charts/kind.sh)"
          make kind-up
      - run: make soak
        timeout-minutes: 320 # leaves time to upload what has run
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: ledger-${{ strategy.job-index }}
          path: results/soak
          overwrite: true
          retention-days: 30

  table:
    if: always()
    needs: part
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: make install
      # One folder each: the shards of a part have files of the same name.
      - uses: actions/download-artifact@v5
        with:
          pattern: ledger-*
          path: results/parts
      - run: |
          mkdir -p results/soak
          for ledger in results/parts/*; do cp -R "$ledger/." results/soak; done
          make --no-print-directory soak-table | tee "$GITHUB_STEP_SUMMARY"
        shell: bash # with pipefail
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: table
          path: results/soak
          overwrite: true
