# Builds the RPMs in GitLab. Copy it to .gitlab-ci.yml in your own repository; docs/distributing.md explains it.
# It needs two CI/CD variables: TOOL_URL, the git URL of calico-mesos-install, and TOOL_REV, the tag or commit to install.
stages: [tool, packages, report]

# Without these rules, pipelines of merge requests would lack `packages`, which `comment` needs.
workflow:
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
    - if: $CI_COMMIT_TAG
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH

variables:
  RELEASE: "0.28"
  # Only the sources of these packages are fetched. Mesos comes from git and needs no lock. For all that a cluster uses,
  # write `--inventory inventory.toml` and commit sources.lock; but net-modules has no licence that lets you publish it.
  PACKAGES: mesos
  # If the repository has your own specs/, with releases or patches:
  # CALICO_MESOS_INSTALL_DATA: $CI_PROJECT_DIR
  # Inside the project, so that the cache can hold it.
  CALICO_MESOS_INSTALL_CACHE: $CI_PROJECT_DIR/.sources

# One binary for all distributions. It takes half an hour of CPU time, and is cached until TOOL_REV changes.
tool:
  stage: tool
  image: docker.io/library/rust:1-bookworm
  timeout: 90 minutes
  interruptible: true
  cache:
    key: tool-$TOOL_REV
    paths: [.tool]
  script:
    - git clone --quiet --no-checkout "${TOOL_URL:?set this variable}" .tool-source
    - git -C .tool-source checkout --quiet "${TOOL_REV:?set this variable}"
    - |
      commit=$(git -C .tool-source rev-parse HEAD)
      if ! grep -qsx "$commit" .tool/commit; then
        apt-get update
        apt-get install --yes --no-install-recommends python3-venv
        binary=$(.tool-source/scripts/build-portable)
        install -D "$binary" .tool/calico-mesos-install
        echo "$commit" >.tool/commit
      fi
  artifacts:
    expire_in: 2 weeks
    paths: [.tool]

# Each job runs in the image of its distribution, so any runner for containers will do.
packages:
  stage: packages
  image: $IMAGE
  timeout: 90 minutes
  interruptible: true
  parallel:
    matrix:
      - DISTRO: el8
        IMAGE: docker.io/library/almalinux:8
      # To build for more, uncomment their lines.
      # - DISTRO: debian12
      #   IMAGE: docker.io/library/debian:12
      # - DISTRO: el7
      #   IMAGE: docker.io/library/centos:7
      # - DISTRO: el9
      #   IMAGE: docker.io/library/almalinux:9
      # - DISTRO: fedora
      #   IMAGE: quay.io/fedora/fedora:44
  cache:
    key: packages-$DISTRO
    paths: [.sources, dist]
  before_script:
    # The build requirements. If your packages need more, `build --check` lists them.
    - |
      common="autoconf automake ca-certificates cpio git jq libtool make patch skopeo tar"
      rpms="$common apr-devel createrepo_c cyrus-sasl-devel cyrus-sasl-md5 gcc-c++ gnupg2 libcurl-devel rpm-build rpm-sign
        subversion-devel zlib-devel"
      case $DISTRO in
      debian12)
        apt-get update
        apt-get install -y --no-install-recommends $common createrepo-c default-jdk-headless g++ gnupg libapr1-dev \
          libcurl4-openssl-dev libsasl2-dev libsasl2-modules libsvn-dev libzookeeper-mt-dev rpm rpm2cpio rpmlint zlib1g-dev
        ;;
      el7)
        # What is left of CentOS 7 and of its EPEL is in archives.
        sed -i -e 's/^mirrorlist=/#&/' -e 's|^[# ]*baseurl=http://mirror.centos.org|baseurl=http://vault.centos.org|' /etc/yum.repos.d/CentOS-*.repo
        yum makecache || sed -i 's|http://vault.centos.org/centos/.releasever|https://archive.kernel.org/centos-vault/7.9.2009|' /etc/yum.repos.d/CentOS-*.repo
        yum install -y https://archives.fedoraproject.org/pub/archive/epel/7/x86_64/Packages/e/epel-release-7-14.noarch.rpm
        sed -i -e 's/^metalink=/#&/' -e 's|^#baseurl=.*/pub/epel/|baseurl=https://archives.fedoraproject.org/pub/archive/epel/|' /etc/yum.repos.d/epel*.repo
        yum install -y $rpms boost-devel gflags-devel glog-devel java-1.8.0-openjdk-devel protobuf-compiler protobuf-devel systemd
        # Its rpmsign always prompts for a passphrase.
        unset SIGNING_KEY_FILE
        ;;
      el8) dnf install -y --enablerepo=powertools $rpms java-11-openjdk-devel systemd ;;
      el9) dnf install -y --enablerepo=crb $rpms java-17-openjdk-devel systemd-rpm-macros ;;
      fedora) dnf install -y $rpms java-25-openjdk-devel rpmlint systemd-rpm-macros ;;
      esac
    - export PATH="$CI_PROJECT_DIR/.tool:$PATH"
    # A variable of type "File", protected: merge requests from forks do not have it, and build without signatures.
    - |
      if [ -n "${SIGNING_KEY_FILE:-}" ]; then
        export GNUPGHOME="$(mktemp --directory)"
        gpg --batch --import "$SIGNING_KEY_FILE"
      fi
  script:
    - set -o pipefail
    - calico-mesos-install build --check --release "$RELEASE" --distro "$DISTRO" --backend host $PACKAGES
    - |
      if [ -n "${SIGNING_KEY_FILE:-}" ]; then
        calico-mesos-install build --release "$RELEASE" --distro "$DISTRO" --backend host --out dist \
          --sign packages@example.org --base-url "$CI_PAGES_URL" --junit junit.xml --json $PACKAGES | tee build.jsonl
      else
        calico-mesos-install build --release "$RELEASE" --distro "$DISTRO" --backend host --out dist-unsigned \
          --junit junit.xml --json $PACKAGES | tee build.jsonl
      fi
  # Artifacts of parallel jobs replace each other unless their names differ.
  after_script:
    - |
      report="report-$DISTRO.md"
      echo "### Release $RELEASE for $DISTRO: $CI_JOB_STATUS" >"$report"
      touch build.jsonl
      jq --raw-output '
        if .type == "package-built" then "- built `\(.rpms | join("`, `"))` in \(.duration_ms / 1000 | floor) s"
        elif .type == "package-unchanged" then "- unchanged \(.package)"
        elif .type == "package-failed" then "- **failed** \(.package)\n```\n\(.error[-3000:])\n```"
        elif .type == "error" then "- **error**\n```\n\(.message[:3000])\n```"
        elif .type == "summary" and .lint then "- rpmlint: \(.lint.errors) errors, \(.lint.warnings) warnings"
        else empty end' build.jsonl >>"$report"
  artifacts:
    when: always
    expire_in: 2 weeks
    paths: [dist, dist-unsigned, build.jsonl, report-$DISTRO.md]
    reports:
      junit: junit.xml

comment:
  stage: report
  image: docker.io/library/debian:12
  needs: [packages]
  rules:
    # A token with the scope `api`; without one there is nothing to comment with.
    - if: $CI_MERGE_REQUEST_IID && $COMMENT_TOKEN
      when: always
  script:
    - apt-get update && apt-get install --yes --no-install-recommends ca-certificates curl
    - cat report-*.md >comment.md
    - |
      curl --fail --silent --show-error --header "PRIVATE-TOKEN: $COMMENT_TOKEN" --form "body=<comment.md" \
        "$CI_API_V4_URL/projects/$CI_PROJECT_ID/merge_requests/$CI_MERGE_REQUEST_IID/notes"
