// A Mesos hook that adds a task's address to the results of its health checks.
//
// Mesos 0.28 gives a status without an address that of the agent (`Slave::_statusUpdate`). The Docker executor sends the
// address only with a task's first status, and net-modules only until the agent restarts.

#include <string>

#include <mesos/module/hook.hpp>

#include <stout/json.hpp>
#include <stout/os.hpp>
#include <stout/path.hpp>

namespace {

using mesos::ExecutorID;
using mesos::FrameworkID;
using mesos::TaskStatus;

// Like the tasks, these files outlast a restart of the agent, but not a reboot.
const char RECORDS[] = "/run/task-address-hook";

// Mesos uses both IDs as directory names too.
std::string recordPath(const FrameworkID& framework, const ExecutorID& executor) {
  return path::join(RECORDS, framework.value(), executor.value());
}

// Other hosts reach such a task only through its agent. The Docker executor sends the output of `docker inspect` as data.
bool isOnDockerBridge(const TaskStatus& status) {
  const Try<JSON::Array> containers = JSON::parse<JSON::Array>(status.data());
  if (containers.isError() || containers.get().values.empty()) {
    return false;
  }
  const JSON::Value& container = containers.get().values.front();
  return container.is<JSON::Object>() &&
         container.as<JSON::Object>().find<JSON::Object>("NetworkSettings.Networks.bridge").isSome();
}

bool hasAddress(const TaskStatus& status) {
  return status.container_status().network_infos_size() > 0;
}

Try<Nothing> save(const std::string& record, const TaskStatus& status) {
  const Try<Nothing> directory = os::mkdir(Path(record).dirname());
  if (directory.isError()) {
    return directory;
  }
  return os::write(record, status.container_status().SerializeAsString());
}

Result<TaskStatus> load(const std::string& record) {
  if (!os::exists(record)) {
    return None();
  }
  const Try<std::string> content = os::read(record);
  TaskStatus status;
  if (content.isError() || !status.mutable_container_status()->ParseFromString(content.get())) {
    return Error("Failed to read the task's address from " + record);
  }
  return status;
}

Try<Nothing> discard(const std::string& record) {
  if (!os::exists(record)) {
    return Nothing();
  }
  return os::rm(record);
}

class TaskAddressHook : public mesos::Hook {
 public:
  Result<TaskStatus> slaveTaskStatusDecorator(const FrameworkID& framework, const TaskStatus& status) override {
    // Only Mesos' own executors are known to run one task each. They have the ID of that task.
    if (status.state() != mesos::TASK_RUNNING || status.executor_id().value() != status.task_id().value()) {
      return None();
    }
    const std::string record = recordPath(framework, status.executor_id());
    if (status.has_healthy()) {
      return hasAddress(status) ? Result<TaskStatus>::none() : load(record);
    }

    // Marathon reuses the ID of a task with a volume, so an earlier task may have left a record.
    const Try<Nothing> updated = hasAddress(status) && !isOnDockerBridge(status) ? save(record, status) : discard(record);
    if (updated.isError()) {
      return Error("Failed to update " + record + ": " + updated.error());
    }
    return None();
  }

  Try<Nothing> slaveRemoveExecutorHook(const mesos::FrameworkInfo& framework, const mesos::ExecutorInfo& executor) override {
    return discard(recordPath(framework.id(), executor.executor_id()));
  }
};

mesos::Hook* create(const mesos::Parameters&) {
  return new TaskAddressHook();
}

}  // namespace

// Without a compatibility function, Mesos loads the module only into the version that it was compiled against.
mesos::modules::Module<mesos::Hook> calico_mesos_install_TaskAddressHook(
    MESOS_MODULE_API_VERSION, MESOS_VERSION, "calico-mesos-install", "", "Keeps the addresses of tasks with health checks", nullptr, create);
