//! The scenario format: from a text and what the command line adds to it, to a [`Scenario`].
//!
//! ```text
//! text ──ron──▶ one level at a time (raw) ──▶ Fields: read, check, record, describe ──▶ Scenario
//!                 ▲ overrides: variant, -p, --set                  └─▶ problems, all of them
//! ```
//!
//! ron decides what is legal syntax; its first error ends the reading. After that everything that is wrong is
//! collected and reported together. **A field is declared once**: the call that reads it names its default and
//! its documentation, so that the reader, the resolved file and `stormglass explain` cannot drift apart.

mod axis;
mod batching;
mod chaos;
mod columns;
mod declare;
mod declare_byzantine;
mod declare_churn;
mod declare_delay;
mod declare_faults;
mod declare_links;
mod declare_network;
mod declare_partitions;
mod declare_regions;
mod declare_sweep;
mod declare_topology;
mod declare_trigger;
mod declare_work;
mod entry;
mod examples;
mod expect;
mod faults;
mod links;
mod network;
mod nodes;
mod read;
mod recorded;
mod scenario;
mod single;
mod sweep;
mod sweep_expect;
mod triggers;

pub use crate::reader::amount::{Amount, Dimension};
pub use crate::reader::codes::{Code, Explanation, UnknownCode};
pub use crate::reader::expr::{Value, formula};
pub use crate::reader::fields::Fields;
pub use crate::reader::forms::{Form, Leaf, built, list, structure};
pub use crate::reader::leaves::{
    flag, number, one_named, one_of, probability, signed, signed_time, size, text, time,
    time_above_zero, whole,
};
pub use crate::reader::place::{Place, SourceId, Sources};
pub use crate::reader::problem::{Edits, Problem, Severity};
pub use crate::reader::range::range;
pub use crate::reader::rate::{Rate, RateError};
pub use crate::reader::render::{Look, human, json, short};
pub use crate::reader::units::{Offset, bytes_text, read_bytes, rounded_bytes};
pub use crate::reader::variation::Variation;
pub use crate::reader::vocabulary::{FieldDoc, Vocabulary, Word};
pub use crate::reader::words::similar;
pub use batching::batching;
pub use chaos::{ChaosSettings, FaultFamily};
pub use declare::NODES_MAX;
pub use declare_delay::law;
pub use declare_faults::kinds_of_faults;
pub use entry::{
    About, Beginning, Configured, Cost, Entry, Mark, Messages, MetricAbout, Need, Resilience,
    Samples, Unit,
};
pub use examples::examples;
pub use expect::{Bound, Comparison, Expectation, Sentence, Statistic, Term, TimeWindow};
pub use faults::{
    Begins, Behaviour, DiskAfterCrash, Drift, Ends, Fault, FaultAbout, FaultKind, Flap, Skew, Wakes,
};
pub use links::{Guarantee, Layer, Links, Retries};
pub use network::{Between, ChannelChanges, ChannelModel, Network, Regions, Routing, Timing};
pub use nodes::{NodeSet, node, nodes};
pub(crate) use read::read_tree;
pub use read::{Overrides, Reading, Variant, describe, is_meant, read, validate};
pub use recorded::Recording;
pub use scenario::{Interval, Job, Places, Scenario, Schedule, Stop, StopWhen, Trace};
pub use sim_core::kernel::random::{Delay, Probability};
pub use sim_core::sim::{Lasting, Loss};
pub use single::{Delivery, Expiry, Late, SingleMessage};
pub use sweep::{Axis, PredictedValues, Prediction, Seeds, Sweep};
pub use sweep_expect::{MetricTerm, SweepClaim, SweepExpectation, bound, value};
pub use triggers::{Trigger, TriggerEvent};

#[cfg(test)]
mod tests;
