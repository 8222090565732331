//! Linearizability by exhaustive search (Herlihy and Wing 1990).

use super::history::{END, Verdict};

/// The search is exponential in the number of operations that overlap, so it accepts no more than this.
const MAX_CONCURRENT: usize = 7;

/// Checks whether some order of the operations respects real time and the sequential specification.
///
/// An operation is the positions of its invocation and its response. One that ends at [`END`] is pending and may be left out.
/// `apply` returns the state after an operation, or `None` if the operation's response is wrong in that state.
pub fn check<S: PartialEq>(
    operations: &[(usize, usize)],
    initial: S,
    apply: &dyn Fn(&S, usize) -> Option<S>,
) -> Verdict {
    let active_at = |index| {
        operations
            .iter()
            .filter(|(from, to)| (*from..*to).contains(&index))
            .count()
    };
    if operations
        .iter()
        .any(|(from, _)| active_at(*from) > MAX_CONCURRENT)
    {
        return Verdict::Excluded;
    }
    // All orders of one length, each reduced to the operations that it lacks and its final state.
    let mut orders = vec![((0..operations.len()).collect::<Vec<_>>(), initial)];
    while !orders.is_empty() {
        let mut longer = Vec::new();
        for (rest, state) in &orders {
            let first_response = rest.iter().map(|op| operations[*op].1).min().unwrap_or(END);
            if first_response == END {
                return Verdict::Holds;
            }
            for next in rest.iter().filter(|op| operations[**op].0 < first_response) {
                let Some(state) = apply(state, *next) else {
                    continue;
                };
                let order = (
                    rest.iter().copied().filter(|op| op != next).collect(),
                    state,
                );
                if !longer.contains(&order) {
                    longer.push(order);
                }
            }
        }
        orders = longer;
    }
    Verdict::Violated
}
