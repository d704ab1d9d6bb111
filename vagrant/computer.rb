require "etc"

# The kind of computer that Vagrant runs on.
module Computer
  module_function

  def linux?
    Etc.uname[:sysname] == "Linux"
  end

  # Under Rosetta the processor is called x86_64, but the kernel's version still ends like RELEASE_ARM64_T8103.
  def arm?
    Etc.uname[:machine].match?(/\A(arm|aarch)/i) || Etc.uname[:version].include?("RELEASE_ARM64")
  end
end
