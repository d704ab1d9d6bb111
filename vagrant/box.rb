require "digest"

# The box of the machines: its name, and where Vagrant downloads it.
class Box
  Download = Struct.new(:url, :checksum)

  # From boxes/oraclelinux/8.json in the branch gh-pages of github.com/oracle/vagrant-projects. These boxes boot with a
  # BIOS and have room for a build, unlike those that Rocky Linux serves.
  DEFAULT = "calico-mesos/oraclelinux-8.10".freeze
  DOWNLOADS = {
    [DEFAULT, :virtualbox] => Download.new(
      "https://yum.oracle.com/boxes/oraclelinux/ol8/OL8U10_x86_64-vagrant-virtualbox-b694.box",
      "e0e285755f28ae3861c80d75f1802f44dc760eee0fdf4b5224134fc4f967fdb4"
    ),
    [DEFAULT, :libvirt] => Download.new(
      "https://yum.oracle.com/boxes/oraclelinux/ol8/OL8U10_x86_64-vagrant-libvirt-b696.box",
      "e6da6b3ec2ed54a44df553fa55c30a6c1e92f90b75c09121dc9adda454344b57"
    )
  }.freeze
  # Created by vagrant/lxc-box.
  LAB = "calico-mesos/lab".freeze

  # A cluster keeps the default that it was created with.
  def initialize(settings)
    @settings = settings
    @default = Settings.existing_machines.any? && file.exist? ? file.read.strip : DEFAULT
  end

  # Vagrant never downloads a box whose name it has, so each URL gets its own name.
  def name(provider)
    chosen = chosen_name(provider)
    return chosen unless chosen.empty?
    return "calico-mesos/box-#{Digest::SHA256.hexdigest(@settings.box_url)[0, 8]}" unless @settings.box_url.empty?

    provider == :lxc ? LAB : @default
  end

  # Sets the box in a machine's configuration, `config.vm`.
  def configure(vm, provider)
    vm.box = name(provider)
    vm.box_check_update = false
    from = download(provider)
    return unless from

    vm.box_url = from.url
    return if from.checksum.empty?

    vm.box_download_checksum = from.checksum
    vm.box_download_checksum_type = "sha256"
  end

  # Downloads the box of a machine, unless Vagrant has it.
  def fetch(machine)
    return if machine.box

    provider = machine.provider_name
    if name(provider) == LAB && !download(provider)
      raise Settings::Mistake, "the box #{LAB} is missing: run vagrant/lxc-box as root, or set CLUSTER_BOX_URL"
    end

    add(machine)
  end

  def remember
    file.dirname.mkpath
    file.write("#{@default}\n")
  end

  def file
    Settings.folder.join("default-box")
  end

  private

  def chosen_name(provider)
    provider == :lxc ? @settings.lxc_box : @settings.box
  end

  # Where the box comes from; nil for Vagrant's registry.
  def download(provider)
    @settings.box_url.empty? ? DOWNLOADS[[name(provider), provider]] : Download.new(@settings.box_url, @settings.box_checksum)
  end

  def add(machine)
    machine.env.action_runner.run(Vagrant::Action::Builtin::HandleBox, machine: machine, ui: machine.ui)
  rescue Vagrant::Errors::DownloaderInterrupted, Vagrant::Errors::VagrantInterrupt
    raise
  rescue Vagrant::Errors::VagrantError => e
    provider = machine.provider_name
    raise Settings::Mistake, "cannot get the box #{name(provider)}:\n#{e.message.strip}\n\n" \
                             "Set CLUSTER_BOX_URL to the URL or path of a box for #{provider}, and CLUSTER_BOX_CHECKSUM to its SHA-256."
  end
end
