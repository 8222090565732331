//! Timeout-based failure detectors (Cachin, Guerraoui and Rodrigues, §2.6).

mod exclude_on_timeout;
mod heartbeat;
mod increasing_timeout;
mod phi_accrual;

pub(crate) use exclude_on_timeout::PROCESS_DETECTED;
pub use exclude_on_timeout::{ExcludeOnTimeout, HeartbeatMessage, PerfectSettings, Period};
pub use heartbeat::{
    FixedTimeout, Heartbeat, HeartbeatSettings, Heartbeats, TimeoutPolicy, Timer as HeartbeatTimer,
};
pub use increasing_timeout::{IncreasingTimeout, IncreasingTimeoutSettings};
pub use phi_accrual::{
    InterArrivalModel, MAX_PHI, MAX_WINDOW_SIZE, PhiAccrual, PhiAccrualSpec,
    Settings as AccrualSettings,
};
pub use spec::detector::*;
