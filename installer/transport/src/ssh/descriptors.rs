//! Errors caused by running out of file descriptors. An SSH session uses three descriptors, or four if it goes through
//! a jump host.

use crate::TransportError;
use model::diagnostic::Explanation;

/// Checks whether `error`, a failure to open a file or socket, occurred because the process has run out of file
/// descriptors. If so, wraps it in an error that explains this; otherwise returns it unchanged.
pub(super) fn explain(error: TransportError) -> TransportError {
    if !local::is_out_of_descriptors() {
        return error;
    }
    out_of_descriptors().caused_by(error)
}

/// The error for a process without free file descriptors.
pub(super) fn out_of_descriptors() -> TransportError {
    TransportError::unreachable(Explanation::new(
        "cannot open another connection: this process has reached its open file limit",
        "raise the limit by running `ulimit -n 65536` as root before this command, or permanently in \
         /etc/security/limits.conf; or select fewer hosts with --limit",
    ))
}
