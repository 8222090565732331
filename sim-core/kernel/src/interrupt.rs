//! The request to stop the process, for the adapters whose handlers can be busy for long.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, LazyLock, OnceLock};

/// Set by the signal handlers of the command.
pub static REQUESTED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

/// The description of a handler that was aborted for that request. The command prints it.
pub static ABORTED_HANDLER: OnceLock<String> = OnceLock::new();
