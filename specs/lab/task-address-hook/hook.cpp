// A stub of the hook: only its kind and its Mesos version. The agent's stub has its behaviour.

#include <mesos/module.hpp>
#include <mesos/version.hpp>

mesos::modules::ModuleBase calico_mesos_install_TaskAddressHook = {
    MESOS_MODULE_API_VERSION, MESOS_VERSION, "Hook", "calico-mesos-install", "", "Stub of task-address-hook", nullptr};
