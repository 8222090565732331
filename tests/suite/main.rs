//! Stormglass integration tests, grouped by the part that they test.

#[macro_use]
#[path = "../../cli/tests/cli/both_tiers.rs"]
mod both_tiers;

mod api;
mod assertions;
mod engine;
mod families;
mod faults;
mod format;
mod golden;
mod imports;
mod library;
mod metrics;
mod published;
mod reference;
mod run;
mod search;
mod swarm;
mod sweep;
mod tiers;
mod verdicts;
mod workflows;
