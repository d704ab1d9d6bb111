# The bridge between the machines of the provider lxc. The other providers create their own networks.
module Bridge
  module_function

  # Different for each subnet; at most 15 characters.
  def name(subnet)
    "cmi#{subnet.split('.').map { |number| format('%02x', number.to_i) }.join}"
  end

  def raise(subnet)
    return if exists?(subnet)

    ip("link", "add", name(subnet), "type", "bridge")
    ip("addr", "add", "#{subnet}.1/24", "dev", name(subnet))
    ip("link", "set", name(subnet), "up")
  end

  # A bridge with connected machines is kept.
  def remove(subnet)
    return unless exists?(subnet) && Dir.empty?("/sys/class/net/#{name(subnet)}/brif")

    ip("link", "delete", name(subnet))
  end

  def exists?(subnet)
    Dir.exist?("/sys/class/net/#{name(subnet)}")
  end

  def ip(*arguments)
    system("sudo", "ip", *arguments) || Kernel.raise("`ip #{arguments.join(' ')}` failed; see the output above")
  end
end
