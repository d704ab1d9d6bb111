//! The program's entry point; see [`calico_mesos_install::commands::main`].

use std::process::ExitCode;

/// Use mimalloc, because with thousands of hosts the C library's allocator would take a third of the run time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    calico_mesos_install::commands::main()
}
