require "digest"
require "rubygems/package"
require "shellwords"
require "stringio"
require "tempfile"

# Provisions from inside the first machine, for people who have only Vagrant.
module CalicoMesosInstall
  class Guest
    # The files that are needed to compile the tool.
    SOURCES = %w[Cargo.toml Cargo.lock CHANGELOG.md LICENSE inventory.example.toml installer roles templates specs docs].freeze

    # SOURCES as one tar archive, since uploading them file by file takes minutes. The names of test snapshots are too long for it.
    def self.source_archive(checkout)
      names = Dir.glob(SOURCES.flat_map { |source| [source, "#{source}/**/*"] }, File::FNM_DOTMATCH, base: checkout)
      archive = StringIO.new("".b)
      Gem::Package::TarWriter.new(archive) do |tar|
        names.grep_v(%r{/snapshots/}).each do |name|
          file = File.join(checkout, name)
          tar.add_file(name, 0o644) { |entry| entry.write(File.binread(file)) } if File.file?(file)
        end
      end
      archive.string
    end

    def initialize(installation)
      @installation = installation
      @machine = installation.first
      @settings = installation.settings
    end

    # Returns the command that shows the cluster's status.
    def run
      on("mkdir -p keys && chmod 0700 keys")
      bring_inventory
      bring_credentials
      bring_packages unless builds?
      install_requirements
      bring_tool
      build_packages if builds?
      tool("apply inventory.toml --yes")
      tool("verify inventory.toml")
      "vagrant ssh #{@machine.name} -c 'cd #{folder} && #{@tool} status inventory.toml'"
    end

    private

    # The folder below the home of Vagrant's login user.
    def folder
      "/home/#{user}/cluster"
    end

    def user
      @machine.ssh_info[:username]
    end

    def builds?
      @settings.builder(@machine.provider_name) == :guest
    end

    def install_requirements
      purposes = [("tool" unless @settings.tool_file || own_package), ("packages" if builds?)].compact
      return if purposes.empty?

      upload(File.expand_path("guest-setup", __dir__), "guest-setup")
      on("sudo sh guest-setup #{purposes.join(' ')}")
    end

    def build_packages
      tool("build --check --inventory inventory.toml --out dist")
      tool("sources lock --inventory inventory.toml")
      tool("build --inventory inventory.toml --out dist")
    end

    # Uploads the release's packages, without source packages and reports.
    def bring_packages
      @installation.host.build_packages
      here = @installation.packages
      files = here.glob("#{@installation.release}/*/*/build.json").flat_map { |made| made.dirname.children.select(&:file?) }
      bring(files.to_h { |file| ["dist/#{file.relative_path_from(here)}", file] }, instead_of: "dist")
    end

    # Provides the tool: the binary in the settings, otherwise the tool's own package,
    # otherwise compiled from these sources.
    def bring_tool
      package = own_package
      @tool = "./#{NAME}"
      if @settings.tool_file
        bring({ NAME => @settings.tool_file }, instead_of: NAME)
        on("chmod 0755 #{@tool}")
      elsif package
        @tool = NAME
        install(package)
      else
        write("source.tar", Guest.source_archive(CHECKOUT.to_s))
        on("mkdir -p source && tar --extract --touch --file=source.tar --directory=source")
        on("cd source && cargo build --release --locked && cp target/release/#{NAME} ..")
      end
    end

    # The path of the tool's own package, relative to the folder. Of several, the one for the box's distribution.
    def own_package
      return if builds?

      found = @installation.packages.glob("#{@installation.release}/*/*/#{NAME}-[0-9]*.rpm")
      file = found.find { |path| path.parent.parent.basename.to_s == @settings.distro_of(@machine.provider_name) } || found.first
      "dist/#{file.relative_path_from(@installation.packages)}" if file
    end

    # The header digest distinguishes builds of the same version.
    def install(package)
      identity = "--queryformat '%{SHA256HEADER}'"
      on("[ \"$(rpm -q #{identity} #{NAME})\" = \"$(rpm -qp #{identity} #{package.shellescape})\" ] || " \
         "sudo rpm --upgrade --replacepkgs --oldpackage #{package.shellescape}")
    end

    def bring_inventory
      @installation.machines.each { |node, made| upload(@installation.private_key(made), "keys/#{node.name}") }
      on("chmod 0600 keys/*")
      write("known_hosts", @installation.known_hosts)
      write("inventory.toml", @installation.cluster.inventory(provider: @machine.provider_name, packages: "dist", user: user) { |node| "keys/#{node.name}" })
    end

    # A cluster that was installed from this computer accepts only the credentials that it got then.
    def bring_credentials
      @installation.cluster.credentials.each do |path|
        name = path.basename.to_s
        next if @machine.communicate.test("test -e #{folder}/#{name}")

        upload(path, "keys/#{name}")
        on("chmod -R go= keys/#{name} && mv keys/#{name} .")
      end
    end

    def tool(arguments)
      on("#{@tool} #{arguments}")
    end

    def on(command)
      @installation.say(command)
      status = @machine.communicate.execute("mkdir -p #{folder} && cd #{folder} && #{command}", error_check: false) do |_, data|
        @machine.ui.info(data, new_line: false, prefix: false)
      end
      raise Failed, "`#{command}` failed on #{@machine.name}; fix the error above, then run `vagrant provision`" unless status.zero?
    end

    # Uploads files, given by their target paths in the folder, and replaces `instead_of` with them. Does
    # nothing if all files are unchanged.
    def bring(files, instead_of:)
      sums = files.map { |to, from| "#{Digest::SHA256.file(from).hexdigest}  #{to}\n" }.join
      return if @machine.communicate.test("cd #{folder} && sha256sum --check --status <<'END'\n#{sums}END")

      folders = files.keys.map { |to| File.dirname(to).shellescape }.uniq
      on("rm -rf #{instead_of} && mkdir -p #{folders.join(' ')}")
      @installation.say("uploading #{instead_of}")
      files.each { |to, from| @machine.communicate.upload(from.to_s, "#{folder}/#{to}") }
    end

    # Uploads a file as `to`, or the contents of a folder into the folder `to`.
    def upload(from, to)
      target = "#{folder}/#{to}"
      is_folder = File.directory?(from)
      @machine.communicate.execute("mkdir -p #{is_folder ? target : File.dirname(target)}")
      @machine.communicate.upload(is_folder ? "#{from}/." : from.to_s, target)
    end

    def write(name, text)
      file = Tempfile.new(name, binmode: true)
      file.write(text)
      file.close
      upload(file.path, name)
    ensure
      file&.close!
    end
  end
end
