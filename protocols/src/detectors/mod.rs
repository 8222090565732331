//! Timeout-based failure detectors (Cachin, Guerraoui and Rodrigues, §2.6).

mod exclude_on_timeout;
mod heartbeat;
mod increasing_timeout;
mod phi_accrual;

pub use exclude_on_timeout::{ExcludeOnTimeout, HeartbeatMessage, Period};
pub use heartbeat::{FixedTimeout, Heartbeat, Heartbeats, TimeoutPolicy, Timer as HeartbeatTimer};
pub use increasing_timeout::IncreasingTimeout;
pub use phi_accrual::{
    InterArrivalModel, MAX_PHI, MAX_WINDOW_SIZE, PhiAccrual, Settings as AccrualSettings,
};
pub use spec::detector::*;
