name: prepare
description: Prepares a job's container for booting hosts

runs:
  using: composite
  steps:
    - run: git config --global --add safe.directory "$PWD"
      shell: bash
    - name: Load the kernel modules that Felix needs
      shell: bash
      run: |
        apt-get update
        apt-get install --yes --no-install-recommends kmod
        modprobe --all ip_tables ip6_tables
    # Only a cgroup without processes can delegate its controllers.
    - name: Delegate cgroups, for the memory limits of Vagrant's machines
      shell: bash
      working-directory: /sys/fs/cgroup
      run: |
        mkdir job
        pids=$(cat cgroup.procs)
        for pid in $pids; do echo "$pid" >job/cgroup.procs || true; done
        sed 's/[^ ]*/+&/g' cgroup.controllers >cgroup.subtree_control
