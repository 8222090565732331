//! Point-to-point links (Cachin, Guerraoui and Rodrigues, §2.4).

#![no_std]

extern crate alloc;

mod any;
mod any_message;
mod arq;
mod assumed;
mod authenticated;
mod batching;
pub mod byzantine;
mod configured;
mod eliminate_duplicates;
mod fifo;
mod flooding;
mod identity;
mod keyring;
mod logged;
mod packed;
mod packet;
mod port_spec;
pub mod property;
mod reliable;
mod reporter;
mod routing;
mod shared;
pub mod standalone;
mod storage;
mod stubborn;
mod suspension;
pub mod tcp;

pub use any::{AnyLink, WireMessage, framed_message, is_acknowledgment};
pub use any_message::AnyMessage;
pub use arq::{
    CongestionControl, DEFAULT_MAX_BACKLOG, DeliveryRecord, Frame, LONG_TIMEOUT, MESSAGE_BYTES_MAX,
    ReceiverState, RetransmissionConfig, Retransmit, Rto, SHORT_TIMEOUT_MAX, Segment, TIMEOUT_MAX,
    TransmissionId, WINDOW_SIZE, Watermark,
};
pub use assumed::AssumedLink;
pub use authenticated::{AuthenticFairLoss, Authenticator, MacTag, Sealed};
pub use batching::{Batch, BatchConfig, BatchingLink};
pub use configured::{AnyFrame, LinkConfig};
pub use eliminate_duplicates::{EliminateDuplicates, Numbered};
pub use fifo::{FifoFrame, FifoLink, StreamId};
pub use flooding::{Flooded, Flooding, Ttl};
pub use identity::IdentityLink;
pub use keyring::{Keyring, PairKeys};
pub use logged::{DeliveredLog, LoggedLink};
pub use packet::Packet;
pub use port_spec::PointToPoint;
pub use reliable::{ReliableLink, Upgradable};
pub use routing::Hop;
pub use shared::SharedLink;
pub use storage::{LinkStorage, LinkWrite};
pub use stubborn::{RetransmitUntil, StubbornConfig, StubbornLink};

/// The marks with which a reliable link reports that it could not accept a message.
#[doc(hidden)] // For the UDP runtime.
pub const REJECTION_MARKS: [&str; 2] = [arq::BACKLOG_FULL, arq::TOO_LARGE];
