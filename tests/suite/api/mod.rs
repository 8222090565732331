//! The public API of the `stormglass` crate, as the author of a protocol uses it.

mod compatibility;
mod examples;
mod interface;
mod late_bugs;
mod node;
mod orders;
mod payload;
mod promises;
mod public_api;
mod reports;
mod roles;
mod tour;
