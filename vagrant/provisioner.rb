require "English"
require_relative "installation"

# The Vagrant plugin that installs the cluster when a command has finished with its machines. No machine's provisioner can do
# that itself: it cannot know whether another machine follows, and Vagrant may skip it on a machine that is already running.
module CalicoMesosInstall
  class << self
    # The Installation that the current command has requested, if any.
    attr_accessor :requested
  end

  class Plugin < Vagrant.plugin("2")
    name "calico-mesos-install"

    config(:calico_mesos_install, :provisioner) { Config }
    provisioner(:calico_mesos_install) { Provisioner }

    # Vagrant also unloads its environment after an error, which an installation would hide.
    action_hook(:install, :environment_unload) do |hook|
      hook.append(->(_) { CalicoMesosInstall.requested&.run unless $ERROR_INFO })
    end
  end

  class Config < Vagrant.plugin("2", :config)
    attr_accessor :cluster
  end

  class Provisioner < Vagrant.plugin("2", :provisioner)
    def provision
      CalicoMesosInstall.requested = Installation.new(config.cluster, machine)
    end
  end
end
