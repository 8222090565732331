//! Failure detectors, which report the processes that appear to have crashed (Cachin, Guerraoui and Rodrigues, §2.6).

mod port;
mod port_spec;
pub mod property;

pub use port::{Accurate, Detector, DetectorEvent, EventuallyAccurate};
