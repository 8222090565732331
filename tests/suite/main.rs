//! Stormglass integration tests, grouped by the part that they test.

/// Defines the tests `NAME::regular` and `NAME::slow`. They call the function `NAME` with a small
/// and a large size.
macro_rules! in_both_tiers {
    ($name:ident, $regular:expr, $slow:expr) => {
        mod $name {
            #[test]
            fn regular() {
                super::$name($regular);
            }

            #[test]
            #[ignore = "slow: the regular test at a larger size"]
            fn slow() {
                super::$name($slow);
            }
        }
    };
}

mod api;
mod assertions;
mod engine;
mod families;
mod faults;
mod format;
mod golden;
mod imports;
mod library;
mod metrics;
mod published;
mod reference;
mod run;
mod search;
mod swarm;
mod sweep;
mod tiers;
mod verdicts;
mod workflows;
