//! RPC services: the application logic that a server executes.
//!
//! A service consists of a request type, a reply type, a durable state and a function that applies
//! a request to the state. It needs no macros. The RPC client and server handle messages, retries
//! and crashes.

mod bank;
mod combined;
mod counter;
mod fenced;
mod key_value;

use base::linearizability::SequentialSpec;

pub use bank::{Bank, BankReply, BankRequest};
pub use combined::{Combined, CombinedState};
pub use counter::{Counter, CounterReply, CounterRequest};
pub use fenced::{FencedRegister, FencedReply, FencedRequest, FencingToken};
pub use key_value::{KeyValue, KeyValueReply, KeyValueRequest};

/// A deterministic state machine that clients call remotely.
///
/// ```
/// use stormglass::rpc::{Counter, CounterReply, CounterRequest};
/// use stormglass::base::linearizability::SequentialSpec;
/// use stormglass::prelude::LocalTime;
///
/// let (mut state, now) = (Default::default(), LocalTime::default());
/// assert_eq!(Counter::apply(&mut state, &CounterRequest::Add(2), now), CounterReply::Value(2));
/// assert!(Counter::is_read_only(&CounterRequest::Read));
/// ```
pub trait Service: SequentialSpec {
    /// Returns the client's next step after it receives `reply` to `request`. `first_request` is
    /// the request that started the operation. The default is [`FollowUp::Done`].
    fn follow_up(
        _first_request: &Self::Request,
        _request: &Self::Request,
        _reply: &Self::Reply,
    ) -> FollowUp<Self::Request> {
        FollowUp::Done
    }

    /// Returns the request's fencing token if it is a write under a lease.
    fn fencing_token(_request: &Self::Request) -> Option<FencingToken> {
        None
    }
}

/// A client's next step after a call completes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum FollowUp<R> {
    /// The operation is complete.
    Done,
    /// Make this call immediately.
    Next(R),
    /// Back off and then make this call, because the operation conflicted with another client.
    Retry(R),
}

#[cfg(test)]
mod tests {
    use kernel::time::LocalTime;

    use super::*;
    use kernel::text::Text;
    use kernel::time::SimDuration;

    fn time_ms(ms: u64) -> LocalTime {
        LocalTime::default().after(SimDuration::from_millis(ms))
    }

    fn text(text: &str) -> Text {
        Text::from(text)
    }

    #[test]
    fn compare_and_set_requires_current_version() {
        let mut state = Default::default();
        let mut apply = |request| KeyValue::apply(&mut state, &request, time_ms(0));
        let key = text("k");
        let one = text("1");
        let two = text("2");
        let compare_and_set = |version, value: &Text| KeyValueRequest::CompareAndSet {
            key: key.clone(),
            version,
            value: value.clone(),
        };
        assert_eq!(apply(KeyValueRequest::Get(key.clone())), KeyValueReply::Absent);
        assert_eq!(apply(compare_and_set(0, &one)), KeyValueReply::Stored(1));
        assert_eq!(apply(compare_and_set(0, &two)), KeyValueReply::VersionMismatch(1));
        assert_eq!(apply(compare_and_set(1, &two)), KeyValueReply::Stored(2));
        assert_eq!(apply(KeyValueRequest::Get(key)), KeyValueReply::Value(two, 2));
    }

    /// An update reads, issues a compare-and-set, and retries on a conflict.
    #[test]
    fn update_retries_compare_and_set_on_conflict() {
        let update = KeyValueRequest::Update(text("k"), text("v"));
        let compare_and_set =
            |version| KeyValueRequest::CompareAndSet { key: text("k"), version, value: text("v") };
        let follow_up =
            |request: &KeyValueRequest, reply| KeyValue::follow_up(&update, request, &reply);
        let read = KeyValueReply::Value(text("old"), 4);
        assert_eq!(follow_up(&update, read), FollowUp::Next(compare_and_set(4)));
        assert_eq!(follow_up(&update, KeyValueReply::Absent), FollowUp::Next(compare_and_set(0)));
        let stale = follow_up(&compare_and_set(4), KeyValueReply::VersionMismatch(5));
        assert_eq!(stale, FollowUp::Retry(update.clone()));
        assert_eq!(follow_up(&compare_and_set(4), KeyValueReply::Stored(5)), FollowUp::Done);
        let get = KeyValueRequest::Get(text("k"));
        let plain_get = KeyValue::follow_up(&get, &get, &KeyValueReply::Absent);
        assert_eq!(plain_get, FollowUp::Done);
    }

    #[test]
    fn bank_rejects_overdrafts_and_conserves_money() {
        let mut state = Default::default();
        let mut apply = |request| Bank::apply(&mut state, &request, time_ms(0));
        let ann = text("ann");
        let bob = text("bob");
        let transfer = |from: &Text, to: &Text, amount| {
            BankRequest::Transfer(from.clone(), to.clone(), amount)
        };
        assert_eq!(apply(BankRequest::Deposit(ann.clone(), 10)), BankReply::Balance(10));
        assert_eq!(apply(transfer(&ann, &bob, 11)), BankReply::InsufficientFunds(10));
        assert_eq!(apply(transfer(&ann, &bob, 4)), BankReply::Balance(6));
        assert_eq!(apply(transfer(&ann, &ann, 4)), BankReply::Balance(6));
        assert_eq!(apply(BankRequest::Balance(bob)), BankReply::Balance(4));
        assert_eq!(apply(BankRequest::Withdraw(ann, 6)), BankReply::Balance(0));
    }

    #[test]
    fn fencing_rejects_stale_token() {
        let lease = |value| FencedRequest::Guarded {
            value: text(value),
            term: SimDuration::from_millis(10),
            fenced: true,
        };
        let write = |token, fenced| FencedRequest::Write {
            value: text("late"),
            token: FencingToken(token),
            fenced,
        };
        let mut state = Default::default();
        let mut apply = |ms, request| FencedRegister::apply(&mut state, &request, time_ms(ms));
        assert_eq!(apply(0, lease("a")), FencedReply::Granted(FencingToken(1)));
        assert_eq!(apply(9, lease("b")), FencedReply::Busy);
        assert_eq!(apply(10, lease("b")), FencedReply::Granted(FencingToken(2)));
        assert_eq!(apply(11, write(1, true)), FencedReply::StaleToken(FencingToken(2)));
        assert_eq!(apply(11, write(1, false)), FencedReply::Written);
        assert_eq!(apply(12, FencedRequest::Release(FencingToken(1))), FencedReply::Released);
        assert_eq!(
            apply(12, lease("c")),
            FencedReply::Busy,
            "the second client still holds the lease"
        );
        assert_eq!(apply(13, FencedRequest::Release(FencingToken(2))), FencedReply::Released);
        assert_eq!(apply(14, lease("c")), FencedReply::Granted(FencingToken(3)));
    }
}
