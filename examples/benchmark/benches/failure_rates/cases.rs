//! The bugs of this crate and of the `consensus-bugs` scenario.

use crate::common::Case;

const CONSENSUS_BUGS: &str = "../../scenarios/library/consensus/consensus-bugs.ron";
const CONSENSUS_VARIANTS: &str = "counts-voter-twice counts-old-votes forgets-vote vote-in-memory \
    appends-before-elected skips-first-entry-check most-common-index truncates-log stale-response \
    stale-rejection copies-commit-index old-terms compacts-uncommitted changes-too-soon \
    skips-read-index paxos-votes-in-memory ignores-votes forgets-prepared majority-of-received";

/// Each scenario of this crate, with the values of its setting `bug`.
const PLANTED_BUGS: [(&str, &str); 7] = [
    (
        "vr",
        "StaleClientTable VotesWhileRecovering LongestLog CountsOldVote TransferTruncates \
         PreparesInViewChange RepeatsStartView CountsAcks NoNonce ForgetsView",
    ),
    (
        "abd",
        "NoTieBreak NoWriteBack ReusesIds BackgroundRepair AcksBeforeSync ReusesTimestamp \
         CountsResponses",
    ),
    ("primary-backup", "KeepsOldStore"),
    ("chord", "JoinsWithOne"),
    ("zyzzyva", "FastOnThree"),
    ("epaxos", "OneBallot"),
    ("synod", "MadeSimple"),
];
/// The bugs that a quorum of two cannot show.
const NEED_FIVE_NODES: [&str; 2] = ["CountsAcks", "CountsResponses"];

pub fn all() -> Vec<Case> {
    let mut cases = Vec::new();
    for variant in CONSENSUS_VARIANTS.split(' ') {
        cases.push(Case { variant: Some(variant.to_owned()), ..case(variant, CONSENSUS_BUGS) });
    }
    for (scenario, bugs) in PLANTED_BUGS {
        for bug in bugs.split(' ') {
            let mut settings = vec![format!("protocol.bug={bug}")];
            if NEED_FIVE_NODES.contains(&bug) {
                settings.push("nodes=5".to_owned());
            }
            cases.push(Case { settings, ..case(bug, &format!("scenarios/{scenario}.ron")) });
        }
    }
    cases.push(case("FloodSet", "scenarios/floodset.ron"));
    cases
}

fn case(name: &str, file: &str) -> Case {
    Case { name: name.to_owned(), file: file.to_owned(), variant: None, settings: Vec::new() }
}
