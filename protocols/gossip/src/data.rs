//! The `Data` message, which carries an update.
//!
//! All gossip protocols use this message kind for updates, so update traffic can be counted
//! separately from requests, digests and feedback.

pub use multicast::DataMessage as Data;
