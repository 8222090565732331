//! The request to stop the process, for the adapters whose handlers can be busy for long.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, LazyLock};

/// Set by the signal handlers of the command.
pub static REQUESTED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);
