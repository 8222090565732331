//! Matrix clock: each process tracks the latest known vector clock of every process.
//!
//! A process's own row is its vector clock. The row for another process is the latest known vector
//! clock of that process. The minimum of column `j` is the number of events at process `j` that all
//! processes are known to have seen. Those events are stable and can be garbage collected.
//!
//! * Sources: Wuu and Bernstein, *Efficient Solutions to the Replicated Log and Dictionary
//!   Problems* (1984); Sarin and Lynch (1987).
//! * Cost: up to N² integers per message.
//! * Limitations: a single silent process prevents the column minimums from advancing.

use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt;

use kernel::prelude::*;
use macros::payload;

use super::vector::VectorTime;
use super::{Clock, Timestamp};

/// The matrix clock of one process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MatrixClock(Rows);

/// One vector clock per known process, sorted by node ID.
type Rows = Vec<(NodeId, VectorTime)>;

/// A matrix clock timestamp.
#[payload]
pub struct MatrixTime {
    /// The process that created the timestamp.
    pub node: NodeId,
    rows: Rows,
}

impl MatrixClock {
    /// Creates a clock with all entries at zero.
    #[must_use]
    pub const fn new() -> Self {
        MatrixClock(Vec::new())
    }

    /// Returns the number of events at `node` that every process is known to have seen. `nodes` is
    /// the number of processes. No process will request these events again.
    #[must_use]
    pub fn stable_count(&self, node: NodeId, nodes: u32) -> u32 {
        let known = |owner| row(&self.0, owner).map_or(0, |row| row.get(node));
        (0..nodes).map(NodeId).map(known).min().unwrap_or(0)
    }

    fn row_mut(&mut self, owner: NodeId) -> &mut VectorTime {
        let index = match self.0.binary_search_by_key(&owner, |(known, _)| *known) {
            Ok(index) => index,
            Err(index) => {
                self.0.insert(index, (owner, VectorTime::new()));
                index
            }
        };
        &mut self.0[index].1
    }
}

fn row(rows: &Rows, owner: NodeId) -> Option<&VectorTime> {
    let index = rows.binary_search_by_key(&owner, |(known, _)| *known).ok()?;
    Some(&rows[index].1)
}

impl MatrixTime {
    /// Returns the vector clock of the process that created the timestamp.
    fn own_row(&self) -> Option<&VectorTime> {
        row(&self.rows, self.node)
    }
}

impl Clock for MatrixClock {
    type Time = MatrixTime;

    fn tick(&mut self, me: NodeId, _: impl FnOnce() -> LocalTime) -> MatrixTime {
        self.row_mut(me).increment(me);
        MatrixTime { node: me, rows: self.0.clone() }
    }

    fn receive(
        &mut self,
        me: NodeId,
        remote: &MatrixTime,
        wall: impl FnOnce() -> LocalTime,
    ) -> MatrixTime {
        if let Some(remote_row) = remote.own_row() {
            self.row_mut(me).merge(remote_row);
        }
        for (owner, remote_row) in &remote.rows {
            self.row_mut(*owner).merge(remote_row);
        }
        self.tick(me, wall)
    }

    fn is_valid_timestamp(&self, remote: &MatrixTime, nodes: u32) -> bool {
        let sorted = remote.rows.windows(2).all(|pair| pair[0].0 < pair[1].0);
        let is_valid_row =
            |(owner, row): &(NodeId, VectorTime)| owner.0 < nodes && row.is_valid_for(nodes);
        sorted && remote.rows.iter().all(is_valid_row)
    }
}

impl Timestamp for MatrixTime {
    fn as_vector(&self) -> Option<&VectorTime> {
        self.own_row()
    }

    fn causal_cmp(&self, other: &MatrixTime) -> Option<Ordering> {
        self.own_row()?.compare(other.own_row()?)
    }
}

/// Formats the matrix row by row: `n0[n0:2, n1:1] n1[n1:1]`.
impl fmt::Display for MatrixTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (owner, row)) in self.rows.iter().enumerate() {
            let separator = if index == 0 { "" } else { " " };
            write!(f, "{separator}{owner}{row}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    fn wall() -> LocalTime {
        LocalTime::default()
    }

    /// Node 0 sends a message and node 1 replies. Node 0 then knows that node 1 has seen the
    /// message.
    #[test]
    fn events_become_stable_once_all_nodes_saw_them() {
        let a = NodeId(0);
        let b = NodeId(1);
        let mut clock_a = MatrixClock::new();
        let mut clock_b = MatrixClock::new();
        let sent = clock_a.tick(a, wall);
        assert_eq!(clock_a.stable_count(a, 2), 0, "node 1 has not confirmed the event");
        let remote = clock_b.receive(b, &sent, wall);
        assert_eq!(remote.to_string(), "n0[n0:1] n1[n0:1, n1:1]");
        assert_eq!(
            clock_b.stable_count(a, 2),
            1,
            "node 1 knows that both nodes have seen the event"
        );
        let reply = clock_b.tick(b, wall);
        clock_a.receive(a, &reply, wall);
        assert_eq!((clock_a.stable_count(a, 2), clock_a.stable_count(b, 2)), (1, 2));
        assert_eq!(clock_a.stable_count(a, 3), 0, "node 2 has not confirmed the event");
    }

    #[test]
    fn own_row_is_a_vector_clock() {
        let mut clock_a = MatrixClock::new();
        let mut clock_b = MatrixClock::new();
        let a = clock_a.tick(NodeId(0), wall);
        let b = clock_b.tick(NodeId(1), wall);
        assert_eq!(a.causal_cmp(&b), None);
        let c = clock_b.receive(NodeId(1), &a, wall);
        assert_eq!(a.causal_cmp(&c), Some(Ordering::Less));
        assert_eq!(b.causal_cmp(&c), Some(Ordering::Less));
    }

    #[test]
    fn rejects_unknown_nodes_and_unsorted_rows() {
        let mut clock = MatrixClock::new();
        let mut stamp = clock.tick(NodeId(2), wall);
        assert!(clock.is_valid_timestamp(&stamp, 3) && !clock.is_valid_timestamp(&stamp, 2));
        stamp.rows.push((NodeId(1), VectorTime::new()));
        assert!(!clock.is_valid_timestamp(&stamp, 3), "rows are not sorted");
    }
}
