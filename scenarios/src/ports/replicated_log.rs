//! Replicated logs of texts, as scenarios see them.

use abstractions::replicated_log::property::{ASKABLE, Measures, checker};
use abstractions::replicated_log::{Demand, ReplicatedLog};
use sim_core::kernel::text::Text;

use super::judges;
use crate::family::{Family, Judge, Observer};
use crate::format::{Fields, Variation, node, text};

impl Family for ReplicatedLog<Text> {
    const OPERATIONS: &'static [&'static str] = &["Append", "Compact", "Add", "Remove"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&[r#"Append("extra {n}")"#, "Compact"])];
    const BETWEEN_PROCESSES: &'static [&'static str] = &["log_agreement", "single_leader"];

    fn read(operation: &mut Fields<'_>) -> Option<Demand<Text>> {
        operation.positional();
        match operation.name() {
            "Append" => {
                let command = operation.field("command", text(), "what to append");
                Some(Demand::Append(Text::from(command.as_str())))
            }
            "Compact" => Some(Demand::Compact {
                upto: u64::MAX,
                state: Vec::new(),
            }),
            "Add" => Some(Demand::Add(operation.field("node", node(), "who joins"))),
            "Remove" => Some(Demand::Remove(operation.field(
                "node",
                node(),
                "who leaves",
            ))),
            _ => None,
        }
    }

    fn again(demand: &Demand<Text>, n: u64) -> Demand<Text> {
        match demand {
            Demand::Append(command) => {
                let command = format!("{} {}", command.as_str(), n + 1);
                Demand::Append(Text::from(command.as_str()))
            }
            other => other.clone(),
        }
    }

    fn properties() -> Vec<Judge<Self>> {
        judges(ASKABLE.iter().copied(), |name, _| checker(name))
    }

    fn observers() -> Vec<Observer<Self>> {
        vec![Observer {
            metrics: Measures::<Text>::METRICS,
            observer: |_, _| Box::new(Measures::<Text>::new()),
        }]
    }
}
