//! Checks the isolation level of a history of transactions on lists or registers.
//!
//! The anomalies are those of Adya (*Weak Consistency*, 1999, §3.2). The dependencies are inferred
//! as in Elle (Kingsbury and Alvaro, *Elle: Inferring Isolation Anomalies from Experimental
//! Observations*, 2020, §4), in O(n log n) time. Registers hide the order of their writes, so a
//! bounded search for a serial order follows.

mod graph;
mod inference;
mod serial_order;
#[cfg(test)]
mod tests;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use petgraph::unionfind::UnionFind;

use inference::Inference;

/// An isolation level. Each implies the previous ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Isolation {
    /// No write cycles (G0).
    ReadUncommitted,
    /// No aborted reads, intermediate reads or circular information flow (G1).
    ReadCommitted,
    /// Every cycle has two adjacent anti-dependencies (Cerone and Gotsman 2018, theorem 4.1).
    Snapshot,
    /// No cycles (G2).
    Serializable,
    /// No cycles, even with the real-time order.
    StrictSerializable,
}

impl Isolation {
    /// All levels with their names in Jepsen, weakest first.
    pub const ALL: [(&str, Isolation); 5] = [
        ("read-uncommitted", Isolation::ReadUncommitted),
        ("read-committed", Isolation::ReadCommitted),
        ("snapshot-isolation", Isolation::Snapshot),
        ("serializable", Isolation::Serializable),
        ("strict-serializable", Isolation::StrictSerializable),
    ];
}

/// The data type of all keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Datatype {
    /// A write appends its value.
    List,
    /// A write replaces the value, so a read returns at most one.
    Register,
}

/// An access to one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Access {
    /// A read and its result, which counts only if the transaction committed.
    Read(Vec<i64>),
    /// A write of a value that is unique for its key.
    Write(i64),
}

/// The outcome of a transaction, as its client observed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The client learned of the commit at this time.
    Committed(u64),
    /// The transaction had no effect.
    Aborted,
    /// The transaction may commit at any time, or never.
    Unknown,
}

/// A transaction. Its times can have any unit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The keys and their accesses, in program order.
    pub steps: Vec<(u64, Access)>,
    /// The time of the request.
    pub invoked_at: u64,
    /// The result.
    pub outcome: Outcome,
}

impl Transaction {
    const fn completed_at(&self) -> u64 {
        match self.outcome {
            Outcome::Committed(at) => at,
            _ => u64::MAX,
        }
    }
}

/// The reason why one transaction precedes another. The field is the key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Dependency {
    WriteWrite(u64),
    WriteRead(u64),
    RealTime,
    ReadWrite(u64),
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Evidence {
    /// A statement about a key, in which T1 and T2 are the first two transactions.
    Key(u64, &'static str),
    /// The dependency from each transaction to the next.
    Cycle(Vec<Dependency>),
    NoSerialOrder,
}

/// A violation of an isolation level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// The name that Adya or Elle uses, such as `G1c` or `G-single-realtime`.
    pub name: &'static str,
    /// The indices of the transactions that [`Anomaly::describe`] calls T1, T2 and so on.
    pub transactions: Vec<usize>,
    evidence: Evidence,
}

impl Anomaly {
    /// Returns the name and the evidence. `key_name` formats a key.
    pub fn describe(&self, key_name: &dyn Fn(u64) -> String) -> String {
        let evidence = match &self.evidence {
            Evidence::Key(key, problem) => format!("on key {}, {problem}", key_name(*key)),
            Evidence::NoSerialOrder => {
                "every order of the writes gives a cycle; none of these transactions can extend \
                 the longest serial prefix"
                    .into()
            }
            Evidence::Cycle(cycle) => {
                let edges = cycle.iter().zip(1..).map(|(dependency, from)| {
                    let to = from % cycle.len() + 1;
                    match *dependency {
                        Dependency::WriteWrite(key) => {
                            format!("T{from} wrote key {} before T{to} (ww)", key_name(key))
                        }
                        Dependency::WriteRead(key) => format!(
                            "T{from} wrote the value of key {} that T{to} read (wr)",
                            key_name(key)
                        ),
                        Dependency::ReadWrite(key) => {
                            format!("T{from} missed T{to}'s write to key {} (rw)", key_name(key))
                        }
                        Dependency::RealTime => format!("T{from} finished before T{to} began (rt)"),
                    }
                });
                Vec::from_iter(edges).join(", and ")
            }
        };
        format!("{}: {evidence}", self.name)
    }
}

/// The result of [`check`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The history satisfies the level.
    Valid,
    /// The known dependencies satisfy the level, but that proves nothing. See
    /// [`Verdict::UNDECIDED`].
    Undecided,
    /// The history violates the level.
    Invalid(Anomaly),
    /// The transaction with this index repeats a write, so the dependencies cannot be inferred.
    DuplicateWrite(usize),
}

impl Verdict {
    /// The reason for [`Verdict::Undecided`].
    pub const UNDECIDED: &str = "the order of some writes is unknown, and no valid one was found";
}

/// Checks a history. If the graph has several anomalies, reports one that violates the weakest
/// level.
#[must_use]
pub fn check(history: &[Transaction], datatype: Datatype, level: Isolation) -> Verdict {
    let verdict = check_together(history, datatype, level);
    if verdict != Verdict::Undecided {
        return verdict;
    }
    // Transactions without common keys only multiply the orders that a search tries.
    let groups = groups_with_common_keys(history);
    if groups.len() == 1 {
        return verdict;
    }
    let mut verdict = Verdict::Valid;
    for group in groups {
        let part = Vec::from_iter(group.iter().map(|index| history[*index].clone()));
        match check_together(&part, datatype, level) {
            Verdict::Valid => (),
            Verdict::Invalid(mut anomaly) => {
                anomaly.transactions.iter_mut().for_each(|index| *index = group[*index]);
                return Verdict::Invalid(anomaly);
            }
            _ => verdict = Verdict::Undecided,
        }
    }
    verdict
}

/// Partitions the indices of the transactions, so that each key belongs to one group.
fn groups_with_common_keys(history: &[Transaction]) -> Vec<Vec<usize>> {
    let mut sets = UnionFind::new(history.len());
    let mut first_users = BTreeMap::new();
    for (index, transaction) in history.iter().enumerate() {
        for (key, _) in &transaction.steps {
            sets.union(index, *first_users.entry(key).or_insert(index));
        }
    }
    let mut groups = BTreeMap::<usize, Vec<usize>>::new();
    for (index, group) in sets.into_labeling().into_iter().enumerate() {
        groups.entry(group).or_default().push(index);
    }
    groups.into_values().collect()
}

fn check_together(history: &[Transaction], datatype: Datatype, level: Isolation) -> Verdict {
    let infer = |level| Inference::new(history, datatype, level);
    let levels = Isolation::ALL.into_iter().map(|(_, level)| level);
    let inference = match infer(level) {
        Ok(inference) => inference,
        Err(verdict) => {
            return levels
                .filter(|it| *it < level)
                .find_map(|it| infer(it).err())
                .unwrap_or(verdict);
        }
    };
    let search = |it: &Inference<'_>| {
        if it.is_complete { Verdict::Valid } else { serial_order::search(it) }
    };
    // A stronger level has fewer orders to search.
    let mut stronger = levels.rev().filter(|it| *it > level && *it >= Isolation::Serializable);
    let is_valid_in_real_time = || {
        let restricted = infer(level).map(Inference::with_real_time_order);
        restricted.is_ok_and(|restricted| search(&restricted) == Verdict::Valid)
    };
    if inference.is_complete
        || level == Isolation::Snapshot && is_valid_in_real_time()
        || stronger.any(|it| infer(it).is_ok_and(|it| search(&it) == Verdict::Valid))
    {
        Verdict::Valid
    } else if level >= Isolation::Snapshot {
        search(&inference)
    } else {
        Verdict::Undecided
    }
}
