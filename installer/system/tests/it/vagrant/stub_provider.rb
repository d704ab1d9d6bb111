# The Vagrant provider `stub`, whose machines are files. The tests install it as the Vagrantfile of VAGRANT_HOME.
require "securerandom"

module Stub
  # A step of an action that calls a block with the machine.
  class Do
    def initialize(app, _env, &block)
      @app = app
      @block = block
    end

    def call(env)
      @block.call(env[:machine])
      @app.call(env)
    end
  end

  class Provider < Vagrant.plugin("2", :provider)
    def initialize(machine)
      @machine = machine
    end

    def state
      id = @machine.id ? power.read.to_sym : :not_created
      Vagrant::MachineState.new(id, id.to_s, id.to_s)
    end

    def ssh_info
      { host: "127.0.0.1", port: 0, username: "vagrant", private_key_path: [key.to_s] } if state.id == :running
    end

    # As with lxc, `up` runs no provisioner on a running machine.
    def action(name)
      Vagrant::Action::Builder.new.tap do |steps|
        case [name, state.id == :running]
        in [:up, false] then steps.use(Vagrant::Action::Builtin::Provision).use(Do) { boot }
        in [:provision, true] then steps.use(Vagrant::Action::Builtin::Provision)
        in [:halt, true] then steps.use(Do) { power.write("stopped") }
        in [:destroy, _] then steps.use(Do) { @machine.id = nil }
        else steps.use(Do) { nil }
        end
      end
    end

    private

    def boot
      raise Vagrant::Errors::VMBootTimeout if ENV["STUB_BROKEN"] == @machine.name.to_s

      power.write("running")
      key.write("", perm: 0o600)
      @machine.id ||= SecureRandom.hex
    end

    def power
      @machine.data_dir.join("power")
    end

    def key
      @machine.data_dir.join("private_key")
    end
  end

  # Appends each command and each uploaded script to the machine's file `received`. A machine's host key is its ID.
  class Communicator < Vagrant.plugin("2", :communicator)
    def initialize(machine)
      @machine = machine
    end

    def ready?
      @machine.state.id == :running
    end

    def upload(from, _to)
      execute(File.read(from))
    end

    def execute(command, _options = nil)
      raise Vagrant::Errors::SSHNotReady unless ready?

      @machine.data_dir.join("received").write("#{command}\n", mode: "a")
      yield :stdout, "ssh-ed25519 #{@machine.id} root\n" if block_given? && command.include?("ssh_host_ed25519_key.pub")
      0
    end
    alias sudo execute
  end

  class Plugin < Vagrant.plugin("2")
    name "stub"
    provider(:stub) { Provider }
    communicator(:stub) { Communicator }
  end
end

Vagrant.configure("2") { |config| config.vm.communicator = :stub }
