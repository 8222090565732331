//! Scenario bindings for replicated logs of strings.

use sim_core::kernel::text::Text;
use spec::replicated_log::property::{ASSERTABLE, LogMetrics, checker};
use spec::replicated_log::{LogRequest, ReplicatedLog, SAMPLE_COMMANDS};

use super::build_property_specs;
use crate::format::{Fields, Variation, node, text};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl PortSpec for ReplicatedLog<Text> {
    const OPERATIONS: &'static [&'static str] =
        &["Append", "Compact", "Add", "Remove", "TransferLeadership"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[SAMPLE_COMMANDS];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &["log_agreement", "single_leader"];

    fn read(operation: &mut Fields<'_>) -> Option<LogRequest<Text>> {
        operation.positional();
        match operation.name() {
            "Append" => {
                let command = operation.field("command", text(), "Entry to append");
                Some(LogRequest::Append(Text::from(command.as_str())))
            }
            "Compact" => Some(LogRequest::Compact {
                last_index: u64::MAX,
                state: Vec::new(),
            }),
            "Add" => Some(LogRequest::Add(operation.field(
                "node",
                node(),
                "Node to add",
            ))),
            "Remove" => Some(LogRequest::Remove(operation.field(
                "node",
                node(),
                "Node to remove",
            ))),
            "TransferLeadership" => Some(LogRequest::TransferLeadership(operation.field(
                "node",
                node(),
                "Node that becomes the leader",
            ))),
            _ => None,
        }
    }

    fn nth_request(request: &LogRequest<Text>, n: u64) -> LogRequest<Text> {
        match request {
            LogRequest::Append(command) => {
                let command = format!("{} {}", command.as_str(), n + 1);
                LogRequest::Append(Text::from(command.as_str()))
            }
            other => other.clone(),
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, _| checker(name))
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: LogMetrics::<Text>::METRICS,
            observer: |_, _| Box::new(LogMetrics::<Text>::new()),
        }]
    }
}
