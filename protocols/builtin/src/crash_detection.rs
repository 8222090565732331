//! The parameter and the mark shared by broadcast protocols that use a perfect failure detector.

use sim_core::kernel::time::SimDuration;

use scenarios::format::{Fields, Form, MarkInfo, positive_time};

/// The mark that [`ExcludeOnTimeout`](protocols::detectors::ExcludeOnTimeout) emits when it detects a crash.
pub(super) const PROCESS_DETECTED: MarkInfo = MarkInfo {
    name: "process_detected",
    description: "a node missed a heartbeat period and was declared crashed",
};

/// Parses the period of the failure detector.
pub(super) fn read_detection_period(args: &mut Fields<'_>) -> SimDuration {
    let doc = "Period of the failure detector; a node that does not respond within it is declared crashed";
    let period = positive_time().or(SimDuration::from_secs(1));
    args.field("detect_every", period.vary(&[r#""500ms""#]), doc)
}
