//! Linearizability by exhaustive search (Herlihy and Wing 1990).

use super::history::{END, Verdict};

/// Maximum number of overlapping operations. The search is exponential in this number.
const MAX_CONCURRENT: usize = 7;

/// Checks whether some order of the operations respects real time and the sequential specification.
///
/// Each operation is a pair of history indexes: its invocation and its response. An operation that
/// ends at [`END`] is pending and may be omitted. `apply` returns the state after an operation, or
/// `None` if the operation's response is wrong in that state.
pub fn check<S: PartialEq>(
    operations: &[(usize, usize)],
    initial: S,
    apply: &dyn Fn(&S, usize) -> Option<S>,
) -> Verdict {
    let active_at =
        |index| operations.iter().filter(|(from, to)| (*from..*to).contains(&index)).count();
    if operations.iter().any(|(from, _)| active_at(*from) > MAX_CONCURRENT) {
        return Verdict::Excluded;
    }
    // All valid orders of the current length, each represented by its remaining operations and its
    // final state.
    let mut orders = vec![((0..operations.len()).collect::<Vec<_>>(), initial)];
    while !orders.is_empty() {
        let mut extended_orders = Vec::new();
        for (remaining, state) in &orders {
            let first_response = remaining.iter().map(|op| operations[*op].1).min().unwrap_or(END);
            if first_response == END {
                return Verdict::Holds;
            }
            for next in remaining.iter().filter(|op| operations[**op].0 < first_response) {
                let Some(state) = apply(state, *next) else {
                    continue;
                };
                let order = (remaining.iter().copied().filter(|op| op != next).collect(), state);
                if !extended_orders.contains(&order) {
                    extended_orders.push(order);
                }
            }
        }
        orders = extended_orders;
    }
    Verdict::Violated
}
