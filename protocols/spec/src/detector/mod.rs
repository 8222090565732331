//! Failure detectors, which report the processes that appear to have crashed (Cachin, Guerraoui and Rodrigues, §2.6).

mod port;
pub mod property;

pub use port::{Accurate, Detector, DetectorEvent, EventuallyAccurate};
