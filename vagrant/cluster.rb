require "digest"
require "fileutils"
require "json"
require_relative "addresses"
require_relative "box"
require_relative "defaults"

# The machines of the cluster, and the inventory that describes them to the installer.
class Cluster
  Machine = Struct.new(:name, :role, :address, :memory)

  # The tool's default pool contains the networks of VirtualBox (192.168.56.0/21) and libvirt (192.168.121.0/24 and the next).
  POOL_BESIDE_HYPERVISORS = "192.168.128.0/17".freeze

  attr_reader :settings, :machines, :box

  def initialize(settings)
    @settings = settings
    @defaults = Defaults.new
    @box = Box.new(settings)
    names = (1..settings.masters).map { |number| ["master", number, settings.master_memory] } +
            (1..settings.agents).map { |number| ["agent", number, settings.agent_memory] }
    @addresses = Addresses.new(names.map { |role, number| "#{role}-#{number}" }, settings.subnet)
    @machines = names.map do |role, number, memory|
      Machine.new("#{role}-#{number}", role, @addresses.of("#{role}-#{number}"), memory)
    end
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
    @defaults.remember
    box.remember
  end

  # The text of the inventory. The block returns the private key of a machine, or nil.
  def inventory(provider:, packages:, user:)
    containerizers = settings.containerizers.split(",").map { |name| quote(name.strip) }.join(", ")
    <<~HEAD + tables(provider) + machines.map { |machine| host(machine, yield(machine)) }.join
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

  # Whether Vagrant has no machine of this name.
  def gone?(name)
    Settings.folder.glob("machines/#{name}/*/id").empty?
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
    Settings.folder.glob("{secrets.toml,tls}")
  end

  # Removes the files about deleted machines.
  def forget
    [file, known_hosts, @addresses.file, @defaults.file, box.file].each { |path| path.delete if path.exist? }
    FileUtils.rm_r(credentials)
    settings.forget
  end

  private

  # The settings of `init`, adjusted to the machines' network.
  def tables(provider)
    tables = { "vars" => {} }.merge(@defaults.tables)
    # Every provider gives this computer the first address.
    tables["access"]&.store("from", "[#{quote("#{subnet}.1")}]")
    default_pool_fits = provider == :lxc && !subnet.start_with?("192.168.")
    tables["vars"]["ip_pool"] = quote(POOL_BESIDE_HYPERVISORS) unless default_pool_fits
    tables["vars"].delete_if { |name, _| name.start_with?("docker_") } unless settings.containerizers.include?("docker")
    tables.map { |name, table| "\n[#{name}]\n" + table.map { |key, value| "#{key} = #{value}\n" }.join }.join
  end

  def host(machine, key)
    <<~HOST + (key ? "ssh = { identity_file = #{quote(key)} }\n" : "")

      [[hosts]]
      name = #{quote(machine.name)}
      address = #{quote(machine.address)}
      roles = #{@defaults.roles(machine.role)}
    HOST
  end

  # A TOML string can be written as a JSON string.
  def quote(text)
    JSON.generate(text.to_s)
  end
end
