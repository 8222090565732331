//! The Raft consensus algorithm: an elected leader orders commands and replicates them on a
//! majority of servers.
//!
//! Sources: "the paper" is Ongaro and Ousterhout 2014 ("In search of an understandable consensus
//! algorithm", extended version). "The thesis" is Ongaro 2014, which describes the extensions used
//! in production.
//!
//! * Requires fair-loss links. Provides a [replicated log](crate::replicated_log).
//! * Cost without failures: 2(n−1) messages per command, or fewer with batching. The leader commits
//!   after two message delays.
//! * Fault model: crash-recovery with stable storage. A majority must be up.
//! * Limitations: nothing is committed without a majority. With an asymmetric partition, or if all
//!   servers time out simultaneously, the cluster may have no leader even though a majority is up.
//!   A server that knows a leader resubmits all its pending requests once per election timeout, so
//!   a backlog that lasts for many timeouts has a quadratic cost.
//!
//! # Figure 2 in the code
//!
//! Search for `Figure 2` to find each rule. The "Rules for Servers" are numbered in the order of
//! the paper's bullets.
//!
//! | Paper | Code |
//! | --- | --- |
//! | `currentTerm`, `votedFor`, `log[]` | `current_term`, `voted_for` and `log` in [`PersistentState`] |
//! | `commitIndex`, `lastApplied` | `commit_index` in [`Raft`], which also serves as `last_applied` |
//! | `nextIndex[]`, `matchIndex[]` | `next_index` and `match_index` in `FollowerProgress` |
//! | `prevLogIndex`, `prevLogTerm` | `prev_log` in `AppendEntries` |
//! | `entries[]`, `leaderCommit` | `entries` and `leader_commit` in `AppendEntries` |
//! | `success` | `result` in `AppendEntriesResponse` |
//! | `lastLogIndex`, `lastLogTerm` | `last_log` in `RequestVote` |
//! | `voteGranted` | `vote_granted` in `RequestVoteResponse` |
//! | `leaderId`, `candidateId` | `from`, the sender that the link reports |
//!
//! # Modules
//!
//! | Module | Contents | Source |
//! | --- | --- | --- |
//! | `state`, `layer` | server state and event dispatch | paper, Figure 2 |
//! | `message`, `log`, `persistent_state` | RPCs, the log, and the state on disk | paper §5 |
//! | `election` | leader election, `PreVote`, `CheckQuorum` | paper §5.2, §5.4.1; thesis §4.2.3, §6.2, §9.6 |
//! | `replication`, `progress` | log replication with batching and pipelining | paper §5.3; thesis §10.2 |
//! | `commit` | committing and applying entries | paper §5.3, §5.4.2 |
//! | `snapshot` | log compaction | paper §7 |
//! | `membership` | single-server membership changes | thesis §4; Ongaro 2015 |
//! | `learners` | catching up new servers before they vote | thesis §4.2.1 |
//! | `transfer` | leadership transfer | thesis §3.10 |
//! | `reads` | linearizable reads with `ReadIndex` or leases | thesis §6.4 |
//! | `client_requests` | forwarding requests to the leader | – |
//! | `invariants` | safety properties | paper, Figure 3 |
//! | `bug` | known implementation bugs | cited for each bug |

mod bug;
mod client_requests;
mod commit;
mod election;
mod invariants;
mod layer;
mod learners;
mod log;
mod membership;
mod message;
mod persistent_state;
mod progress;
mod protocol_spec;
mod reads;
mod replication;
mod settings;
mod snapshot;
mod state;
#[cfg(test)]
mod tests;
mod transfer;

pub use bug::Bug;
pub use log::{EntryPayload, LogEntry, LogPosition, RaftLog, Snapshot};
pub use message::{AppendResult, ClientRequest, Message, Timer};
pub use persistent_state::{DiskWrite, PersistentState};
pub use protocol_spec::RaftSettings;
pub use settings::{ReadMode, Settings};
pub use state::Raft;
