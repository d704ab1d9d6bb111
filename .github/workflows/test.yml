name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The tests need Debian 12. They boot hosts on overlay mounts, which cannot lie on the container's own overlay.
    container: &container
      # A later Rust has new lints, which .ci/run denies.
      image: rust:1.100-bookworm
      options: --privileged --init
      volumes: [/tmp, /var/cache, /var/lib/containers, /var/lib/lxc, /var/tmp, "/lib/modules:/lib/modules:ro"]
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/prepare
      - run: rustup component add clippy rustfmt
      - name: Install micromamba, for scripts/test-el
        working-directory: /tmp
        run: |
          curl -fsSL -o micromamba.tar.bz2 https://conda.anaconda.org/conda-forge/linux-64/micromamba-2.9.0-0.tar.bz2
          echo '8761c382127e6363bd9e0a2451aa3ef90d071a79133f736e2f759a3bf13040dd  micromamba.tar.bz2' | sha256sum --check
          tar -xf micromamba.tar.bz2 -C /usr/local bin/micromamba
      - name: Install Python, for the benchmarks and the linters
        run: |
          micromamba create --yes --prefix /opt/python --override-channels --channel conda-forge "python=$(cat .python-version)"
          echo /opt/python/bin >>"$GITHUB_PATH"
      - run: .ci/run

  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: *container
    outputs:
      scenarios: ${{ steps.list.outputs.scenarios }}
    steps:
      - uses: actions/checkout@v7
      - run: scripts/install-tool cargo-nextest
      - name: List the long scenarios
        id: list
        shell: bash
        run: |
          names=$(cargo nextest list --locked --package system --profile only-long --message-format oneline |
            awk '{ print "\"" $2 "\"" }' | paste -sd ,)
          echo "scenarios=[$names]" >>"$GITHUB_OUTPUT"

  long:
    name: ${{ matrix.scenario }}
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container: *container
    strategy:
      fail-fast: false
      matrix:
        scenario: ${{ fromJSON(needs.list.outputs.scenarios) }}
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/prepare
      - run: scripts/test --only long -E "test(=$SCENARIO)"
        env:
          SCENARIO: ${{ matrix.scenario }}
