//! Broken protocols that the checkers must catch.

mod atomic_commit;
mod consensus;
