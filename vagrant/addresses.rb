require "json"

# The addresses of the machines. They are recorded, so that existing machines keep theirs when a default changes or
# masters are added.
class Addresses
  # VirtualBox allows 192.168.56.0/21, and its own DHCP server hands out 192.168.56.101 and up.
  DEFAULT_SUBNET = "192.168.61".freeze
  PLACES = (101..254).freeze

  # The first three numbers of all addresses.
  attr_reader :subnet
  # The existing machines whose addresses are not recorded.
  attr_reader :unknown

  def initialize(names, wanted_subnet)
    existing = Settings.existing_machines
    kept = existing.any? && file.exist? ? JSON.parse(file.read) : { "subnet" => DEFAULT_SUBNET, "places" => {} }
    @subnet = wanted_subnet.empty? ? kept["subnet"] : wanted_subnet
    @places = kept["places"].slice(*existing)
    @unknown = existing - @places.keys
    free = PLACES.to_a - @places.values
    names.each { |name| @places[name] ||= free.shift }
  end

  def of(name)
    "#{subnet}.#{@places.fetch(name)}"
  end

  def remember
    file.dirname.mkpath
    file.write(JSON.pretty_generate(subnet: subnet, places: @places) + "\n")
  end

  def file
    Settings.folder.join("addresses.json")
  end
end
