//! Terminal and file output that several commands share.

pub(crate) mod catalog;
pub(crate) mod chart;
pub(crate) mod ci;
pub(crate) mod console;
pub(crate) mod event;
pub(crate) mod progress;
pub(crate) mod reference;
pub(crate) mod run_report;
pub(crate) mod search;
pub(crate) mod sweep_table;
pub(crate) mod terminal;
pub(crate) mod write;
