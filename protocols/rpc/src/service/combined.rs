//! Hosts two services on one server.

use core::marker::PhantomData;

use base::linearizability::SequentialSpec;
use kernel::either::Either;
use kernel::time::LocalTime;
use serde::{Deserialize, Serialize};

use super::{FencingToken, FollowUp, Service};

/// A service that combines `A` and `B`. Each request goes to one of the two, and their states are
/// independent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Combined<A, B>(PhantomData<fn() -> (A, B)>);

impl<A, B> Default for Combined<A, B> {
    fn default() -> Self {
        Combined(PhantomData)
    }
}

/// The state of a [`Combined`] service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CombinedState<A, B> {
    left: A,
    right: B,
}

impl<A: Service, B: Service> SequentialSpec for Combined<A, B> {
    fn is_time_dependent(request: &Self::Request) -> bool {
        match request {
            Either::Left(request) => A::is_time_dependent(request),
            Either::Right(request) => B::is_time_dependent(request),
        }
    }

    type Request = Either<A::Request, B::Request>;
    type Reply = Either<A::Reply, B::Reply>;
    type State = CombinedState<A::State, B::State>;

    fn apply(state: &mut Self::State, request: &Self::Request, now: LocalTime) -> Self::Reply {
        match request {
            Either::Left(request) => Either::Left(A::apply(&mut state.left, request, now)),
            Either::Right(request) => Either::Right(B::apply(&mut state.right, request, now)),
        }
    }

    fn is_read_only(request: &Self::Request) -> bool {
        match request {
            Either::Left(request) => A::is_read_only(request),
            Either::Right(request) => B::is_read_only(request),
        }
    }

    fn object_id(request: &Self::Request) -> u64 {
        match request {
            Either::Left(request) => A::object_id(request).wrapping_mul(2),
            Either::Right(request) => B::object_id(request).wrapping_mul(2).wrapping_add(1),
        }
    }

    fn took_effect(request: &Self::Request, reply: &Self::Reply) -> bool {
        match (request, reply) {
            (Either::Left(request), Either::Left(reply)) => A::took_effect(request, reply),
            (Either::Right(request), Either::Right(reply)) => B::took_effect(request, reply),
            // A reply from the wrong service does not belong to this request.
            _ => false,
        }
    }
}

impl<A: Service, B: Service> Service for Combined<A, B> {
    fn follow_up(
        first_request: &Self::Request,
        request: &Self::Request,
        reply: &Self::Reply,
    ) -> FollowUp<Self::Request> {
        match (first_request, request, reply) {
            (Either::Left(first_request), Either::Left(request), Either::Left(reply)) => {
                A::follow_up(first_request, request, reply).map(Either::Left)
            }
            (Either::Right(first_request), Either::Right(request), Either::Right(reply)) => {
                B::follow_up(first_request, request, reply).map(Either::Right)
            }
            // Only a Byzantine server returns a reply from the wrong service.
            _ => FollowUp::Done,
        }
    }

    fn fencing_token(request: &Self::Request) -> Option<FencingToken> {
        match request {
            Either::Left(request) => A::fencing_token(request),
            Either::Right(request) => B::fencing_token(request),
        }
    }
}

impl<R> FollowUp<R> {
    /// Converts the follow-up request, if any, to another type.
    pub fn map<T>(self, convert: impl FnOnce(R) -> T) -> FollowUp<T> {
        match self {
            FollowUp::Done => FollowUp::Done,
            FollowUp::Next(request) => FollowUp::Next(convert(request)),
            FollowUp::Retry(request) => FollowUp::Retry(convert(request)),
        }
    }
}
