//! FIFO, causal and total-order multicast (Cachin, Guerraoui and Rodrigues, §3.9 and §6.1).
//!
//! Each ordering algorithm is a separate layer over a configurable multicast algorithm, a point-to-point link, or both.
//! The checkers for the ordering properties are in [`multicast::property`](crate::property).

mod causal_past;
mod causal_waiting;
mod fifo;
mod isis;
mod lamport;
mod sequencer;

pub use causal_past::{CausalPast, CausalPastMessage, CausalPastSettings};
pub use causal_waiting::{CausalWaiting, CausalWaitingSettings, VectorClockMessage};
pub use fifo::{FifoBySequence, FifoMessage, FifoSettings};
pub use isis::{Isis, IsisMessage, IsisSettings, Priority, PriorityProposal};
pub use lamport::{LamportOrder, LamportOrderMessage, LamportOrderSettings};
pub use sequencer::{
    FixedSequencer, SequencerMulticast, SequencerSettings, SequencerUnicast, SequencerVariant,
};
