//! Timeout-based failure detectors (Cachin, Guerraoui and Rodrigues, §2.6).

#![no_std]

extern crate alloc;

mod exclude_on_timeout;
mod heartbeat;
mod increasing_timeout;
mod phi_accrual;
mod port;
mod port_spec;
pub mod property;

pub use exclude_on_timeout::{
    HeartbeatMessage, PROCESS_DETECTED, PerfectDetector, PerfectDetectorSettings, Period,
};
pub use heartbeat::{
    FixedTimeout, Heartbeat, HeartbeatDetector, HeartbeatDetectorSettings, TimeoutPolicy,
    Timer as HeartbeatTimer,
};
pub use increasing_timeout::{EventuallyPerfectDetector, EventuallyPerfectDetectorSettings};
pub use phi_accrual::{
    InterArrivalModel, MAX_PHI, MAX_WINDOW_SIZE, PhiAccrual, PhiAccrualDetector,
    PhiAccrualDetectorSettings, Settings as AccrualSettings,
};
pub use port::{Accurate, Detector, DetectorEvent, EventuallyAccurate};
