//! The known limits of the models, which a report states if they affected its run.

use format::Scenario;
use registry::marks;

use crate::Run;

/// The marks at which a link differs from real ones or from its guarantee.
const LIMITS: [&str; 4] =
    ["link_backlog_full", "tcp_congestion", "tcp_timed_out", "tcp_window_limited"];

/// Describes the known limits of the models that affected a run.
#[must_use]
pub fn model_limits(scenario: &Scenario, run: &Run) -> Vec<&'static str> {
    let entry = &scenario.protocol.entry;
    let occurred = LIMITS
        .iter()
        .chain(entry.info.limit_marks)
        .filter(|it| run.metrics.marks.contains_key(*it));
    occurred
        .filter_map(|name| {
            Some(marks::common().chain(entry.marks).find(|it| it.name == *name)?.description)
        })
        .chain(scenario.workload.iter().any(|it| it.repeats_payload).then_some(EQUAL_PAYLOADS))
        .collect()
}

const EQUAL_PAYLOADS: &str = "with `numbered: false`, checkers can only count equal payloads, so a \
    duplicate can hide a loss";
