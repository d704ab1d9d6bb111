require_relative "guest"
require_relative "host"

# The Vagrant plugin that runs the installer once all machines are up.
module CalicoMesosInstall
  class Plugin < Vagrant.plugin("2")
    name "calico-mesos-install"

    config(:calico_mesos_install, :provisioner) { Config }
    provisioner(:calico_mesos_install) { Provisioner }
  end

  class Config < Vagrant.plugin("2", :config)
    attr_accessor :cluster
  end

  class Provisioner < Vagrant.plugin("2", :provisioner)
    def provision
      settings.from_guest? ? Guest.new(self).run : on_host
    end

    def cluster
      config.cluster
    end

    def settings
      cluster.settings
    end

    # The release for the provider's box.
    def release
      settings.release_of(machine.provider_name).first
    end

    # All machines of the cluster, each with Vagrant's object for it.
    def machines
      cluster.machines.map do |node|
        [node, node.name == machine.name.to_s ? machine : machine.env.machine(node.name.to_sym, machine.provider_name)]
      end
    end

    # The machines' host keys, read over Vagrant's own connections.
    def known_hosts
      machines.map { |node, made| "#{node.address} #{host_key(made)}\n" }.join
    end

    def private_key(made)
      made.ssh_info[:private_key_path].first
    end

    def host
      @host ||= Host.new(cluster, machine, again: "vagrant provision")
    end

    def packages
      settings.packages_folder
    end

    def say(text)
      machine.ui.info(text)
    end

    private

    def on_host
      host.build_packages
      cluster.known_hosts.write(known_hosts)
      keys = machines.to_h { |node, made| [node.name, private_key(made)] }
      cluster.file.write(
        cluster.inventory(provider: machine.provider_name, packages: packages, user: machine.ssh_info[:username]) { |node| keys[node.name] }
      )
      host.run_tool("apply", cluster.file.to_s, "--yes")
      host.run_tool("verify", cluster.file.to_s)
      say("the cluster is ready; check it with: #{host.tool} status #{cluster.file}")
    end

    def host_key(made)
      line = ""
      made.communicate.sudo("cat /etc/ssh/ssh_host_ed25519_key.pub") { |kind, data| line << data if kind == :stdout }
      line.split.first(2).join(" ")
    end
  end
end
