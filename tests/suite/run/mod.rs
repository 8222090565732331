//! A single run of a scenario: its plan, its report and the explanation of a failure.

mod attacks;
mod default_end;
mod defaults;
mod edits;
mod environment_links;
pub mod explanations;
mod fault_reports;
mod futile_retransmissions;
mod message_sizes;
mod payloads;
mod reports;
mod runaway;
pub mod runner;
mod typed_values;
