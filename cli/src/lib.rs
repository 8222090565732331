#![doc = include_str!("front_page.md")]
#![forbid(unsafe_code)]
#![expect(
    clippy::test_attr_in_doctest,
    clippy::needless_doctest_main,
    reason = "the front page shows whole files, which `tests/api` runs"
)]

use std::fmt;

// These are dependencies only for their features.
#[cfg(feature = "udp")]
use chacha20 as _;
use kernel::spelling::Spelling;
use once_cell as _;
use ron::Options;
use ron::extensions::Extensions;
use ron::ser::PrettyConfig;

pub use builtin::builtin_registry;
pub use builtin::families::*;
#[cfg(feature = "cli")]
pub use commands::main;
#[doc(inline)]
pub use kernel;
pub use macros::stormglass_payload as payload;
pub use registry::{LinkGuarantee, LinkRequirement, Registry};
#[doc(hidden)]
// The code that the macros generate refers to these.
pub use {derive_more, macros::PayloadDebug, serde};

/// Imports for a module that implements a protocol.
pub mod prelude {
    pub use crate::payload;
    pub use format::Defaults;
    pub use kernel::beside::Beside;
    pub use kernel::disk::{Appended, Boot, Disk, Persisted};
    pub use kernel::either::{Either, Never};
    pub use kernel::float::Float;
    pub use kernel::id::{MsgId, MsgIdGenerator, NodeId};
    pub use kernel::interface::InterfaceOutput::{Notification, Response};
    pub use kernel::interface::{Interface, InterfaceOutput};
    pub use kernel::interposer::Interposer;
    pub use kernel::node::{Below, Cluster, Context, Invariants, Node};
    pub use kernel::port::{
        Arrival, AtLeast, Authenticated, FairLoss, Fifo, Group, Guarantee, Ind, Link, Logged, Net,
        Payload, Port, Reliable, Req, Silent, Stubborn, Transmit,
    };
    pub use kernel::port_spec::{MetricSpec, PortSpec, PropertySpec};
    pub use kernel::property::Observation::{Indicated, Requested};
    pub use kernel::property::{Metric, Observation};
    pub use kernel::protocol::{
        Effect, Effects, Emit, Event, NetworkStack, Protocol, StateSummary,
    };
    pub use kernel::protocol_spec::{
        Checks, FaultAssumptions, FaultFamily, FaultModel, FaultTolerance, Hosting,
        Instrumentation, Layers, MessageComplexity, MessageCost, Obligations, Properties,
        ProtocolInfo, ProtocolSpec, Role, SystemObligations, Template,
    };
    pub use kernel::random::Probability;
    pub use kernel::roles::EitherPort;
    pub use kernel::settings::{ErrorKind, MarkInfo, Reader, Settings, Variation};
    pub use kernel::stack::Stack;
    pub use kernel::text::Text;
    pub use kernel::time::{LocalTime, SimDuration};
    pub use macros::{Settings, defaults};
    pub use registry::Registry;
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
    pub use kernel::port_spec::{Explainer, RequestSpan, ViolatedBound};
    pub use kernel::property::{
        Adapted, Caveat, CheckResult, Checker, Column, CrashKind, Description, FailurePattern,
        Ignored, Ledger, Liveness, MeasuredValue, Measurement, Metric, MetricKind, MetricUnit,
        Moment, ObligationStatus, Observation, Operations, Property, PropertyInfo, PropertyKind,
        RunEnd, Sample, Source, Unmet, Violation, ViolationKind, Windowing, eventually,
    };
    pub use kernel::protocol_spec::{Label, LabeledGraph, LabeledValues, MetricLabels};
    pub use kernel::summary::{node_list, pluralize, summary};
    pub use kernel::time::SimTime;
}

/// Additional types for the settings of a protocol, and for their validation.
pub mod settings {
    pub use format::{InvalidScenario, parse_settings as parse};
    pub use kernel::protocol_spec::Shorthand;
    pub use kernel::random::{Delay, Sampler};
    pub use kernel::settings::{Named, SettingError, SpannedText};
}

/// Hosts code that was not written for Stormglass: a sans-IO state machine, or `async` functions.
pub mod adapter {
    pub use hosted_rust::{
        Async, AsyncContext, AsyncProtocol, Context, Elapsed, File, Hosted, Indication, JoinHandle,
        Log, Packet, Request, StateMachine, Storage, host, select,
    };
}

/// Runs a protocol over real UDP sockets inside your program, without a scenario.
///
/// This program hosts one node of a chat, with the built-in reliable multicast and its defaults:
///
/// ```no_run
/// use std::path::Path;
///
/// use stormglass::links::{ReliableLink, RetransmissionConfig};
/// use stormglass::multicast::{EagerMulticastSettings, Multicast};
/// use stormglass::prelude::*;
/// use stormglass::udp::{Peers, host};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let peers = Peers::read(Path::new("peers.ron"))?;
/// let settings: EagerMulticastSettings = stormglass::settings::parse(3, "")?;
/// let mut node = host(NodeId(0), &peers, move |context| {
///     settings.layers(context.me).over(ReliableLink::new(RetransmissionConfig::default()))
/// })?;
/// node.request(&Multicast(Text::from("hello")))?;
/// for delivery in node.indications() {
///     println!("{delivery}");
/// }
/// # Ok(())
/// # }
/// ```
#[cfg(feature = "udp")]
pub mod udp {
    pub use engine::sim::InputError;
    pub use udp::address_book::PeerStatus;
    pub use udp::encryption::EncryptionStats;
    pub use udp::event_loop::LoopError;
    pub use udp::host::{
        Callback, Host, HostError, MEMORY_MAX, NAME_TIMEOUT, NoCallback, NodeContext, NodeHandle,
        REQUEST_TIMEOUT, REQUESTS_MAX, RequestSender, StoppedNode, host,
    };
    pub use udp::keys::{KeyError, PublicKey, SecretKey};
    pub use udp::peers::{Peer, PeerFieldError, Peers, PeersError};
    pub use udp::recording::{DivergenceKind, ReplayDivergence, ReplayResult};
    pub use udp::sockets::{SendLosses, SocketStats};
    pub use udp::stats::{LoopStats, MessageStats};
    pub use udp::store::{OpenMode, StoreError};
    pub use udp::wire::DecoderStats;
}

/// Seeded entropy and virtual clocks for third-party code.
#[cfg(feature = "determinism")]
pub mod determinism {
    pub use libc_interposer::LibcInterposer;
}

/// Maelstrom programs and network servers as nodes.
#[cfg(feature = "programs")]
pub mod programs {
    pub use builtin::programs_registry as registry;
}

/// Python classes as nodes.
#[cfg(feature = "python")]
pub mod python {
    pub use builtin::python_registry as registry;
}

/// Support for `cargo test`: unit tests of one node, snapshots of traces, tests that control a run,
/// and searches for failures.
///
/// ```no_run
/// use std::time::Duration;
///
/// use stormglass::links::standalone::ReliableLink;
/// use stormglass::testing::Check;
///
/// Check::new::<ReliableLink>("tests/lossy.ron")
///     .budget(Duration::from_secs(10))
///     .assert_passes();
/// ```
pub mod testing {
    pub use engine::sim::{Bounds, Counters, MarkCount, StopReason};
    pub use format::AssertionClass;
    pub use frontend::testing::{
        Check, CheckError, CheckReport, Output, ScenarioSource, Simulation, assert_compatible,
        simulate,
    };
    pub use kernel::node::harness;
    pub use kernel::test_harness::TestHarness;
    pub use registry::metrics::MetricValue;
    pub use run::metrics::Metrics;
    pub use run::testing::{TestRun, runs};
    pub use run::{AssertionResult, AssertionStatus, FaultClass, Run, Verdict};
    pub use search::script::FaultHandle;
    pub use search::{
        Deviation, Failure, FailureGroup, FailureKind, Gap, Goal, InconclusiveReason, KnownFailure,
        KnownStatus, Occurrences, SearchReport, SearchResult, SearchVerdict,
    };
}

/// Formats a value as one line of RON, such as `Give(3)`. This is the default `Display` of a
/// [`payload`].
///
/// # Errors
/// Fails if the value cannot be serialized or the formatter fails.
#[doc(hidden)]
pub fn in_ron(
    value: &(impl serde::Serialize + fmt::Debug),
    f: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    if Spelling::current() != Spelling::Stored {
        return write!(f, "{value:?}");
    }
    let line = PrettyConfig::new().depth_limit(0).struct_names(true);
    let options = Options::default().with_default_extension(Extensions::UNWRAP_NEWTYPES);
    let text = options.to_string_pretty(value, line).map_err(|_| fmt::Error)?;
    f.write_str(&text)
}
