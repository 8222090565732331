//! Sweeps: every point of a grid of parameters, so many runs each, on one core or on many computers.
//!
//! ```text
//! file ──plan──▶ Plan: runs in order, each with its id ──execute──▶ rows ──ShardFile──▶ part-<i>-of-<n>.jsonl
//!                                                                                      │ merge
//!                           runs.jsonl, runs.csv, sweep.json ◀──judge, finish── all rows, in the order of the plan
//! ```
//!
//! **The law:** what is merged is the same, byte for byte, for any number of shards, any order, any kill and retry. It holds
//! because each piece is a function of its inputs: the id of a run is a hash of all that the run depends on, its seed follows
//! from the point and the number of the repetition alone, a part is only appended to, and everything behind the parts is
//! made from their rows.
//!
//! A run also depends on the program. No id says so, as folders keep their names when it is compiled anew; so each row in a
//! part names the build that made it, and a sweep that goes on takes only those of its own.

mod examples;
mod execute;
mod finish;
mod judge;
mod plan;
mod points;
mod row;
mod shard;
mod shard_file;
mod texts;
mod theory;
mod unmet;

pub use examples::{carry_examples, example, keep_examples};
pub use execute::execute;
pub use finish::{Finished, finish, results};
pub use judge::{Judged, SentenceVerdict, column, fitted, judge};
pub use plan::{Axis, Description, Plan, Planned, Theory, folder, plan};
pub use points::{Point, points};
pub use row::Row;
pub use shard::Shard;
pub use shard_file::{Builds, Conflict, Contents, Done, Merged, ShardFile, merge, read};
pub use unmet::{Tally, Unmet};
