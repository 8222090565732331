//! The test that a release runs before it is deployed.

use std::fs;

use service::store::Store;
use service::{INFO, Release1, Release2, StorePort};
use stormglass::prelude::*;
use stormglass::testing::assert_compatible;

const SCENARIO: &str = "scenarios/store.ron";
const SAMPLES: &str = "tests/samples.ron";

#[test]
fn both_releases_read_the_samples() {
    assert_compatible::<Release1>(SCENARIO, SAMPLES);
    assert_compatible::<Release2>(SCENARIO, SAMPLES);
}

/// A release whose positions are signed.
#[derive(Clone, Debug, Settings)]
struct Incompatible {}

impl ProtocolSpec for Incompatible {
    const INFO: ProtocolInfo = INFO;
    type Port = StorePort;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Store::<i64>::pushing()
    }
}

#[test]
#[should_panic(expected = "the message `Pull` has changed")]
fn an_incompatible_release_fails() {
    let directory = tempfile::tempdir().unwrap();
    let samples = directory.path().join("samples.ron");
    fs::copy(SAMPLES, &samples).unwrap();
    assert_compatible::<Incompatible>(SCENARIO, samples);
}
