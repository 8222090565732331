//! Exports a trace as CSV, with one row per event. Columns that do not apply to an event are empty.
//! Times are integer nanoseconds.

use std::fmt::{self, Write};

use engine::trace::{Trace, TraceEvent};
use kernel::id::NodeId;
use kernel::text::to_cell;
use kernel::time::SimDuration;

/// The header row.
pub const HEADER: &str = "id,cause,t_ns,node,kind,text,msg,peer,fault,reason,duration_ns\n";

/// Writes one event as a row, including the newline.
///
/// # Errors
/// Returns any error from `out`.
pub fn write(out: &mut impl Write, trace: &Trace, event: &TraceEvent) -> fmt::Result {
    let fields = event.kind.fields();
    let row = (
        event.id,
        (event.cause > 0).then_some(event.cause),
        event.at.as_nanos(),
        (event.node != NodeId::ALL).then_some(event.node.0),
        event.kind.name(),
        fields.text.map(|text| to_cell(trace.string(text))),
        fields.msg,
        fields.peer.map(|peer| peer.0),
        fields.fault.map(|fault| trace.fault_id(fault)),
        fields.reason.map(|reason| reason.as_str()),
        fields.duration.map(SimDuration::as_nanos),
    );
    let mut writer =
        csv::WriterBuilder::new().has_headers(false).buffer_capacity(256).from_writer(Vec::new());
    writer.serialize(row).map_err(|_| fmt::Error)?;
    let line = writer.into_inner().map_err(|_| fmt::Error)?;
    out.write_str(&String::from_utf8_lossy(&line))
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::trace::{DropReason, FaultNumber, StringId, TraceEventKind};
    use kernel::time::SimTime;

    #[test]
    fn every_kind_has_the_same_columns() {
        let text = StringId(0);
        let peer = NodeId(2);
        let reason = DropReason::Partitioned(FaultNumber(0));
        let events = [
            TraceEventKind::Request(text),
            TraceEventKind::Drop { msg: 3, peer, text, reason },
            TraceEventKind::Arm(text, SimDuration::from_nanos(5)),
        ];
        let trace = Trace {
            strings: vec!["a, \"b\"".into()],
            faults: vec![engine::trace::FaultName::new("faults[0]", "partition")],
            ..Trace::default()
        };
        let mut table = String::new();
        for (id, kind) in (1..).zip(events) {
            let event =
                TraceEvent { id, cause: id - 1, at: SimTime::from_nanos(9), node: NodeId(1), kind };
            write(&mut table, &trace, &event).expect("writing to a String should not fail");
        }
        let quoted = "\"a, \"\"b\"\"\"";
        let rows = format!(
            "1,,9,1,request,{quoted},,,,,\n2,1,9,1,drop,{quoted},3,2,faults[0],partitioned,\n3,2,9,1,set_timer,{quoted},,,,,5\n"
        );
        assert_eq!(table, rows);
    }
}
