//! The traffic, the requests and the results of an execution over time.

use engine::sim::{AnyEngine, AnyRunner, Breakpoint, Counters, StopReason};
use format::Scenario;
use kernel::time::{SimDuration, SimTime};

use crate::execute::{Variation, build_runner, catch_panic, isolated};

pub(super) const INSTANT: SimDuration = SimDuration::from_nanos(1);

/// The messages of the protocol, those that its links add, and the bytes of both.
pub(super) type Traffic = [i128; 3];

pub(super) fn traffic(sends: u64, messages: u64, bytes: u64) -> Traffic {
    [i128::from(sends), i128::from(messages) - i128::from(sends), i128::from(bytes)]
}

/// The numbers of requests, results and restarts up to a step that had any. A join is a restart.
#[derive(Clone, Copy, Default)]
struct Progress {
    at: SimTime,
    requests: u64,
    results: u64,
    restarts: u64,
}

/// The course of one execution.
#[derive(Default)]
pub(super) struct Timeline {
    /// The traffic before each of the requested times.
    pub(super) traffic: Vec<Traffic>,
    progress: Vec<Progress>,
    down_count: usize,
    pub(super) events: u64,
    pub(super) is_idle: bool,
}

impl Timeline {
    /// Executes a variation until the last of the ascending `times`.
    pub(super) fn record(
        scenario: &Scenario,
        variation: &Variation,
        times: &[SimTime],
    ) -> Result<Timeline, StopReason> {
        let record = |runner: &mut AnyRunner<'_>| {
            let mut timeline = Timeline::default();
            let mut is_running = true;
            for time in times {
                while is_running && let Some(last) = time.as_nanos().checked_sub(1) {
                    let next_event = runner.position().event + 1;
                    let next = Breakpoint { event: next_event, at: SimTime::from_nanos(last) };
                    is_running = runner.run_until(next).is_none();
                    timeline.observe(runner);
                    if runner.position().event < next_event {
                        break;
                    }
                }
                let counters = runner.counters();
                timeline.traffic.push(traffic(runner.sends(), counters.messages, counters.bytes));
            }
            timeline.events = runner.position().event;
            timeline.is_idle = runner.stop_reason() == Some(StopReason::Quiescent);
            runner.stop_reason().filter(|it| it.is_cut_short()).map_or(Ok(timeline), Err)
        };
        let result = isolated(scenario, || {
            catch_panic(&mut build_runner(scenario, variation, |_| ()), record)
        });
        result.unwrap_or(Err(StopReason::Panicked))
    }

    fn observe(&mut self, engine: &AnyEngine<'_>) {
        let counters = engine.counters();
        let Counters { requests, indications: results, .. } = *counters;
        let last = self.last();
        let restarts = last.restarts + u64::from(engine.down_count() < self.down_count);
        self.down_count = engine.down_count();
        if (requests, results, restarts) != (last.requests, last.results, last.restarts) {
            self.progress.push(Progress { at: engine.position().at, requests, results, restarts });
        }
    }

    fn last(&self) -> Progress {
        self.progress.last().copied().unwrap_or_default()
    }

    /// Returns one kind of traffic beyond that of `other`, at each time.
    pub(super) fn difference(&self, other: &Timeline, index: usize) -> Vec<i128> {
        self.traffic.iter().zip(&other.traffic).map(|(a, b)| a[index] - b[index]).collect()
    }

    /// Returns the number of results.
    pub(super) fn results(&self) -> u64 {
        self.last().results
    }

    /// Returns the times of the last request, and of the last request or result.
    pub(super) fn last_request_and_result(&self) -> [SimTime; 2] {
        let last = self.last();
        let last_request = self.progress.iter().find(|it| it.requests == last.requests);
        let last_result = self
            .progress
            .iter()
            .find(|it| (it.requests, it.results) == (last.requests, last.results));
        [last_request, last_result].map(|step| step.map_or(SimTime::ZERO, |it| it.at))
    }

    /// Returns the periods in which some request lacks a result. Each excludes its end.
    ///
    /// Not every port matches results to requests. A period that ends with a result was open. One
    /// that ends with a request was open if the results lagged behind their average per request. One
    /// that ends with a restart was not, because the node may only repeat a result.
    pub(super) fn open_periods(&self) -> Vec<[SimTime; 2]> {
        let total = self.last();
        let mut periods: Vec<[SimTime; 2]> = Vec::new();
        let mut previous = Progress::default();
        // Indications before the first request, such as that of a first leader, are no results.
        let earlier = self.progress.iter().take_while(|it| it.requests == 0).last();
        let earlier = earlier.map_or(0, |it| it.results);
        for step in self.progress.iter().filter(|it| it.requests > 0) {
            let lags = u128::from(previous.results.saturating_sub(earlier))
                * u128::from(total.requests)
                < u128::from(previous.requests) * u128::from(total.results - earlier);
            let is_waiting = lags || step.requests == previous.requests;
            let is_open =
                is_waiting && step.restarts == previous.restarts || step.at == previous.at;
            match periods.last_mut() {
                Some([_, end]) if is_open => *end = step.at.after(INSTANT),
                _ => periods.push([step.at, step.at.after(INSTANT)]),
            }
            previous = *step;
        }
        periods
    }
}
