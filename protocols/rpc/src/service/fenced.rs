//! A register whose writes are protected by a lease and a fencing token.
//!
//! Each lease has a higher token than the previous one. A store that checks tokens can therefore
//! reject writes from a client whose lease has passed to another client. The check can be disabled
//! to demonstrate the resulting stale writes.
//!
//! Sources: Gray and Cheriton 1989 (leases); Burrows 2006, §2.4 (Chubby's sequencers, which are
//! fencing tokens).

use base::linearizability::SequentialSpec;
use kernel::text::Text;
use kernel::time::{LocalTime, SimDuration};
use macros::payload;
use serde::{Deserialize, Serialize};

use super::{FollowUp, Service};

/// A service that hosts both the register and its lease manager.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct FencedRegister;

/// A fencing token. Later leases have higher tokens.
#[payload(Copy)]
#[derive(Default)]
#[display("token {_0}")]
pub struct FencingToken(pub u64);

/// A request to the [`FencedRegister`] service.
#[payload]
pub enum FencedRequest {
    /// Writes a value under a lease. The client acquires the lease, writes the value and releases
    /// the lease. If the lease is already held, the client backs off and retries. A server treats
    /// this request as the first step only: acquiring the lease.
    #[display("Guarded({value}, for {term})")]
    Guarded {
        /// The value to write.
        value: Text,
        /// The duration of the lease.
        term: SimDuration,
        /// Whether the store checks fencing tokens.
        fenced: bool,
    },
    /// Writes a value under an acquired lease.
    #[display("Write({value}, {token})")]
    Write {
        /// The value to write.
        value: Text,
        /// The fencing token of the lease.
        token: FencingToken,
        /// Whether the store checks the token.
        fenced: bool,
    },
    /// Releases the lease with this token.
    #[display("Release({_0})")]
    Release(FencingToken),
    /// Reads the current value.
    ReadRegister,
}

/// A reply from the [`FencedRegister`] service.
#[payload]
pub enum FencedReply {
    /// The lease was granted with this token.
    #[display("Granted({_0})")]
    Granted(FencingToken),
    /// Another client holds the lease.
    Busy,
    /// The write succeeded.
    Written,
    /// The write was rejected because its token is stale. Contains the token of the latest lease.
    #[display("StaleToken({_0})")]
    StaleToken(FencingToken),
    /// The lease was released, or had already ended.
    Released,
    /// The current value.
    #[display("Value({_0})")]
    Value(Text),
    /// The register has never been written.
    Absent,
}

/// The server state of a [`FencedRegister`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FencedState {
    value: Option<Text>,
    /// The token of the latest lease.
    token: FencingToken,
    /// The expiry time of the lease on the server's clock. `None` if the lease was released or has
    /// never been granted.
    expires_at: Option<LocalTime>,
}

impl SequentialSpec for FencedRegister {
    fn is_time_dependent(_: &FencedRequest) -> bool {
        true
    }

    type Request = FencedRequest;
    type Reply = FencedReply;
    type State = FencedState;

    fn apply(state: &mut FencedState, request: &FencedRequest, now: LocalTime) -> FencedReply {
        match request {
            FencedRequest::Guarded { .. }
                if state.expires_at.is_some_and(|expires_at| now < expires_at) =>
            {
                FencedReply::Busy
            }
            FencedRequest::Guarded { term, .. } => {
                state.token.0 += 1;
                state.expires_at = Some(now.after(*term));
                FencedReply::Granted(state.token)
            }
            FencedRequest::Write { token, fenced, .. } if *fenced && *token < state.token => {
                FencedReply::StaleToken(state.token)
            }
            FencedRequest::Write { value, .. } => {
                state.value = Some(value.clone());
                FencedReply::Written
            }
            FencedRequest::Release(token) => {
                if *token == state.token {
                    state.expires_at = None;
                }
                FencedReply::Released
            }
            FencedRequest::ReadRegister => {
                state.value.clone().map_or(FencedReply::Absent, FencedReply::Value)
            }
        }
    }

    fn is_read_only(request: &FencedRequest) -> bool {
        *request == FencedRequest::ReadRegister
    }

    fn took_effect(_: &FencedRequest, reply: &FencedReply) -> bool {
        !matches!(reply, FencedReply::Busy | FencedReply::StaleToken(_))
    }
}

impl Service for FencedRegister {
    fn follow_up(
        first_request: &FencedRequest,
        request: &FencedRequest,
        reply: &FencedReply,
    ) -> FollowUp<FencedRequest> {
        let FencedRequest::Guarded { value, fenced, .. } = first_request else {
            return FollowUp::Done;
        };
        match (request, reply) {
            (_, FencedReply::Busy) => FollowUp::Retry(first_request.clone()),
            (_, FencedReply::Granted(token)) => FollowUp::Next(FencedRequest::Write {
                value: value.clone(),
                token: *token,
                fenced: *fenced,
            }),
            (FencedRequest::Write { token, .. }, FencedReply::Written) => {
                FollowUp::Next(FencedRequest::Release(*token))
            }
            _ => FollowUp::Done,
        }
    }

    fn fencing_token(request: &FencedRequest) -> Option<FencingToken> {
        match request {
            FencedRequest::Write { token, .. } => Some(*token),
            _ => None,
        }
    }
}
