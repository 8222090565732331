//! FIFO, causal and total-order multicast (Cachin, Guerraoui and Rodrigues, §3.9 and §6.1).
//!
//! Each ordering algorithm is a separate layer over a configurable multicast algorithm, a
//! point-to-point link, or both. The checkers for the ordering properties are in
//! [`multicast::property`](crate::property).

mod causal_past;
mod causal_waiting;
mod fifo;
mod isis;
mod lamport;
mod sequencer;

pub use causal_past::{CausalPastMessage, CausalPastMulticast, CausalPastMulticastSettings};
pub use causal_waiting::{CausalMulticast, CausalMulticastSettings, VectorClockMessage};
pub use fifo::{FifoMessage, FifoMulticast, FifoMulticastSettings};
pub use isis::{IsisMessage, IsisMulticast, IsisMulticastSettings, Priority, PriorityProposal};
pub use lamport::{LamportMulticast, LamportMulticastSettings, LamportOrderMessage};
pub use sequencer::{
    SequencerMessage, SequencerMulticast, SequencerMulticastSettings, SequencerUnicast,
    SequencerVariant,
};
