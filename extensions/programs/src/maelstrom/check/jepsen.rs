//! Writes the operations on transactions and registers in Jepsen's EDN format.

use base::transactions::{Access, Datatype};
use kernel::id::NodeId;
use kernel::port_spec::Explainer;
use kernel::property::{Moment, Observation};

use super::history::{Call, History};
use super::transactions::{datatype, transaction};
use crate::maelstrom::{MaelstromPort, Operation, Reply};

/// The events have no `:time`, because their order is more precise than their virtual times.
impl Explainer<MaelstromPort> for History {
    fn observe(&mut self, moment: Moment, observation: &Observation<'_, MaelstromPort>) {
        History::observe(self, moment, observation);
    }

    fn finish(&self, _: &dyn Fn(NodeId) -> String) -> Option<(Moment, Vec<String>)> {
        let datatype = datatype(self);
        let mut events = Vec::new();
        let mut busy_until = Vec::new();
        for call in &self.calls {
            // A process ends with its first indefinite operation.
            let (kind, end) = match call.reply() {
                Some(_) => ("ok", call.end().event),
                None if call.has_failed() => ("fail", call.end().event),
                None => ("info", u64::MAX),
            };
            let idle = busy_until
                .iter()
                .position(|(node, until)| *node == call.node && *until < call.invoked.event);
            let process = idle.unwrap_or(busy_until.len());
            match idle {
                Some(process) => busy_until[process] = (call.node, end),
                None => busy_until.push((call.node, end)),
            }
            events.push((
                call.invoked.event,
                process,
                "invoke",
                fields(&Call { completion: None, ..call.clone() }, datatype)?,
            ));
            events.push((
                call.completion.as_ref().map_or(end, |(at, _)| at.event),
                process,
                kind,
                fields(call, datatype)?,
            ));
        }
        events.sort_by_key(|(event, ..)| *event);
        let lines = events.iter().zip(0..).map(|((_, process, kind, fields), index)| {
            format!("{{:index {index}, :process {process}, :type :{kind}, {fields}}}")
        });
        Some((self.calls.last()?.end(), lines.collect()))
    }
}

/// Formats `:f` and `:value`.
fn fields(call: &Call, datatype: Datatype) -> Option<String> {
    let register = |value: Option<&i64>| value.map_or("nil".to_owned(), i64::to_string);
    let step = |(key, access): (u64, Access)| match (access, datatype) {
        (Access::Write(value), Datatype::List) => format!("[:append {key} {value}]"),
        (Access::Write(value), Datatype::Register) => format!("[:w {key} {value}]"),
        (Access::Read(values), Datatype::List) if call.reply().is_some() => {
            format!("[:r {key} {values:?}]")
        }
        (Access::Read(values), _) => format!("[:r {key} {}]", register(values.first())),
    };
    Some(match (&call.operation, call.reply()) {
        (Operation::Get(key), Some(Reply::Values(values))) => {
            format!(":f :read, :value [{key} {}]", register(values.first()?.as_ref()))
        }
        (Operation::Get(key), _) => format!(":f :read, :value [{key} nil]"),
        (Operation::Put(key, value), _) => format!(":f :write, :value [{key} {value}]"),
        (Operation::Cas(key, from, to), _) => format!(":f :cas, :value [{key} [{from} {to}]]"),
        _ => format!(
            ":f :txn, :value [{}]",
            Vec::from_iter(transaction(call)?.steps.into_iter().map(step)).join(" ")
        ),
    })
}
