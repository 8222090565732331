//! Stormglass as a single dependency: the API for protocol authors, and the command-line interface.
//!
//! ```no_run
//! // The built-in protocols. Add a custom one with `.with::<MyProtocol>()`.
//! stormglass::main(stormglass::builtin_registry())
//! ```
//!
//! `stormglass new protocol NAME` generates such a program, with a small protocol, a scenario and a test. This crate
//! only parses arguments and prints results; the logic is in the other crates.
//!
//! The default feature `builtin` provides `builtin_registry` and the `protocols` module. The standard ports and their
//! properties are in [`spec`], which is always available.
//!
//! To test code that was not written for Stormglass, host it with [`adapter`] and search it with [`testing::Check`]. The
//! optional feature `determinism` provides the module of that name, which virtualizes entropy and clocks.

#![forbid(unsafe_code)]

use std::fmt;

use ron::Options;
use ron::extensions::Extensions;
use ron::ser::PrettyConfig;

pub use commands::{main, testing};
pub use {
    adapter, base, consensus, coordination, detectors, engine, external, gossip, kernel, messaging,
    multicast, replication, rpc, scenarios, serde,
};

#[doc(hidden)]
pub use derive_more;
#[cfg(feature = "determinism")]
pub use determinism;
pub use macros::stormglass_payload as payload;
pub use scenarios::registry::Registry;
pub use {builtin::builtin_registry, builtin::external_registry};

/// Imports for a module that implements a protocol and its specification.
pub mod prelude {
    pub use crate::payload;
    pub use kernel::port_spec::{MetricSpec, PortSpec, PropertySpec};
    pub use kernel::prelude::*;
    pub use kernel::settings::{Settings, Variation};
    pub use kernel::text::Text;
    pub use macros::Settings;
    pub use scenarios::registry::Registry;
    pub use serde::{Deserialize, Serialize};
    #[doc(hidden)]
    // The code that `#[display(..)]` and `#[derive(Settings)]` generate needs these names in scope.
    pub use {derive_more, kernel};
}

/// Additional imports for a module that implements properties, metrics or invariants.
pub mod property {
    pub use kernel::histogram::Histogram;
    pub use kernel::invariant::{Invariant, NodeView};
    pub use kernel::overlay::Overlay;
    pub use kernel::property::{
        Adapted, CheckResult, Checker, Context, Disruptions, Exempt, FailurePattern, Ignored,
        MeasuredValue, Measurement, Metric, MetricUnit, Moment, Obligation, ObligationStatus,
        ObligationSummary, Obligations, Observation, Property, PropertyInfo, PropertyKind, RunEnd,
        Stopwatch, Violation, always, leads_to,
    };
    pub use kernel::time::SimTime;
}

/// Formats a value as one line of RON, such as `Give(3)`. This is the default `Display` of a [`payload`].
///
/// # Errors
/// Fails if the value cannot be serialized or the formatter fails.
#[doc(hidden)]
pub fn in_ron(value: &impl serde::Serialize, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let line = PrettyConfig::new().depth_limit(0).struct_names(true);
    let options = Options::default().with_default_extension(Extensions::UNWRAP_NEWTYPES);
    let text = options
        .to_string_pretty(value, line)
        .map_err(|_| fmt::Error)?;
    f.write_str(&text)
}
