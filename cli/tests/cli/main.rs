//! End-to-end tests of the command. They share one binary, so that it is linked once, and tests
//! that wait for real time overlap with tests that compute.

#[macro_use]
mod both_tiers;

mod common;
mod continuous_integration;
mod contract;
mod documents;
mod explanations;
mod explore;
mod export;
mod external;
mod fair_charts;
mod files;
mod front_ends;
mod live;
mod lsp;
mod metrics;
mod models;
mod new_crate;
mod path;
mod pictures;
mod prerequisites;
#[cfg(unix)]
mod received;
mod saved_by_people;
mod searches;
mod server_searches;
mod servers;
mod stored;
mod sweep;
mod sweep_charts;
mod tools;
mod typed_values;
mod udp;
mod verdicts;
