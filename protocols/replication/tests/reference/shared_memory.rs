//! Shared memory (Lamport 1979).

use std::collections::{BTreeMap, BTreeSet};

use kernel::property::PropertyInfo;
use replication::shared_memory::{Access, Completion};

use crate::reference::history::Verdict::*;
use crate::reference::history::*;

/// An access with its response.
struct Operation {
    access: Access,
    response: Option<Completion>,
    /// The operations that precede this one in program order.
    predecessors: Vec<usize>,
}

pub fn check(h: &History, info: &PropertyInfo) -> Option<Verdict> {
    let requests = h.requests::<Access>();
    let responses = h.indications::<Completion>();
    let incarnation = |p: &Point| (p.node, h.last_fault(Fault::Crash, p.node, p.index));
    let response = |request: Point| {
        let id = incarnation(&request);
        let own_requests = points(&requests, |e| incarnation(&e.point) == id);
        let own_responses = points(&responses, |e| incarnation(&e.point) == id);
        let point = matching_response(request, &own_requests, &own_responses)?;
        responses.iter().find(|e| e.point == point)
    };
    Some(match info.name {
        "access_termination" => {
            h.eventually(requests.iter().map(|r| {
                Obligation::of_request(r.point).met_at(response(r.point).map(|e| e.point))
            }))
        }
        "sequential_consistency" => {
            // A node's accesses after a restart need not wait for those that the crash interrupted.
            let precedes = |a: Point, b: Point| {
                a.node == b.node
                    && a < b
                    && (h.same_incarnation(a, b.index) || response(a).is_some())
            };
            let operations = Vec::from_iter(requests.iter().map(|r| {
                Operation {
                    access: r.value,
                    response: response(r.point).map(|e| e.value),
                    predecessors: (0..requests.len())
                        .filter(|it| precedes(requests[*it].point, r.point))
                        .collect(),
                }
            }));
            let answered = operations.iter().filter(|it| it.response.is_some());
            let start = (vec![false; operations.len()], BTreeMap::new());
            if answered.count() == responses.len()
                && can_finish(&operations, start, &mut BTreeSet::new())
            {
                Holds
            } else {
                Violated
            }
        }
        _ => return None,
    })
}

/// Whether each operation has been executed, and the memory.
type State = (Vec<bool>, BTreeMap<u32, u64>);

/// Returns whether some interleaving that continues from `state` produces all responses.
fn can_finish(operations: &[Operation], state: State, visited: &mut BTreeSet<State>) -> bool {
    let remaining = || operations.iter().enumerate().filter(|(index, _)| !state.0[*index]);
    if remaining().all(|(_, it)| it.response.is_none()) {
        return true;
    }
    let mut ready = remaining().filter(|(_, it)| it.predecessors.iter().all(|it| state.0[*it]));
    visited.insert(state.clone())
        && ready.any(|(index, operation)| {
            let (mut executed, mut memory) = state.clone();
            executed[index] = true;
            let expected = match operation.access {
                Access::Read(address) => Completion::Value(*memory.get(&address).unwrap_or(&0)),
                Access::Write(address, value) => {
                    memory.insert(address, value);
                    Completion::Written
                }
            };
            operation.response.is_none_or(|response| response == expected)
                && can_finish(operations, (executed, memory), visited)
        })
}
