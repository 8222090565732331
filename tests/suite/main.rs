//! Stormglass integration tests, with one module per topic.

/// Defines the tests `NAME::regular` and `NAME::slow`. They call the function `NAME` with a small and a large size.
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

mod brokers;
mod byzantine;
mod byzantine_multicast;
mod cases;
mod chaos;
mod clocks;
mod confidentiality;
mod conformance;
mod counts;
mod detectors;
mod dissemination;
mod draws;
mod examples;
mod exhaustive;
mod explanations;
mod fault_reports;
mod faults;
mod golden;
mod imports;
mod lease;
mod library;
mod link_properties;
mod link_recovery;
mod links;
mod live;
mod malformed;
mod membership;
mod messaging;
mod metamorphic;
mod mutants;
mod obligations;
mod order;
mod payload;
mod playback;
mod published;
mod rediscovery;
mod reference;
mod register;
mod replications;
mod rpc;
mod runner;
mod scale;
mod search;
mod services;
mod stacks;
mod swarm;
mod sweep;
mod tiers;
mod tour;
mod traces;
mod windows;
