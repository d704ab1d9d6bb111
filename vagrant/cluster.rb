require "digest"
require "fileutils"
require "json"
require_relative "addresses"
require_relative "box"

# The machines of the cluster, and the inventory that describes them to the installer.
class Cluster
  Machine = Struct.new(:name, :role, :address, :memory)

  # The tool's default pool contains the networks of VirtualBox (192.168.56.0/21) and libvirt (192.168.121.0/24 and the next).
  POOL_BESIDE_HYPERVISORS = "192.168.128.0/17".freeze
  # The inventory states both locations, because the tool otherwise generates no credentials where CI is set.
  SECRETS = "secrets.toml".freeze
  TLS = "tls".freeze

  attr_reader :settings, :machines, :box
  # The existing machines that the settings do not include.
  attr_reader :surplus

  def initialize(settings)
    @settings = settings
    @box = Box.new(settings)
    names = (1..settings.masters).map { |number| "master-#{number}" } + (1..settings.agents).map { |number| "agent-#{number}" }
    others = Settings.existing_machines - names
    @addresses = Addresses.new(names + others, settings.subnet)
    @machines = names.map { |name| machine(name) }
    @surplus = others.map { |name| machine(name) }
  end

  # Refuses existing machines that cannot be part of the cluster. They can be destroyed nevertheless.
  def check_machines
    refuse(surplus.map(&:name), "CLUSTER_MASTERS=#{settings.masters} and CLUSTER_AGENTS=#{settings.agents} leave out existing machines")
    refuse(@addresses.unknown, "the addresses of existing machines are missing from #{@addresses.file}")
  end

  def subnet
    @addresses.subnet
  end

  # The prefix of the machines' names in libvirt, which all checkouts share.
  def libvirt_prefix
    "calico-mesos-#{Digest::SHA256.hexdigest(Settings.folder.to_s)[0, 8]}-"
  end

  # The memory of a machine in MB. The first one needs more if it compiles Mesos or the tool.
  def memory(machine, provider)
    builds = machine == machines.first && (settings.builder(provider) == :guest || settings.guest_compiles_tool?(provider))
    builds ? [machine.memory, settings.build_memory].max : machine.memory
  end

  # Stores the settings, the addresses and the box for later commands.
  def remember
    settings.remember
    @addresses.remember
    box.remember
  end

  # The text of the inventory. The block returns the private key of a machine, or nil.
  def inventory(provider:, packages:, user:)
    containerizers = settings.containerizers.split(",").map { |name| quote(name.strip) }.join(", ")
    <<~HEAD + pool(provider) + machines.map { |machine| host(machine, yield(machine)) }.join
      # Do not edit: `vagrant up` and `vagrant provision` overwrite this file.

      [cluster]
      name = "vagrant"
      release = #{quote(settings.release_of(provider).first)}
      containerizers = [#{containerizers}]

      [packages]
      repo = #{quote(packages)}

      [ssh]
      user = #{quote(user)}
      known_hosts = "known_hosts"

      [access]
      from = [#{quote("#{subnet}.1")}]  # the computer that runs Vagrant; whoever is listed here controls the cluster
      secrets = #{quote(SECRETS)}

      [tls]
      dir = #{quote(TLS)}
    HEAD
  end

  # A script for each machine that adds the names of all machines to /etc/hosts, its own name with its own address.
  def names
    lines = machines.map { |machine| "#{machine.address} #{machine.name}\n" }.join
    <<~SCRIPT
      set -eu
      begin='# machines of this cluster' end='# end of machines'
      sed -i "/^$begin/,/^$end/d; /^127\\..*[[:space:]]$(hostname)\\([[:space:]]\\|\$\\)/d" /etc/hosts
      printf '%s\\n' "$begin" '#{lines.chomp.gsub("
", "' '")}' "$end" >>/etc/hosts
    SCRIPT
  end

  # Records that a machine was created or destroyed. The record outlives a failed command, so that the next one installs.
  def mark_changed
    FileUtils.touch(changed_file)
  end

  def mark_installed
    FileUtils.rm_f(changed_file)
  end

  def changed?
    changed_file.exist?
  end

  # The path of the inventory.
  def file
    Settings.folder.join("inventory.toml")
  end

  def known_hosts
    Settings.folder.join("known_hosts")
  end

  # The passwords and certificates that the tool has generated on this computer.
  def credentials
    Settings.folder.glob("{#{SECRETS},#{TLS}}")
  end

  # Removes the files about deleted machines.
  def forget
    [file, known_hosts, @addresses.file, box.file, changed_file].each { |path| path.delete if path.exist? }
    FileUtils.rm_r(credentials)
    settings.forget
  end

  private

  def machine(name)
    role = name.split("-").first
    Machine.new(name, role, @addresses.of(name), role == "master" ? settings.master_memory : settings.agent_memory)
  end

  def refuse(names, problem)
    raise Settings::Mistake, "#{problem}: run `vagrant destroy #{names.join(' ')}` first" if names.any?
  end

  def changed_file
    Settings.folder.join("machines-changed")
  end

  def pool(provider)
    default_fits = provider == :lxc && !subnet.start_with?("192.168.")
    default_fits ? "" : "\n[vars]\nip_pool = #{quote(POOL_BESIDE_HYPERVISORS)}\n"
  end

  def host(machine, key)
    <<~HOST + (key ? "ssh = { identity_file = #{quote(key)} }\n" : "")

      [[hosts]]
      name = #{quote(machine.name)}
      address = #{quote(machine.address)}
      roles = [#{quote(machine.role)}]
    HOST
  end

  # A TOML string can be written as a JSON string.
  def quote(text)
    JSON.generate(text.to_s)
  end
end
