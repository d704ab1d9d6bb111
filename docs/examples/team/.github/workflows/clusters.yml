name: clusters

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 3 * * *"

permissions:
  contents: read

# One run at a time on main, so that a backup never meets the locks of an apply.
concurrency: clusters-${{ github.ref }}

defaults:
  run:
    # With this line, GitHub sets pipefail.
    shell: bash

jobs:
  check:
    if: github.event_name == 'pull_request'
    runs-on: [self-hosted, checks]
    strategy: &clusters
      fail-fast: false
      matrix:
        cluster: [staging, production]
    env:
      CLUSTER: ${{ matrix.cluster }}
    steps:
      - uses: actions/checkout@v7
      - run: ci/check "$CLUSTER"

  plan:
    if: github.event_name == 'push'
    runs-on: [self-hosted, clusters]
    strategy: *clusters
    environment: ${{ matrix.cluster }}
    env: &access
      CLUSTER: ${{ matrix.cluster }}
      PACKAGES: ${{ vars.PACKAGES }}
      SSH_KEY: ${{ secrets.SSH_KEY }}
      TLS_PASSPHRASE: ${{ secrets.TLS_PASSPHRASE }}
      MARATHON_SECRET: ${{ secrets.MARATHON_SECRET }}
      MESOS_AGENT_SECRET: ${{ secrets.MESOS_AGENT_SECRET }}
      MESOS_FRAMEWORK_SECRET: ${{ secrets.MESOS_FRAMEWORK_SECRET }}
      MESOS_MARATHON_SECRET: ${{ secrets.MESOS_MARATHON_SECRET }}
      MESOS_ZOOKEEPER_SECRET: ${{ secrets.MESOS_ZOOKEEPER_SECRET }}
    steps:
      - uses: actions/checkout@v7
      - run: ln -s "$PACKAGES" dist
      - run: ci/access calico-mesos-install plan "$CLUSTER/inventory.toml" --out plan.json
      - uses: actions/upload-artifact@v7
        with:
          name: plan-${{ matrix.cluster }}
          path: plan.json

  apply:
    if: github.event_name == 'push'
    needs: plan
    runs-on: [self-hosted, clusters]
    # Staging comes first, and its failure cancels production.
    strategy:
      max-parallel: 1
      matrix:
        cluster: [staging, production]
    environment: ${{ matrix.cluster }}
    env: *access
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: plan-${{ matrix.cluster }}
      - run: ln -s "$PACKAGES" dist
      - run: ci/access calico-mesos-install apply "$CLUSTER/inventory.toml" --plan plan.json --yes

  drift:
    if: github.event_name == 'schedule'
    runs-on: [self-hosted, clusters]
    strategy: *clusters
    environment: ${{ matrix.cluster }}
    env: *access
    steps:
      - uses: actions/checkout@v7
      - run: ln -s "$PACKAGES" dist
      - run: ci/access calico-mesos-install plan "$CLUSTER/inventory.toml" --detailed-exitcode

  backup:
    if: github.event_name == 'schedule'
    runs-on: [self-hosted, clusters]
    strategy: *clusters
    environment: ${{ matrix.cluster }}
    env: *access
    steps:
      - uses: actions/checkout@v7
      - run: |
          mkdir -p -m 700 ~/.gnupg  # otherwise both gpg processes create it, and one fails
          ci/access calico-mesos-install backup "$CLUSTER/inventory.toml" --out - |
            gpg --batch --encrypt --recipient-file backup-key.asc >"$CLUSTER.backup.gpg"
      - uses: actions/upload-artifact@v7
        with:
          name: backup-${{ matrix.cluster }}
          path: ${{ matrix.cluster }}.backup.gpg
          retention-days: 30
