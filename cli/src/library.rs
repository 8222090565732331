//! The scenarios of this repository and the graphs that they name, inside the program.
//!
//! They belong to the binary and not to a library, so that nothing else is compiled again when one is changed. A package holds
//! only what is in its folder: `cli/library` has a link to each folder of scenarios.

use stormglass::scenarios::library::LibraryFile;

macro_rules! library {
    ($($folder:literal: $($file:literal)*;)*) => {
        &[$($(LibraryFile {
            path: concat!("scenarios/", $folder, "/", $file),
            text: include_str!(concat!("../library/", $folder, "/", $file)),
        },)*)*]
    };
}

/// All of them, in the order of their paths.
pub const FILES: &[LibraryFile] = library! {
    "agreement": "ben-or.ron" "cap.ron" "commit-index.ron" "deaf-node.ron" "duel.ron" "early-command.ron" "equal-timeouts.ron"
        "fewest-messages.ron" "figure-8.ron" "first-entry.ron" "forgotten-vote.ron" "half.ron" "late-appends.ron" "late-vote.ron"
        "leader-crash.ron" "leaders-fall.ron" "median.ron" "members.ron" "mistakes.ron" "narrow-bridge.ron" "old-after-new.ron"
        "optimistic.ron" "paxos.ron" "pbft.ron" "quorum-register.ron" "raft.ron" "replicated-service.ron" "snapshot.ron"
        "stale-quorum.ron" "stale-read.ron" "storm.ron" "three-phase-commit.ron" "two-halves.ron" "two-phase-commit.ron"
        "view-change.ron" "vote-once.ron";
    "byzantine": "authenticated-echo.ron" "bracha.ron" "equivocating-caster.ron" "lowered-quorum.ron" "n-equals-3f.ron"
        "signed-echo.ron" "totality.ron";
    "chaos": "chaos-agreement.ron" "chaos-byzantine.ron" "chaos-calls.ron" "chaos-detectors.ron" "chaos-exclusion.ron"
        "chaos-gossip.ron" "chaos-links.ron" "chaos-messaging.ron" "chaos-multicast.ron" "chaos-order.ron" "chaos-registers.ron"
        "limits.ron";
    "clocks": "clock-condition.ron" "clocked.ron" "concurrency.ron" "concurrent-writes.ron" "lease-drift.ron" "lease-step.ron"
        "lease-wall-clock.ron" "lost-update.ron" "skew-within.ron" "step-back.ron";
    "detectors": "eventually-perfect.ron" "heartbeat.ron" "impatient.ron" "learned-patience.ron" "newcomers.ron" "perfect.ron"
        "phi-accrual.ron" "wakes-up.ron";
    "exclusion": "critical-section.ron" "deadlock.ron" "first-come.ron" "hidden-request.ron" "lost-token.ron" "silent-node.ron";
    "gossip": "anti-entropy.ron" "churn.ron" "eager-probabilistic.ron" "fanout-threshold.ron" "late-joiner.ron" "lazy-probabilistic.ron"
        "lazy-push.ron" "lifeguard.ron" "million.ron" "push.ron" "residue.ron" "rumor-mongering.ron" "swim-partition.ron"
        "swim-refutation.ron" "swim.ron" "ten-thousand.ron";
    "links": "bursts.ron" "congestion-collapse.ron" "corruption.ron" "fair-loss.ron" "fifo-network.ron" "fifo-order.ron"
        "forged-sender.ron" "logged-recovery.ron" "lost-acks.ron" "partition.ron" "perfect-grid.ron" "slow-line.ron"
        "stubborn-duplicates.ron" "stubborn.ron" "train.csv" "train.ron" "train.trace";
    "messaging": "accepted.ron" "alarm.ron" "batches.ron" "blocks.ron" "catch-up.ron" "competing-consumers.ron" "counts.ron"
        "credits.ron" "dead-letters.ron" "early-event.ron" "exchanges.ron" "fat-events.ron" "filters.ron" "first-offset.ron"
        "full-log.ron" "full-queue.ron" "groups.ron" "heartbeats.ron" "heat.ron" "in-doubt.ron" "in-sync.ron" "large-messages.ron"
        "late-release.ron" "later.ron" "lost-on-receipt.ron" "mirrored.ron" "new-version.ron" "next-leader.ron" "offline.ron"
        "offsets.ron" "outbox.ron" "partitions.ron" "poison.ron" "polling.ron" "quorum-log.ron" "read-again.ron" "read-offsets.ron"
        "rebalancing.ron" "receipts.ron" "receiver-down.ron" "request-reply.ron" "retention.ron" "saga.ron" "sender-ends.ron"
        "sent-twice.ron" "slow-subscriber.ron" "stale-limit.ron" "thin-events.ron" "topics.ron" "uneven-keys.ron" "view.ron"
        "visibility.ron";
    "multicast": "best-effort-sender-crash.ron" "best-effort.ron" "eager-crowd.ron" "eager-lossy.ron" "eager-not-uniform.ron"
        "eager-sender-crash.ron" "eager.ron" "false-suspicion.ron" "ip-caster-crash.ron" "ip-history.ron" "ip-lossy.ron" "ip.ron"
        "latency.ron" "lazy-undetected.ron" "lazy.ron" "majority-needed.ron" "uniform-agreement.ron" "uniform-all-ack.ron"
        "uniform-majority-ack.ron";
    "order": "answer-first.ron" "causal-over-best-effort.ron" "causal-past.ron" "causal.ron" "chat.ron" "fifo-reordering.ron" "fifo.ron"
        "isis-initiator-crash.ron" "isis.ron" "lamport-reordering.ron" "lamport.ron" "sequencer-crash.ron" "sequencer.ron"
        "total-order.ron";
    "overlays": "bus.ron" "campus.graphml" "flooding.ron" "graph-file.ron" "graph.txt" "one-way.dot" "random-pieces.ron" "regions.ron"
        "ring.ron" "roads.csv" "roads.ron" "round-trips.csv" "thousand.ron" "ttl.ron";
    "partitions": "bridge.ron" "drawn.ron" "flapping.ron" "isolate.ron" "majority-ring.ron" "one-way.ron" "partial-synchrony.ron"
        "partial.ron" "split.ron" "triggered.ron";
    "processes": "acked-then-crashed.ron" "amnesia.ron" "delayed-grant.ron" "equivocation.ron" "failing-disk.ron" "flood.ron"
        "full-disk.ron" "manager-crash.ron" "mutation.ron" "paused-holder.ron" "receive-omission.ron" "replay.ron" "send-omission.ron"
        "silence.ron" "slow-disk.ron" "slow-node.ron" "turncoat.ron" "unsynced-writes.ron";
    "published": "bailis-stale-reads.ron" "demers-coin.ron" "demers-counter.ron" "fraction-reached.ron" "frieze-grimmett.ron"
        "kermarrec-massoulie-ganesh.ron" "ongaro-downtime.ron" "ongaro-split-votes.ron" "ongaro-spread.ron" "ongaro-wide-area.ron";
    "rpc": "bank.ron" "batched-calls.ron" "brown-out.ron" "chain.ron" "collections.ron" "counter.ron" "crash-before-reply.ron"
        "deadline.ron" "failure-models.ron" "fan-out.ron" "head-of-line.ron" "hedging.ron" "late-answer.ron" "late-retry.ron"
        "load-test.ron" "lost-call.ron" "lost-reply.ron" "retry-rpc.ron" "retry-storm.ron" "stale-holder.ron" "thundering-herd.ron"
        "two-choices.ron" "wrong-moment.ron";
    "sweeps": "batch-size.ron" "best-effort-messages.ron" "bracha-messages.ron" "eager-lossy-messages.ron" "eager-messages.ron"
        "push-gossip-reach.ron" "push-gossip-traffic.ron" "queue-load.ron" "queue-or-log.ron";
};

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::path::Path;

    /// A new scenario has to be written into the table.
    #[test]
    fn the_library_is_complete() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let mut there = Vec::new();
        for folder in fs::read_dir(root.join("scenarios")).expect("a folder") {
            let folder = folder.expect("an entry").path();
            if !folder.is_dir() || folder.ends_with("src") {
                continue;
            }
            for file in fs::read_dir(&folder).expect("a folder") {
                let path = file.expect("an entry").path();
                let path = path.strip_prefix(&root).expect("it is below");
                // A history that somebody recorded belongs to no scenario.
                if path.extension().is_some_and(|ending| ending == "edn") {
                    continue;
                }
                there.push(path.to_string_lossy().into_owned());
            }
        }
        there.sort();
        let known: Vec<&str> = FILES.iter().map(|file| file.path).collect();
        assert_eq!(known, there);
    }

    /// A name is enough to run one.
    #[test]
    fn each_name_means_one_scenario() {
        for file in FILES {
            let Some(name) = file.scenario() else {
                continue;
            };
            let called: Vec<_> = FILES.iter().filter(|one| one.is_called(name)).collect();
            assert_eq!(called, [file]);
            assert!(!file.about().is_empty(), "{name}");
        }
    }
}
