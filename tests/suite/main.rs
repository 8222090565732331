//! Stormglass integration tests, with one module per topic.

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

mod bandwidth;
mod cases;
mod chaos;
mod confidentiality;
mod conformance;
mod counts;
mod draws;
mod editor;
mod edits;
mod environment_links;
mod event_loop;
mod examples;
mod exhaustive;
mod explanations;
mod families;
mod fault_model;
mod fault_reports;
mod faults;
mod final_metrics;
mod golden;
mod imports;
mod interleavings;
mod language;
mod late_failures;
mod latency_bounds;
mod library;
mod live;
mod livelocks;
mod malformed;
mod membership;
mod metamorphic;
mod metrics;
mod named_nodes;
mod network_model;
mod obligations;
mod outputs;
mod payload;
mod payloads;
mod playback;
mod proofs;
mod public_api;
mod published;
mod recovery;
mod rediscovery;
mod reference;
mod replications;
mod reports;
mod request_costs;
mod restarts;
mod runaway;
mod runner;
mod scale;
mod scripts;
mod search;
mod stacks;
mod standard_ron;
mod swarm;
mod sweep;
mod tiers;
mod tour;
mod traces;
mod typed_values;
mod unfinished;
mod verdicts;
mod windows;
mod workflows;
