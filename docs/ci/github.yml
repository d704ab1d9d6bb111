# Builds the RPMs in GitHub Actions. Copy it to .github/workflows/packages.yml in your own repository; docs/distributing.md
# explains it.
name: packages

on:
  push:
    branches: [main]
    tags: ["*"]
  pull_request:

permissions:
  contents: read

# A newer push to the same branch makes an older build pointless.
concurrency:
  group: packages-${{ github.ref }}
  cancel-in-progress: true

env:
  # Variables of the repository: the git URL of calico-mesos-install, and the tag or commit to install.
  TOOL_URL: ${{ vars.TOOL_URL }}
  TOOL_REV: ${{ vars.TOOL_REV }}
  # If the repository has your own specs/, with releases or patches:
  # CALICO_MESOS_INSTALL_DATA: ${{ github.workspace }}
  RELEASE: "0.28"
  # Only the sources of these packages are fetched. Mesos comes from git and needs no lock. For all that a cluster uses,
  # write `--inventory inventory.toml` and commit sources.lock; but net-modules has no licence that lets you publish it.
  PACKAGES: mesos

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        # To build for more: [debian12, el7, el8, el9, fedora]
        distro: [el8]
    steps:
      - uses: actions/checkout@v7

      - name: Install what the builds need beside the container
        run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends rpm rpm2cpio cpio createrepo-c rpmlint git skopeo gnupg jq \
            podman slirp4netns uidmap pkg-config libssl-dev zlib1g-dev

      - name: Keep the tool, sources and packages for the next run
        uses: actions/cache@v5
        with:
          path: |
            ~/tool
            ~/.cache/calico-mesos-install
            dist
          key: packages-${{ matrix.distro }}-${{ vars.TOOL_REV }}-${{ hashFiles('sources.lock', 'specs/**', '.github/workflows/packages.yml') }}
          restore-keys: packages-${{ matrix.distro }}-

      - name: Install the tool
        run: |
          cargo install --locked --root ~/tool --git "${TOOL_URL:?set this variable of the repository}" \
            --rev "${TOOL_REV:?set this variable of the repository}" calico-mesos-install
          echo ~/tool/bin >>"$GITHUB_PATH"

      - name: Check the machine
        run: |
          # shellcheck disable=SC2086 # $PACKAGES has several words
          calico-mesos-install build --check --release "$RELEASE" --distro "${{ matrix.distro }}" --backend container $PACKAGES

      - name: Import the signing key
        # Pull requests from forks have no secrets, and build packages without signatures.
        if: github.event_name != 'pull_request'
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
        run: |
          export GNUPGHOME="$RUNNER_TEMP/gnupg"
          mkdir --mode=0700 "$GNUPGHOME"
          printf '%s' "$SIGNING_KEY" | gpg --batch --import
          echo "GNUPGHOME=$GNUPGHOME" >>"$GITHUB_ENV"

      - name: Build without signatures
        if: github.event_name == 'pull_request'
        run: |
          set -o pipefail
          # shellcheck disable=SC2086 # $PACKAGES has several words
          calico-mesos-install build --release "$RELEASE" --distro "${{ matrix.distro }}" --backend container \
            --out dist-unsigned --junit junit.xml --json $PACKAGES | tee build.jsonl

      - name: Build and sign
        if: github.event_name != 'pull_request'
        run: |
          set -o pipefail
          # shellcheck disable=SC2086 # $PACKAGES has several words
          calico-mesos-install build --release "$RELEASE" --distro "${{ matrix.distro }}" --backend container \
            --out dist --sign packages@example.org --base-url https://packages.example.org \
            --junit junit.xml --json $PACKAGES | tee build.jsonl

      - name: Upload packages, metadata and logs
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.distro }}
          path: |
            dist*/
            junit.xml
            build.jsonl
          include-hidden-files: false

      - name: Write the report
        if: always()
        run: |
          report="report-${{ matrix.distro }}.md"
          echo "### Release $RELEASE for ${{ matrix.distro }}: ${{ job.status }}" >"$report"
          touch build.jsonl
          jq --raw-output '
            if .type == "package-built" then "- built `\(.rpms | join("`, `"))` in \(.duration_ms / 1000 | floor) s"
            elif .type == "package-unchanged" then "- unchanged \(.package)"
            elif .type == "package-failed" then "- **failed** \(.package)\n```\n\(.error[-3000:])\n```"
            elif .type == "error" then "- **error**\n```\n\(.message[:3000])\n```"
            elif .type == "summary" and .lint then "- rpmlint: \(.lint.errors) errors, \(.lint.warnings) warnings"
            else empty end' build.jsonl >>"$report"

      - name: Upload the report
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: report-${{ matrix.distro }}
          path: report-${{ matrix.distro }}.md

  # One comment for all distributions, since `--edit-last` replaces that of any other job.
  comment:
    needs: packages
    if: ${{ !cancelled() && github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name == github.repository }}
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      pull-requests: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: report-*
          merge-multiple: true

      - name: Comment on the pull request
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          cat report-*.md >comment.md
          gh pr comment "${{ github.event.pull_request.number }}" --body-file comment.md --edit-last --create-if-none
