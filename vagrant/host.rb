# Runs the tool on the computer that Vagrant runs on.
module CalicoMesosInstall
  NAME = "calico-mesos-install".freeze
  CHECKOUT = Pathname.new("..").expand_path(__dir__)

  # A failed command, with the remedy.
  class Failed < Settings::Mistake
  end

  class Host
    # `again` is the command that continues after a failure.
    def initialize(cluster, machine, again:)
      @cluster = cluster
      @settings = cluster.settings
      @provider = machine.provider_name
      @ui = machine.ui
      @again = again
    end

    # Does all that can fail here before a machine exists, except for the long build: it provides the tool, checks
    # this computer, and fetches the sources.
    def prepare
      return unless builds? || !@settings.from_guest?

      with_inventory do |inventory|
        run_tool("validate", inventory)
        next unless builds?

        run_tool("build", "--check", "--inventory", inventory, *build_options)
        lock(inventory)
        run_tool("sources", "fetch", "--inventory", inventory, *distro)
      end
    end

    # Builds the packages of the cluster, unless they exist or the first machine builds them.
    def build_packages
      return unless builds?

      with_inventory do |inventory|
        lock(inventory)
        run_tool("build", "--inventory", inventory, *build_options)
      end
      return unless @settings.from_guest? && !@settings.tool_file

      run_tool("build", NAME, "--release", @settings.release_of(@provider).first, *build_options)
    end

    def run_tool(*arguments)
      run(tool, *arguments)
    end

    # The path of the tool: from the settings, from this checkout, or installed on this computer; otherwise it is compiled.
    def tool
      @tool ||= @settings.tool_file || compiled || Vagrant::Util::Which.which(NAME) || compile
    end

    private

    def builds?
      @settings.builder(@provider) == :host
    end

    # Yields an inventory without the machines' keys, which may not exist yet.
    def with_inventory
      file = Settings.folder.join("planned.toml")
      file.write(@cluster.inventory(provider: @provider, packages: @settings.packages_folder, user: "vagrant") { nil })
      yield file.to_s
    ensure
      file.delete if file.exist?
    end

    def lock(inventory)
      run_tool("sources", "lock", "--inventory", inventory, *distro)
    end

    def distro
      profile = @settings.distro_of(@provider)
      profile ? ["--distro", profile] : []
    end

    # Packages for another distribution than this computer's are built in a container.
    def build_options
      ["--out", @settings.packages_folder.to_s, *distro, *(%w[--backend container] if distro.any?)]
    end

    def compiled
      %w[release debug].map { |profile| CHECKOUT.join("target", profile, NAME) }.select(&:executable?).max_by(&:mtime)&.to_s
    end

    def compile
      unless Vagrant::Util::Which.which("cargo")
        raise Failed, "neither #{NAME} nor Rust is installed on this computer: install Rust from https://rustup.rs, " \
                      "or set CLUSTER_PROVISION_FROM=guest to provision from inside the first machine"
      end
      target = CHECKOUT.join("target")
      run("cargo", "build", "--locked", "--manifest-path", CHECKOUT.join("Cargo.toml").to_s, "--target-dir", target.to_s)
      target.join("debug", NAME).to_s
    end

    # Runs a program with Vagrant's own output, so that its progress is seen at once.
    def run(*command)
      @ui.info(command.join(" "))
      done = Vagrant::Util::Env.with_original_env { system(*command) }
      raise Failed, "`#{command.join(' ')}` failed; fix the error above, then run `#{@again}`" unless done
    end
  end
end
