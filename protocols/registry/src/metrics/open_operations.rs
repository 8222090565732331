//! Counts the operations that have not ended, for which a run waits whatever it asserts.

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;
use kernel::port::Port;
use kernel::port_spec::{Correlation, PortSpec};
use kernel::property::{
    CheckResult, Column, MeasuredValue, Measurement, Moment, Observation, Operations, Property,
    RunEnd, Violation,
};
use kernel::time::SimTime;

/// The name of the tables of open operations. It is no metric of any port.
pub const OPEN_OPERATIONS: &str = "open_operations";

/// The observer of [`PortSpec::CORRELATE`]. A crash abandons the requests of its node.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct OpenRequests {
    clients: BTreeMap<NodeId, Client>,
    byzantine: BTreeSet<NodeId>,
    /// The time windows, which stay empty.
    windows: Operations<()>,
}

/// The open requests to the current incarnation of one node, each with its time.
#[derive(Clone, Debug, Default, Hash)]
struct Client {
    received: u64,
    /// The requests whose ID is their number.
    numbered: BTreeMap<u64, SimTime>,
    /// The other requests, by ID and order of their starts.
    named: BTreeMap<(u64, u64), SimTime>,
    started: u64,
}

impl Client {
    fn on_request(&mut self, correlation: Option<Correlation>, at: SimTime) {
        match correlation {
            Some(Correlation::Started(id)) => self.start(id, at),
            Some(Correlation::Unsupported) => (),
            Some(Correlation::Finished(_) | Correlation::FinishedAll(_)) | None => {
                self.numbered.insert(self.received, at);
            }
        }
        self.received += 1;
    }

    fn on_indication(&mut self, correlation: Correlation, at: SimTime) {
        match correlation {
            // One request can start several operations.
            Correlation::Started(id) => {
                let request = self.numbered.pop_last();
                self.start(id, request.map_or(at, |(_, requested)| requested));
            }
            Correlation::Finished(id) => match self.named.range((id, 0)..=(id, u64::MAX)).next() {
                Some((&oldest, _)) => _ = self.named.remove(&oldest),
                None => _ = self.numbered.remove(&id),
            },
            Correlation::FinishedAll(id) => self.named.retain(|(named, _), _| *named != id),
            Correlation::Unsupported => (),
        }
    }

    fn start(&mut self, id: u64, at: SimTime) {
        self.named.insert((id, self.started), at);
        self.started += 1;
    }
}

impl<P: PortSpec> Property<P> for OpenRequests {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        let correlation = || P::CORRELATE?(observation);
        match *observation {
            Observation::Requested(node, _) if !self.byzantine.contains(&node) => {
                self.clients.entry(node).or_default().on_request(correlation(), moment.at);
            }
            Observation::Indicated(node, _) => {
                if let Some(client) = self.clients.get_mut(&node)
                    && let Some(correlation) = correlation()
                {
                    client.on_indication(correlation, moment.at);
                }
            }
            Observation::Crashed(node, _) => _ = self.clients.remove(&node),
            Observation::Byzantine(node) => {
                self.clients.remove(&node);
                self.byzantine.insert(node);
            }
            Observation::WindowStart(_) => self.windows.observe(moment, observation),
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let clients = self.clients.values();
        let starts =
            clients.flat_map(|client| client.numbered.values().chain(client.named.values()));
        let column = [(OPEN_OPERATIONS, Column::Ratio)];
        CheckResult::Measured(self.windows.measure(column, starts.copied(), end))
    }
}

/// The observer of a latency, of which only the open operations are reported. It stands in for
/// [`OpenRequests`] if no single response ends a request, as with a multicast.
#[derive(Clone, Hash)]
pub(crate) struct OpenResults<P: Port> {
    pub(crate) observer: Box<dyn Property<P>>,
    pub(crate) latency: &'static str,
}

impl<P: Port> Property<P> for OpenResults<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        self.observer.observe(moment, observation)
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let CheckResult::Measured(measurements) = self.observer.finish(end) else {
            return CheckResult::Measured(Vec::new());
        };
        let table = measurements.into_iter().find(|measurement| {
            measurement.name == self.latency
                && matches!(measurement.value, MeasuredValue::Windows(_))
        });
        let renamed = table.map(|table| Measurement { name: OPEN_OPERATIONS, ..table });
        CheckResult::Measured(Vec::from_iter(renamed))
    }
}
