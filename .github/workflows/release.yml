name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: sudo apt-get update && sudo apt-get install --yes --no-install-recommends cpio createrepo-c python3-venv rpm rpm2cpio
      - run: scripts/release --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" --out target/publish
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file target/publish/NOTES.md target/publish/*
        env:
          GH_TOKEN: ${{ github.token }}
