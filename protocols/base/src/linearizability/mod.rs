//! Linearizability (Herlihy and Wing 1990), for any object with a sequential specification.

mod check;
mod frontier;
mod history;
mod online;
mod search;

use core::fmt::Debug;
use core::hash::Hash;

use kernel::port::Payload;
use kernel::time::LocalTime;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use check::{IllegalResponse, Verdict, check, check_within};
pub use history::{Operation, Response};
pub use online::{CallKey, OnlineChecker, STEPS, STEPS_PER_CALL};

/// The behavior of an object whose requests are applied one at a time: a deterministic state
/// machine.
pub trait SequentialSpec: Clone + Default + Eq + Hash + Debug + 'static {
    /// Returns whether the reply to this request, or to other requests for the same object, depends
    /// on the time. If so, the order of the requests alone does not determine the replies.
    fn is_time_dependent(_request: &Self::Request) -> bool {
        false
    }

    /// The request type.
    type Request: Payload;
    /// The reply type. It includes application errors, such as insufficient funds.
    type Reply: Payload;
    /// The durable state. Its default value is the initial state.
    type State: Clone + Default + Eq + Hash + Debug + Serialize + DeserializeOwned + 'static;

    /// Applies a request to the state. `now` is the time on the server's wall clock.
    ///
    /// The result must depend only on the arguments, because the server applies each request twice:
    /// once in memory and once on disk.
    fn apply(state: &mut Self::State, request: &Self::Request, now: LocalTime) -> Self::Reply;

    /// Returns whether the request is read-only in every state. The server may execute such a
    /// request repeatedly, and does not record it.
    fn is_read_only(request: &Self::Request) -> bool;

    /// Returns the ID of the object that the request accesses. Each object's history is checked
    /// separately, so a request must access only one object.
    fn object_id(_request: &Self::Request) -> u64 {
        0
    }

    /// Returns `false` if the reply shows that the service rejected the request without changing
    /// its state.
    ///
    /// If this method returns `false` for a request and a reply, [`SequentialSpec::apply`] must
    /// leave the state unchanged whenever it returns that reply to that request. The
    /// linearizability checker relies on this rule.
    fn took_effect(_request: &Self::Request, _reply: &Self::Reply) -> bool {
        true
    }
}
