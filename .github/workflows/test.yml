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
    container:
      image: rust:1-bookworm
      options: --privileged --init
      volumes: [/tmp, /var/cache, /var/lib/containers, /var/lib/lxc, /var/tmp]
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$PWD" && rustup component add clippy rustfmt
      - run: .ci/run

  oldest-rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - run: rustup override set "$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)"
      - run: cargo check --locked
