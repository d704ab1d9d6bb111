//! Signal handling. The first signal stops the run once the steps in progress have finished. A second SIGINT or SIGTERM
//! terminates the process.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::flag::{register, register_conditional_shutdown};

use super::{Exit, Failure};
use deploy::host::Cancel;

/// The handler of SIGINT, SIGTERM and SIGHUP.
pub(crate) struct Interrupts {
    /// The flag that tells the run to stop. The first signal that arrives sets it.
    pub(crate) cancel: Cancel,
    /// Whether the command is waiting for the operator. While this is set, any signal terminates the process.
    is_idle: Arc<AtomicBool>,
}

impl Interrupts {
    /// Installs the signal handlers.
    pub(crate) fn listen() -> Result<Self, Failure> {
        let interrupts = Self { cancel: Cancel::default(), is_idle: Arc::default() };
        interrupts.install().map_err(Failure::usage)?;
        Ok(interrupts)
    }

    fn install(&self) -> io::Result<()> {
        let status = i32::from(Exit::Interrupted.status());
        let is_repeated = Arc::<AtomicBool>::default();
        for signal in [SIGINT, SIGTERM] {
            // Register the shutdown handler first, so that it tests `is_repeated` before the current signal sets that
            // flag.
            register_conditional_shutdown(signal, status, Arc::clone(&is_repeated))?;
            register(signal, Arc::clone(&is_repeated))?;
        }
        // SIGHUP never counts as a second signal, because one event can cause two signals. When a terminal closes, the
        // shell and the kernel each send SIGHUP. systemd sends SIGHUP right after SIGTERM.
        let hangup = (!is_hangup_ignored()).then_some(SIGHUP);
        for signal in [SIGINT, SIGTERM].into_iter().chain(hangup) {
            register_conditional_shutdown(signal, status, Arc::clone(&self.is_idle))?;
            register(signal, self.cancel.flag())?;
        }
        Ok(())
    }

    /// Calls `wait`, a function that waits for the operator and changes nothing. While it runs, a signal terminates the
    /// process immediately.
    pub(crate) fn interruptible<T>(&self, wait: impl FnOnce() -> T) -> T {
        self.is_idle.store(true, Ordering::SeqCst);
        let result = wait();
        self.is_idle.store(false, Ordering::SeqCst);
        result
    }
}

/// Whether SIGHUP is ignored, as it is under `nohup`. Installing a SIGHUP handler would then defeat the purpose of
/// `nohup`.
fn is_hangup_ignored() -> bool {
    let status = fs_err::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok());
    mask.is_some_and(|mask| mask & (1 << (SIGHUP - 1)) != 0)
}
