name: field trial

on: workflow_dispatch

permissions:
  contents: read

jobs:
  field:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
      - name: Install libvirt, the build tools, and Vagrant, which Ubuntu does not package
        run: |
          sudo curl -fsSL -o /etc/apt/keyrings/hashicorp.asc https://apt.releases.hashicorp.com/gpg
          echo 'deb [signed-by=/etc/apt/keyrings/hashicorp.asc] https://apt.releases.hashicorp.com noble main' |
            sudo tee /etc/apt/sources.list.d/hashicorp.list
          sudo apt-get update
          sudo apt-get install --yes cpio createrepo-c libvirt-daemon-system libvirt-dev podman qemu-system-x86 rpm rpm2cpio skopeo vagrant
          sudo vagrant plugin install vagrant-libvirt
      - run: cargo build --locked
      # The shorter timeout leaves time to write the archive.
      - run: sudo CLUSTER_TOOL=target/debug/calico-mesos-install timeout 320m scripts/test-field libvirt
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: field-trial
          path: target/field-*.tar.gz
