//! Shared memory (Lamport 1979).

use std::collections::{BTreeMap, BTreeSet};

use kernel::property::PropertyInfo;
use replication::shared_memory::{Access, Completion};
use run::EncodedObservation;

use crate::reference::history::Verdict::*;
use crate::reference::history::*;

/// The accesses of one process in program order, each with its response.
type Program = Vec<(Access, Option<Completion>)>;

pub fn check(h: &History, info: &PropertyInfo) -> Option<Verdict> {
    let requests = h.requests::<Access>();
    let responses = h.indications::<Completion>();
    let process = |p: &Point| (p.node, h.last_fault(EncodedObservation::Crashed, p.node, p.index));
    let response = |request: Point| {
        let id = process(&request);
        let own_requests = points(&requests, |e| process(&e.point) == id);
        let own_responses = points(&responses, |e| process(&e.point) == id);
        let point = matching_response(request, &own_requests, &own_responses)?;
        responses.iter().find(|e| e.point == point)
    };
    Some(match info.name {
        "access_termination" => {
            all(&requests, |r| h.eventually_answered(r.point, response(r.point).map(|e| e.point)))
        }
        "sequential_consistency" => {
            let mut programs = BTreeMap::<_, Program>::new();
            for r in &requests {
                let program = programs.entry(process(&r.point)).or_default();
                program.push((r.value, response(r.point).map(|e| e.value)));
            }
            let programs: Vec<Program> = programs.into_values().collect();
            let answered = programs.iter().flatten().filter(|it| it.1.is_some());
            let start = (vec![0; programs.len()], BTreeMap::new());
            match answered.count() == responses.len()
                && can_finish(&programs, start, &mut BTreeSet::new())
            {
                true => Holds,
                false => Violated,
            }
        }
        _ => return None,
    })
}

/// The position in each program, and the memory.
type State = (Vec<usize>, BTreeMap<u32, u64>);

/// Returns whether some interleaving that continues from `state` produces all responses.
fn can_finish(programs: &[Program], state: State, visited: &mut BTreeSet<State>) -> bool {
    let next = |process: usize| programs[process].get(state.0[process]);
    if (0..programs.len()).all(|process| next(process).is_none_or(|it| it.1.is_none())) {
        return true;
    }
    visited.insert(state.clone())
        && (0..programs.len()).any(|process| {
            let Some(&(access, response)) = next(process) else {
                return false;
            };
            let (mut positions, mut memory) = state.clone();
            positions[process] += 1;
            let expected = match access {
                Access::Read(address) => Completion::Value(*memory.get(&address).unwrap_or(&0)),
                Access::Write(address, value) => {
                    memory.insert(address, value);
                    Completion::Written
                }
            };
            response.is_none_or(|response| response == expected)
                && can_finish(programs, (positions, memory), visited)
        })
}
