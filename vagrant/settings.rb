require "did_you_mean"
require "json"
require_relative "computer"

# The settings of the cluster. The environment takes precedence over the remembered settings,
# and these over the Vagrantfile.
class Settings
  # An invalid setting, shown without a stack trace.
  class Mistake < Vagrant::Errors::VagrantError
    def initialize(message)
      @message = message
      super()
    end

    def error_message
      @message
    end
  end

  def initialize(defaults)
    @known = defaults.keys.map(&:to_s)
    refuse_misspelt
    defaults.each do |name, default|
      text = from_environment[name.to_s]
      value = text.nil? ? default : read(name, text, default)
      define_singleton_method(name) { value }
    end
    check
  end

  # The folder where Vagrant keeps its data about these machines.
  def self.folder
    Pathname.new(ENV["VAGRANT_DOTFILE_PATH"] || ".vagrant").expand_path(__dir__)
  end

  # The names of the machines that Vagrant has created and not destroyed.
  def self.existing_machines
    folder.glob("machines/*/*/id").map { |id| id.parent.parent.basename.to_s }.sort
  end

  # Stores the settings of the environment for later commands.
  def remember
    return forget if from_environment.empty?

    self.class.folder.mkpath
    file.write(JSON.pretty_generate(from_environment) + "\n")
  end

  def forget
    file.delete if file.exist?
  end

  # The release for a provider's box, and the name of the setting that contains it.
  def release_of(provider)
    provider == :lxc ? [lxc_release, :lxc_release] : [release, :release]
  end

  # The distribution profile of a provider's box, or nil if it is that of this computer.
  def distro_of(provider)
    return distro unless provider == :lxc

    lxc_distro unless lxc_distro.empty?
  end

  # Whether the tool runs inside the first machine. It runs on Linux only.
  def from_guest?
    provision_from.empty? ? !Computer.linux? : provision_from == "guest"
  end

  # Where the packages are built: :host, :guest, or nil if they exist. The box of vagrant/lxc-box has no compiler.
  def builder(provider)
    return unless packages.empty?

    from_guest? && distro_of(provider) ? :guest : :host
  end

  # Whether the first machine provisions, and gets the tool neither as a binary nor as a package.
  def guest_compiles_tool?(provider)
    return false if !from_guest? || tool_file || builder(provider) == :host

    packages.empty? || packages_folder.glob("#{release_of(provider).first}/*/*/calico-mesos-install-[0-9]*.rpm").empty?
  end

  # The folder of the packages on this computer, existing or to be built.
  def packages_folder
    Pathname.new(packages.empty? ? "../dist" : packages).expand_path(__dir__)
  end

  # The path of the tool, if given.
  def tool_file
    File.expand_path(tool, __dir__) unless tool.empty?
  end

  # Refuses what cannot work on this computer. Machines can be destroyed nevertheless.
  def check_computer
    if Computer.arm?
      raise Mistake, "this computer has an Arm CPU, but the box and the cluster's software are only available for x86-64: " \
                     "use an x86-64 computer"
    end
    refuse(:provision_from, "the tool runs on Linux only; set it to guest") unless Computer.linux? || from_guest?
  end

  # Refuses settings that name missing files. Machines can be destroyed nevertheless.
  def check_files(provider)
    wanted, name = release_of(provider)
    if packages.empty?
      refuse(name, "expected one of #{data('releases').join(', ')}") unless data("releases").include?(wanted)
    elsif packages_folder.glob("#{wanted}/*/*/build.json").empty?
      refuse(:packages, "the directory has no packages for release #{wanted}; " \
                        "build them with `calico-mesos-install build --release #{wanted} --out #{packages}`")
    end
    refuse(:distro, "expected one of #{data('distros').join(', ')}") unless data("distros").include?(distro)
    refuse(:tool, "no such executable file") unless tool.empty? || program?(tool)
    refuse(:lxc_distro, "expected one of #{data('distros').join(', ')}") unless ["", *data("distros")].include?(lxc_distro)
    return unless guest_compiles_tool?(provider) && [nil, "debian12", "el7"].include?(distro_of(provider))

    refuse(:tool, "this box cannot compile the tool; set it to a binary that runs on the box, " \
                  "or set CLUSTER_PACKAGES to a directory with the calico-mesos-install package")
  end

  private

  PREFIX = "CLUSTER_".freeze

  def file
    self.class.folder.join("settings.json")
  end

  # An empty variable selects the default in the Vagrantfile.
  def from_environment
    @from_environment ||= remembered.merge(
      ENV.select { |name, _| name.start_with?(PREFIX) }
         .transform_keys { |name| name.delete_prefix(PREFIX).downcase }
         .slice(*@known)
    ).reject { |_, text| text.empty? }
  end

  def remembered
    file.exist? ? JSON.parse(file.read) : {}
  end

  def read(name, text, default)
    return text unless default.is_a?(Integer)

    Integer(text, 10, exception: false) || raise(Mistake, "CLUSTER_#{name.to_s.upcase} is #{text.inspect}: expected an integer")
  end

  # Other programs also have variables with the prefix CLUSTER_, so only names similar to a setting are refused.
  def refuse_misspelt
    names = ENV.keys.select { |name| name.start_with?(PREFIX) }.map { |name| name.delete_prefix(PREFIX).downcase }
    (names - @known).each do |name|
      meant = DidYouMean::SpellChecker.new(dictionary: @known).correct(name).first
      raise Mistake, "unknown setting #{PREFIX}#{name.upcase}: did you mean #{PREFIX}#{meant.upcase}?" if meant
    end
  end

  def check
    refuse(:masters, "expected a positive odd number, for example 1 or 3") unless masters.odd? && masters.positive?
    refuse(:agents, "expected 0 or more") if agents.negative?
    raise Mistake, "cannot create #{masters + agents} machines: the subnet has room for only 154" if masters + agents > 154
    %i[master_memory agent_memory build_memory].each { |name| refuse(name, "expected at least 256 (MB)") if public_send(name) < 256 }
    refuse(:cpus, "expected 1 or more") unless cpus.positive?
    refuse(:subnet, "expected the first three octets of an IPv4 address, for example 192.168.61") unless subnet.empty? || subnet?(subnet)
    refuse(:containerizers, "expected mesos, docker or mesos,docker") unless containerizers?(containerizers)
    refuse(:provision_from, "expected host or guest") unless ["", "host", "guest"].include?(provision_from)
    return if box_checksum.empty?

    refuse(:box_checksum, "expected a SHA-256 of 64 hexadecimal digits") unless box_checksum.match?(/\A\h{64}\z/)
    refuse(:box_checksum, "also set CLUSTER_BOX_URL") if box_url.empty?
  end

  def refuse(name, remedy)
    raise Mistake, "CLUSTER_#{name.to_s.upcase} is #{public_send(name).inspect}: #{remedy}"
  end

  def subnet?(text)
    text.match?(/\A\d{1,3}(\.\d{1,3}){2}\z/) && text.split(".").all? { |number| number.to_i <= 255 }
  end

  def containerizers?(text)
    names = text.split(",", -1).map(&:strip)
    names.any? && names.uniq == names && (names - %w[mesos docker]).empty?
  end

  # The names of all data files of a kind, from all folders that the tool reads.
  def data(kind)
    folders = ["..", ENV["CALICO_MESOS_INSTALL_DATA"], "/etc/calico-mesos-install", "/usr/share/calico-mesos-install"].compact
    files = folders.flat_map { |folder| Pathname.new(folder).expand_path(__dir__).glob("specs/#{kind}/*.toml") }
    files.map { |path| path.basename(".toml").to_s }.uniq.sort
  end

  def program?(path)
    full = File.expand_path(path, __dir__)
    File.file?(full) && File.executable?(full)
  end
end
