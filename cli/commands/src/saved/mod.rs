//! Saved runs, bundles, searches and sweeps, as several commands read them.

pub(crate) mod bundle;
pub(crate) mod directory;
pub(crate) mod report;
pub(crate) mod results;
pub(crate) mod search;
mod search_migration;
pub(crate) mod shards;
pub(crate) mod trace;
pub(crate) mod viewer;
