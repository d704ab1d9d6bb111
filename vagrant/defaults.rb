# The settings that `init` prints. They come from the example inventory, because this computer may be unable to run the tool.
#
# A cluster keeps the settings that it was created with, as an operator's inventory would. Machines of release 0.5.0 or
# earlier have none.
class Defaults
  EXAMPLE = Pathname.new("../inventory.example.toml").expand_path(__dir__)
  # The tables that describe the machines, which Vagrant writes itself.
  OWN_TABLES = %w[cluster packages ssh hosts].freeze

  def initialize
    source = Settings.folder.glob("machines/*/*/id").empty? ? EXAMPLE : file
    @text = source.exist? ? source.read.delete("\r") : ""
  end

  # The settings by table and key. The example has one key on each line, and the values stay TOML text.
  def tables
    sections = @text.split(/^\[+([\w.]+)\]+$/).drop(1).each_slice(2).to_h
    shared = sections.reject { |name, _| OWN_TABLES.include?(name) }
    shared.transform_values { |section| section.scan(/^(\w+) = (.*)$/).to_h }
  end

  # The roles of a master or an agent, as TOML text.
  def roles(kind)
    @text[/^roles = (\["#{kind}".*\])/, 1] || %(["#{kind}"])
  end

  def remember
    file.dirname.mkpath
    file.write(@text)
  end

  def file
    Settings.folder.join("defaults.toml")
  end
end
