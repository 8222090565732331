//! Gossip protocols: epidemic multicast (Demers et al. 1987; Cachin, Guerraoui and Rodrigues, §3.8)
//! and SWIM group membership.
//!
//! All protocols use fair-loss links. The multicast protocols implement probabilistic multicast
//! (Module 3.7 in Cachin, Guerraoui and Rodrigues).

#![no_std]

extern crate alloc;

mod anti_entropy;
mod data;
mod database;
mod eager;
mod fanout;
mod lazy;
mod lazy_push;
mod push;
mod rounds;
mod rumor;
mod seen_cache;
pub mod swim;

pub use anti_entropy::{
    AntiEntropy, AntiEntropyConfig, AntiEntropyMessage, AntiEntropySettings, DigestPart,
    ExchangeMode,
};
pub use data::Data;
pub use eager::{EagerGossipMessage, EagerProbabilistic, EagerProbabilisticSettings};
pub use fanout::Fanout;
pub use lazy::{GapTimer, LazyMessage, LazyProbabilistic, LazyProbabilisticSettings};
pub use lazy_push::{LazyPush, LazyPushMessage, LazyPushSettings, RequestTimer};
pub use push::{PushGossip, PushGossipSettings};
pub use rounds::{ContactMode, RoundModel, RoundTimer, Rounds};
pub use rumor::{
    FeedbackMode, LossOfInterest, RumorMessage, RumorMongering, RumorMongeringSettings,
    RumorSettings,
};

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::text::Text;

    /// Per-node state must be small enough to simulate a million nodes. The engine adds about 50
    /// bytes per node.
    #[test]
    fn idle_node_state_is_small() {
        assert!(size_of::<PushGossip<Text>>() <= 48, "{}", size_of::<PushGossip<Text>>());
        assert!(size_of::<RumorMongering<Text>>() <= 88, "{}", size_of::<RumorMongering<Text>>());
        assert!(size_of::<AntiEntropy<Text>>() <= 88, "{}", size_of::<AntiEntropy<Text>>());
    }
}
