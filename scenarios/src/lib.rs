//! The scenario format, the protocol registry, and the runner that executes and checks scenarios.
//!
//! ```text
//! file ──format──▶ Scenario ──run──▶ Run (verdict, assertions, metrics, trace) ──run_directory, json──▶ output files
//!                     ▲                ▲
//!               ProtocolSpec     sim-core simulator
//! ```

#![forbid(unsafe_code)]

pub mod confidentiality;
pub mod editor;
pub mod engine_builder;
pub mod format;
pub mod history;
pub mod library;
pub mod marks;
pub mod metrics;
mod outputs;
pub mod overlay;
mod pool;
pub mod protocol_spec;
pub mod registry;
pub mod run;
pub mod script;
pub mod search;
pub mod snapshot;
pub mod storage;
pub mod sweep;
mod syntax;
pub mod testing;
