//! The settings of the links that retransmit until they receive an acknowledgment.

use kernel::time::SimDuration;

use super::{CongestionControl, Rto};

/// The default maximum length of the backlog, which is no limit. A link that drops a message breaks
/// its guarantee, whereas the memory limit of a run or a host ends it without a wrong result.
pub const DEFAULT_MAX_BACKLOG: u32 = u32::MAX;

/// The retransmission settings of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct RetransmissionConfig {
    /// Retransmission timeout. By default, it adapts to the measured round-trip time.
    #[setting(positive, from = Option<SimDuration>, map = rto.map_or(Rto::Estimated, Rto::Fixed))]
    pub rto: Rto,
    /// Maximum number of transmissions per message, or per segment of a large one. Default: unlimited.
    ///
    /// Reliable delivery requires unlimited attempts.
    #[setting(name = "attempts", range = 1..=u32::MAX)]
    pub max_attempts: Option<u32>,
    /// The maximum number of messages per receiver that can wait for space in the send window.
    /// Further messages are dropped.
    #[setting(value = DEFAULT_MAX_BACKLOG)]
    pub max_backlog: u32,
    /// Limit messages in flight with a TCP-style congestion window. Otherwise, the limit is 1024.
    /// The segments of large messages always have such a window.
    #[setting(name = "congestion", from = Option<bool>, map = match congestion_control {
        Some(true) => CongestionControl::Aimd,
        Some(false) | None => CongestionControl::Disabled,
    })]
    pub congestion_control: CongestionControl,
}

/// Uses an adaptive timeout, unlimited attempts and no congestion control.
impl Default for RetransmissionConfig {
    fn default() -> Self {
        RetransmissionConfig {
            rto: Rto::Estimated,
            max_attempts: None,
            max_backlog: DEFAULT_MAX_BACKLOG,
            congestion_control: CongestionControl::Disabled,
        }
    }
}
