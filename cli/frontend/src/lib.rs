//! The code that the commands of Stormglass share with its support for `cargo test`: reading
//! scenario files, driving a search, saving failures and formatting reports.

pub mod budget;
pub mod console;
pub mod error;
pub mod exit;
pub mod exploration;
pub mod files;
pub mod interrupt;
pub mod minimize;
pub mod observer;
pub mod overrides;
mod pace;
pub mod plan;
pub mod progress;
pub mod run_report;
pub mod search_report;
pub mod shell;
pub mod testing;
