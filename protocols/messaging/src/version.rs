//! Message versions and forward compatibility: an old consumer release may not understand messages
//! from a newer producer.
//!
//! Source: Kleppmann 2017, chapter 4. A message carries its version in a header such as
//! `version=2`. The default is version 1. A consumer starts at release 1, and each restart upgrades
//! it to the next release.

use crate::{Publish, split_header};

/// The reaction of a consumer to a message with an unknown version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum UnknownVersionPolicy {
    /// The consumer acknowledges the message without processing it.
    Drop,
    /// The processing attempt fails. A queue broker dead-letters the message after the maximum
    /// number of attempts.
    Fail,
    /// The consumer stops until it is restarted.
    Stop,
}

/// Returns the version of a message.
pub(crate) fn version(publish: &Publish) -> u32 {
    let headers = publish.properties.iter().flat_map(|properties| &properties.headers);
    let mut versions = headers.filter_map(|header| match split_header(header) {
        ("version", Some(version)) => version.parse().ok(),
        _ => None,
    });
    versions.next().unwrap_or(1)
}
