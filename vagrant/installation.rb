require "shellwords"
require_relative "guest"
require_relative "host"

module CalicoMesosInstall
  # Installs and verifies the cluster on all of its machines.
  class Installation
    attr_reader :cluster

    # `machine` is any of Vagrant's machines.
    def initialize(cluster, machine)
      @cluster = cluster
      @env = machine.env
      @provider = machine.provider_name
    end

    def run
      check_running
      machines.each { |_, made| made.communicate.sudo("sh -c #{cluster.names.shellescape}") }
      status = settings.from_guest? ? Guest.new(self).run : on_host
      cluster.mark_installed
      say("the cluster is ready; check it with: #{status}")
    end

    def settings
      cluster.settings
    end

    # The release for the provider's box.
    def release
      settings.release_of(@provider).first
    end

    # All machines of the cluster, each with Vagrant's object for it.
    def machines
      cluster.machines.map { |node| [node, @env.machine(node.name.to_sym, @provider)] }
    end

    # Vagrant's object for the first machine.
    def first
      machines.first.last
    end

    # The machines' host keys, read over Vagrant's own connections.
    def known_hosts
      machines.map { |node, made| "#{node.address} #{host_key(made)}\n" }.join
    end

    def private_key(made)
      made.ssh_info[:private_key_path].first
    end

    def host
      @host ||= Host.new(cluster, first, again: "vagrant provision")
    end

    def packages
      settings.packages_folder
    end

    def say(text)
      first.ui.info(text)
    end

    private

    def check_running
      down = machines.reject { |_, made| made.state.id == :running }.map { |node, _| node.name }
      return if down.empty?

      raise Failed, "cannot install the cluster, because some machines are not running: #{down.join(', ')}; " \
                    "run `vagrant up --provision`"
    end

    # Returns the command that shows the cluster's status.
    def on_host
      host.build_packages
      cluster.known_hosts.write(known_hosts)
      keys = machines.to_h { |node, made| [node.name, private_key(made)] }
      cluster.file.write(
        cluster.inventory(provider: @provider, packages: packages, user: first.ssh_info[:username]) { |node| keys[node.name] }
      )
      host.run_tool("apply", cluster.file.to_s, "--yes")
      host.run_tool("verify", cluster.file.to_s)
      "#{host.tool} status #{cluster.file}"
    end

    def host_key(made)
      line = ""
      made.communicate.sudo("cat /etc/ssh/ssh_host_ed25519_key.pub") { |kind, data| line << data if kind == :stdout }
      line.split.first(2).join(" ")
    end
  end
end
