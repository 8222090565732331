//! Options for the key files and peer list of a recorded run.

use std::path::PathBuf;

use clap::Args;
use cluster::{KeysError, keys_for_recording};
use scenarios::format::Scenario;
use scenarios::run::Keys;
use udp::recording::Header;

use crate::error::Error;

/// Key options for a run whose keys were not derived from the seed.
#[derive(Clone, Debug, Args)]
pub struct KeyArgs {
    /// Key file from `stormglass udp keygen`; repeat for each recorded node
    #[arg(long, value_name = "FILE", requires = "peers")]
    pub key: Vec<PathBuf>,
    /// Peer list of the run, if it used keys
    #[arg(long, value_name = "FILE")]
    pub peers: Option<PathBuf>,
}

impl KeyArgs {
    /// Returns the keys for replaying a recording.
    pub fn keys_for(&self, scenario: &Scenario, header: &Header) -> Result<Keys, Error> {
        keys_for_recording(scenario, &self.key, self.peers.as_deref(), header).map_err(key_error)
    }
}

/// Describes a key error and its fix.
pub fn key_error(error: KeysError) -> Error {
    Error::usage(match error {
        KeysError::NoSecretKey => format!("{error}, with --key FILE"),
        KeysError::Missing(..) => {
            format!("{error}; pass its file with --key and the peer list with --peers")
        }
        KeysError::InvalidFile(message) => message,
    })
}
