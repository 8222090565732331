//! A counter service.

use base::linearizability::SequentialSpec;
use kernel::time::LocalTime;
use macros::payload;

use super::Service;

/// A saturating counter that starts at zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Counter;

/// A request to the [`Counter`] service.
#[payload(Copy)]
pub enum CounterRequest {
    /// Adds an amount and returns the new value.
    #[display("Add({_0})")]
    Add(i64),
    /// Returns the current value.
    Read,
}

/// A reply from the [`Counter`] service.
#[payload(Copy)]
#[display("{_0}")]
pub enum CounterReply {
    /// The value of the counter after the request.
    Value(i64),
}

impl SequentialSpec for Counter {
    type Request = CounterRequest;
    type Reply = CounterReply;
    type State = i64;

    fn apply(state: &mut i64, request: &CounterRequest, _: LocalTime) -> CounterReply {
        if let CounterRequest::Add(amount) = request {
            *state = state.saturating_add(*amount);
        }
        CounterReply::Value(*state)
    }

    fn is_read_only(request: &CounterRequest) -> bool {
        *request == CounterRequest::Read
    }
}

impl Service for Counter {}
