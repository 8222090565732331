//! The checker that runs a subclass of `Safety` or `Liveness`.

use std::collections::BTreeSet;

use kernel::id::NodeId;
use kernel::property::{
    CheckResult, Ignored, Moment, ObligationStatus, Obligations, Observation, Property, RunEnd,
    Violation,
};
use kernel::time::SimTime;
use serde::Deserialize;
use serde_json::json;

use crate::interpreter::{Failure, Unattended};
use crate::node::to_json;
use crate::object::Object;
use crate::open_port::{Indication, OpenPort};
use crate::program::PropertyClass;

/// The node that must meet an obligation, and the obligation's key in JSON.
type Key = (NodeId, String);

/// A result of one event, in `properties.py`.
#[derive(Deserialize)]
enum Finding {
    /// A handler has examined an output or a response.
    Checked,
    Violated(String),
    Inconclusive(String),
    /// An obligation that is open after the event, with its description.
    Pending(NodeId, String, String),
}

/// One instance of a property.
#[derive(Clone, Hash)]
pub struct Checker {
    object: Object,
    class: Ignored<&'static PropertyClass>,
    nodes: u32,
    obligations: Obligations<Key, String>,
    open: BTreeSet<Key>,
    /// The number of checked events or of obligations.
    count: Ignored<u64>,
    is_exercised: bool,
    /// The reason why the property has given up.
    doubt: Option<String>,
}

impl Checker {
    pub fn new(object: Object, class: &'static PropertyClass, nodes: u32) -> Checker {
        let obligations = Obligations::new();
        let open = BTreeSet::new();
        Checker {
            object,
            class: Ignored(class),
            nodes,
            obligations,
            open,
            count: Ignored(0),
            is_exercised: false,
            doubt: None,
        }
    }

    /// Creates the instance, unless it exists. Obligations can arise before the first observation.
    fn start(&mut self) -> Result<Option<String>, Failure> {
        match self.object.has_started() {
            true => Ok(None),
            false => self.handle(
                json!(["watch", self.class.name, self.nodes]).to_string(),
                Moment { at: SimTime::ZERO, event: 0 },
                None,
            ),
        }
    }

    /// Passes an event to the instance, and returns the message of a violation. The obligations of
    /// a node that has `failed` end without being met.
    fn handle(
        &mut self,
        event: String,
        moment: Moment,
        failed: Option<NodeId>,
    ) -> Result<Option<String>, Failure> {
        let now = i64::try_from(moment.at.as_nanos()).unwrap_or(i64::MAX);
        let mut open = BTreeSet::new();
        let earlier_count = *self.count;
        for finding in self.object.step(event, [now; 2], 1, &mut Unattended)?.effects() {
            match finding {
                Finding::Violated(message) => return Ok(Some(message)),
                Finding::Inconclusive(reason) => self.doubt = Some(reason),
                Finding::Checked => *self.count += u64::from(!self.class.is_liveness),
                Finding::Pending(node, key, message) => {
                    let key = (node, key);
                    match self.obligations.data_mut(&key) {
                        Some(earlier) => *earlier = message,
                        None => {
                            self.obligations.add(key.clone(), moment, node, message);
                            *self.count += 1;
                        }
                    }
                    open.insert(key);
                }
            }
        }
        for key in self.open.difference(&open) {
            match Some(key.0) == failed {
                true => drop(self.obligations.take(key)),
                false => drop(self.obligations.discharge(key, moment)),
            }
        }
        self.open = open;
        self.is_exercised |= *self.count > earlier_count;
        Ok(None)
    }
}

impl Property<OpenPort> for Checker {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, OpenPort>,
    ) -> Result<(), Violation> {
        let (node, event, has_failed) = match *observation {
            _ if self.doubt.is_some() => return Ok(()),
            Observation::Requested(node, request) => {
                (node, to_json(&("requested", node, &request.operation)), false)
            }
            Observation::Indicated(node, Indication::Response(number, _, value)) => {
                (node, to_json(&("responded", node, number, value)), false)
            }
            Observation::Indicated(node, Indication::Output(output))
                if self.class.outputs.contains(&output.kind) =>
            {
                (node, to_json(&("output", node, output)), false)
            }
            Observation::Crashed(node) => (node, to_json(&("crashed", node)), true),
            // Only a node that joins late is absent before all nodes have booted. Its first start
            // is not a restart.
            Observation::Absent(node)
                if moment.at == SimTime::ZERO && moment.event <= u64::from(self.nodes) =>
            {
                (node, to_json(&("unstarted", node)), true)
            }
            Observation::Recovered(node) => (node, to_json(&("recovered", node)), false),
            Observation::Omitted(node) => (node, to_json(&("omitted", node)), true),
            Observation::Byzantine(node) | Observation::Excluded(node) => {
                (node, to_json(&("untrusted", node)), true)
            }
            Observation::Disrupted(until) => {
                self.obligations.suspend(moment, until);
                return Ok(());
            }
            _ => return Ok(()),
        };
        let result = self.start().and_then(|early| {
            early.map_or_else(
                || self.handle(event, moment, has_failed.then_some(node)),
                |it| Ok(Some(it)),
            )
        });
        // An exception in a property is no evidence about the protocol.
        match result.unwrap_or_else(|failure| Failure::Fatal(failure.into_message()).raise()) {
            Some(message) => Err(Violation::new(moment, &[node], message)),
            None => Ok(()),
        }
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let problem = self.start().unwrap_or_else(|failure| Some(failure.into_message()));
        if let Some(reason) = problem.or(self.doubt.clone()) {
            return CheckResult::Pending(reason);
        }
        let held = CheckResult::held(
            *self.count,
            if self.class.is_liveness { "obligation" } else { "output" },
        );
        self.obligations.finish(end, "obligation", held, |_, obligation, status| match status {
            ObligationStatus::Late(at) => format!("{} (until {})", obligation.data, at.rounded()),
            _ => obligation.data.clone(),
        })
    }
}
