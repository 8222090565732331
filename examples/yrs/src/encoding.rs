//! Selects between the `_v1` and `_v2` functions of yrs.

use stormglass::prelude::*;
use yrs::updates::decoder::Decode;
use yrs::{ReadTxn, StateVector, TransactionMut, Update};

#[payload(Copy)]
#[derive(Settings)]
pub enum Encoding {
    /// The default update format.
    V1,
    /// The column-oriented update format.
    V2,
}

impl Encoding {
    pub(crate) fn decode(self, bytes: &[u8]) -> Result<Update, yrs::encoding::read::Error> {
        match self {
            Encoding::V1 => Update::decode_v1(bytes),
            Encoding::V2 => Update::decode_v2(bytes),
        }
    }

    /// Encodes the changes of a transaction, which are also the payload of its update event.
    pub(crate) fn changes(self, txn: &TransactionMut) -> Vec<u8> {
        match self {
            Encoding::V1 => txn.encode_update_v1(),
            Encoding::V2 => txn.encode_update_v2(),
        }
    }

    /// Encodes the integrated changes that `known` does not cover.
    pub(crate) fn diff(self, txn: &impl ReadTxn, known: &StateVector) -> Vec<u8> {
        match self {
            Encoding::V1 => txn.encode_diff_v1(known),
            Encoding::V2 => txn.encode_diff_v2(known),
        }
    }

    /// Encodes the integrated changes that `known` does not cover, and all pending changes.
    pub(crate) fn state(self, txn: &impl ReadTxn, known: &StateVector) -> Vec<u8> {
        match self {
            Encoding::V1 => txn.encode_state_as_update_v1(known),
            Encoding::V2 => txn.encode_state_as_update_v2(known),
        }
    }

    pub(crate) fn merge(self, updates: &[Vec<u8>]) -> Vec<u8> {
        match self {
            Encoding::V1 => yrs::merge_updates_v1(updates).unwrap(),
            Encoding::V2 => yrs::merge_updates_v2(updates).unwrap(),
        }
    }
}
