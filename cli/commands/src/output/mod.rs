//! Terminal and file output that several commands share.

pub(crate) mod catalog;
pub(crate) mod chart;
pub(crate) mod ci;
pub(crate) mod event;
pub(crate) mod reference;
pub(crate) mod sweep_table;
pub(crate) mod terminal;
pub(crate) mod write;
