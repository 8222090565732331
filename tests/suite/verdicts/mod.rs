//! Tests of the rule in `docs/verdicts.md`.
//!
//! `reference` is a naive implementation of that page. It reads only a scenario and its trace, and
//! shares no code with the checkers. Change it only to follow a change of the page, because a
//! reference that copies a checker cannot find the checker's bugs. `agreement` compares the two on
//! the scenarios of `generator`. `invariants` checks the consequences of the rule on every port.

mod accounting;
mod agreement;
mod assertion;
mod boundaries;
mod corpus;
mod ends;
pub mod generator;
mod invariants;
mod reference;
pub mod rumors;
