//! Small random scenarios with correct and buggy protocols, and with overlapping, repeated and late
//! faults.
//!
//! Most scenarios assert more than their protocol guarantees, or exceed its fault model.

use std::ops::Range;

use builtin::builtin_registry;
use format::Scenario;
use kernel::id::NodeId;
use kernel::time::SimDuration;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stormglass::Registry;

use super::assertion::{Assertion, Claim, Port, Scope};
use super::rumors::Rumors;

/// A generated scenario.
pub struct Case {
    pub port: Port,
    pub text: String,
    pub scenario: Scenario,
    /// The entries of `expect`, in order.
    pub assertions: Vec<Assertion>,
}

/// A group of protocols with the same workload and assertions.
struct Family {
    port: Port,
    protocols: &'static [&'static str],
    /// The values of `links`. An empty string selects the protocol's default.
    links: &'static [&'static str],
    safety: &'static [&'static str],
    liveness: &'static [&'static str],
}

const RELIABLE_LINKS: &[&str] =
    &[r#"Reliable(rto: "15ms")"#, "Assumed(Reliable)", "Assumed(Reliable)", "Weaker(FairLoss)"];

const LINKS: Family = Family {
    port: Port::Link,
    protocols: &["FairLossLink", "ReliableLink", "LoggedLink", "FifoLink", "AuthenticatedLink"],
    links: &[""],
    safety: &["no_creation", "no_duplication", "authenticity", "fifo_delivery"],
    liveness: &["reliable_delivery"],
};

/// The links with the properties that concern the copies of a message.
const REPEATING_LINKS: Family = Family {
    port: Port::Link,
    protocols: &[
        "FairLossLink",
        "FairLossLink",
        "FairLossLink",
        "StubbornLink, links: Stubborn(every: 7ms)",
        "StubbornLink, links: Stubborn(every: 7ms)",
        "StubbornLink, links: Stubborn(every: 7ms, acks: true)",
    ],
    links: &[""],
    safety: &[],
    liveness: &["fair_loss", "finite_duplication", "stubborn_delivery"],
};

const MULTICAST: Family = Family {
    port: Port::Multicast,
    protocols: &[
        "BestEffortMulticast",
        "EagerMulticast",
        "EagerMulticast(relay: false)",
        "UniformMajorityAck",
        "FifoMulticast",
        "FifoMulticast(over: BestEffort)",
        "CausalMulticast",
        "CausalPastMulticast(over: BestEffort)",
        "SequencerMulticast",
        "IsisMulticast",
    ],
    links: RELIABLE_LINKS,
    safety: &["no_creation", "no_duplication", "fifo_order", "causal_order", "total_order"],
    liveness: &["validity", "agreement", "uniform_agreement"],
};

const BYZANTINE_MULTICAST: Family = Family {
    port: Port::Multicast,
    protocols: &[
        "AuthenticatedEcho",
        "Bracha",
        "Bracha(bug: NeverAmplifies)",
        "BestEffortMulticast",
    ],
    links: &["Assumed(Authenticated)"],
    safety: &["integrity", "no_duplication", "consistency"],
    liveness: &["validity", "totality"],
};

const RPC: Family = Family {
    port: Port::Rpc,
    protocols: &[
        r#"RetryRpc(timeout: "20ms", retries: 0)"#,
        r#"RetryRpc(timeout: "20ms", retries: 4, backoff: Immediate)"#,
        r#"RetryRpc(timeout: "10ms", retries: 3, backoff: Immediate, idempotency: Off)"#,
        r#"RetryRpc(timeout: "15ms", retries: 5, backoff: Immediate, storage: VolatileTable)"#,
        r#"RetryRpc(timeout: "60ms", retries: 1, server: (threads: 1, queue: 1, cpu: Fixed("15ms")))"#,
    ],
    links: &[""],
    safety: &["at_most_once_effect", "honest_outcome"],
    liveness: &["every_call_answered", "no_lost_call"],
};

const DETECTORS: Family = Family {
    port: Port::Detector,
    protocols: &[
        r#"HeartbeatDetector(every: "25ms", timeout: "60ms")"#,
        r#"HeartbeatDetector(every: "25ms", timeout: "29ms")"#,
        r#"EventuallyPerfectDetector(every: "40ms", step: "10ms"), links: Assumed(Reliable)"#,
        r#"PerfectDetector(every: "40ms"), links: Assumed(Reliable)"#,
    ],
    links: &[""],
    safety: &["strong_accuracy"],
    liveness: &["strong_completeness", "eventual_strong_accuracy"],
};

const CONSENSUS: Family = Family {
    port: Port::Consensus,
    protocols: &[
        r#"Paxos(timeout: "40ms", backoff: "20ms")"#,
        r#"Paxos(timeout: "40ms", backoff: "20ms", bug: IgnoresVotes)"#,
        r#"Paxos(timeout: "40ms", backoff: "20ms", bug: KeepsVotesInMemory)"#,
    ],
    links: &["Assumed(Reliable)", "Weaker(FairLoss)"],
    safety: &["validity", "integrity", "agreement", "uniform_agreement"],
    liveness: &["termination"],
};

const ATOMIC_COMMIT: Family = Family {
    port: Port::AtomicCommit,
    protocols: &[
        r#"TwoPhaseCommit(timeout: "40ms")"#,
        r#"ThreePhaseCommit(timeout: "40ms"), links: Assumed(Reliable)"#,
    ],
    links: &[""],
    safety: &["integrity", "uniform_agreement"],
    liveness: &["termination"],
};

const RUMORS: Family = Family {
    port: Port::Rumors,
    protocols: &["Rumors"],
    links: &[""],
    safety: &[],
    liveness: &["heard", "rested"],
};

/// The families, each repeated according to its share of the scenarios.
const FAMILIES: [&Family; 13] = [
    &LINKS,
    &LINKS,
    &MULTICAST,
    &MULTICAST,
    &MULTICAST,
    &BYZANTINE_MULTICAST,
    &RPC,
    &RPC,
    &DETECTORS,
    &DETECTORS,
    &CONSENSUS,
    &CONSENSUS,
    &ATOMIC_COMMIT,
];

/// The safety properties that accept no percentage of nodes, because they have no single owner.
const SEVERAL_OWNERS: &[&str] = &[
    "agreement",
    "at_most_once_effect",
    "consistency",
    "honest_outcome",
    "total_order",
    "uniform_agreement",
];

/// The properties that need several messages.
const ORDERS: &[&str] = &["causal_order", "fifo_delivery", "fifo_order", "total_order"];

/// Requests are issued before this time, in milliseconds.
const WORKLOAD_MS: u64 = 80;

struct Generator {
    rng: ChaCha8Rng,
    family: &'static Family,
    nodes: u32,
    /// The nodes that may crash. The others may leave and join.
    crashing: Range<u32>,
    /// The node that most faults target, so that they overlap.
    victim: u32,
    stop_ms: u64,
    has_assumed_links: bool,
}

/// Returns the scenario with the given number.
pub fn generate(seed: u64) -> Case {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let family = *FAMILIES.choose(&mut rng).expect("there should be a family");
    generate_in(family, rng, seed)
}

/// Returns the scenario with the given number in which a link or its workload repeats messages.
pub fn generate_repetitions(seed: u64) -> Case {
    generate_in(&REPEATING_LINKS, ChaCha8Rng::seed_from_u64(seed), seed)
}

/// Returns the scenario with the given number that runs a user's protocol.
pub fn generate_rumors(seed: u64) -> Case {
    generate_in(&RUMORS, ChaCha8Rng::seed_from_u64(seed), seed)
}

fn generate_in(family: &'static Family, mut rng: ChaCha8Rng, seed: u64) -> Case {
    let nodes = rng.random_range(3..=5);
    let crashing = 0..nodes - u32::from(rng.random_ratio(1, 6));
    let victim = rng.random_range(crashing.clone());
    let stop_ms = match family.port {
        Port::Detector => rng.random_range(150..400),
        _ => rng.random_range(WORKLOAD_MS + 1..250),
    };
    Generator { rng, family, nodes, crashing, victim, stop_ms, has_assumed_links: false }.case(seed)
}

impl Generator {
    fn case(mut self, seed: u64) -> Case {
        let protocol = self.choose(self.family.protocols);
        let links = match self.choose(self.family.links) {
            "" => String::new(),
            links => format!(", links: {links}"),
        };
        let system = format!("nodes: {}, protocol: {protocol}{links}", self.nodes);
        self.has_assumed_links = system.contains("Assumed");
        let network = self.network();
        let mut workload = self.workload();
        if self.family.liveness.contains(&"fair_loss") && protocol == "FairLossLink" {
            workload.push(self.repeated_sends());
        }
        let requests = workload.len();
        let workload = workload.join(",\n        ");
        let count = self.choose(&[0, 1, 1, 2, 2, 2, 3, 3, 4]);
        let mut faults = self.membership();
        faults.extend((0..count).map(|_| self.fault()));
        faults.extend(self.byzantine());
        if self.family.port == Port::Detector && self.rng.random_ratio(1, 2) {
            faults.push(format!("Crash(node: {}, {})", self.target(), self.start()));
        }
        let faults = faults.join(",\n        ");
        let assertions = self.assertions(requests);
        let expect = Vec::from_iter(assertions.iter().map(|it| format!("\"{it}\"")));
        let expect = expect.join(",\n        ");
        let stop = self.time(self.stop_ms..self.stop_ms + 1);
        let when = self.choose(&["Quiescent", "Quiescent", "Never"]);
        let text = format!(
            "Scenario(\n    name: \"case-{seed}\", seed: {seed}, {system},\n    {network},\n    \
             workload: [{workload}],\n    faults: [{faults}],\n    expect: [{expect}],\n    \
             stop: (at: {stop}, when: {when}),\n)\n"
        );
        let scenario = match self.family.port {
            Port::Rumors => run::testing::parse(&Registry::new().with::<Rumors>(), &text),
            _ => run::testing::parse(builtin_registry(), &text),
        };
        Case { port: self.family.port, text, scenario, assertions }
    }

    fn choose<T: Copy>(&mut self, options: &[T]) -> T {
        *options.choose(&mut self.rng).expect("there should be an option")
    }

    /// Returns a time in the given range of milliseconds. It has random nanoseconds, because the
    /// rule does not order a fault and an unrelated event at the same instant.
    fn time(&mut self, ms: Range<u64>) -> String {
        format!("\"{}ns\"", self.rng.random_range(ms.start * 1_000_000 + 1..ms.end * 1_000_000))
    }

    fn node(&mut self) -> u32 {
        self.rng.random_range(0..self.nodes)
    }

    fn other_than(&mut self, node: u32) -> u32 {
        (node + self.rng.random_range(1..self.nodes)) % self.nodes
    }

    fn target(&mut self) -> u32 {
        let other = self.rng.random_range(self.crashing.clone());
        self.choose(&[self.victim, other])
    }

    fn network(&mut self) -> String {
        // With a fixed latency, some results arrive exactly at their deadline.
        let latency = self.choose(&[
            r#"Fixed("5ms")"#,
            r#"Uniform(min: "1ms", max: "8ms")"#,
            r#"Uniform(min: "1ms", max: "18ms")"#,
        ]);
        let errors = if self.has_assumed_links {
            ""
        } else {
            self.choose(&["", "", "", ", loss: 0.15", ", duplicate: 0.2"])
        };
        let timing = if self.rng.random_ratio(1, 12) {
            format!(r#", timing: PartiallySynchronous(gst: {}, bound: "20ms")"#, self.time(10..150))
        } else {
            String::new()
        };
        format!("network: (latency: {latency}{errors}){timing}")
    }

    fn workload(&mut self) -> Vec<String> {
        let port = self.family.port;
        let is_once_per_node = matches!(port, Port::Consensus | Port::AtomicCommit)
            || self.family.safety.contains(&"consistency");
        let count = match port {
            Port::Detector => 0,
            Port::AtomicCommit => self.nodes,
            _ if is_once_per_node => self.rng.random_range(1..=3),
            _ => self.choose(&[1, 1, 2, 4, 5, 7]),
        };
        let latest = self.choose(&[10, WORKLOAD_MS]);
        let request = |index| {
            let any = self.node();
            let node = match port {
                _ if is_once_per_node => (self.victim + index) % self.nodes,
                Port::Rpc => self.choose(&[self.victim, any]).max(1),
                _ => self.choose(&[self.victim, any]),
            };
            let operation = match port {
                Port::Link => {
                    format!("Send({}, \"m{index}\")", self.choose(&[1, 1, (node + 1) % 3]))
                }
                Port::Multicast => format!("Multicast(\"m{index}\")"),
                Port::Consensus => format!("Propose(\"m{index}\")"),
                Port::AtomicCommit if self.rng.random_ratio(1, 10) => "Propose(Abort)".to_owned(),
                Port::AtomicCommit => "Propose(Commit)".to_owned(),
                Port::Rumors => format!("Spread(rumor: {index})"),
                Port::Rpc | Port::Detector => "Call(Add(1))".to_owned(),
            };
            format!("(at: {}, node: {node}, do: {operation})", self.time(1..latest))
        };
        (0..count).map(request).collect()
    }

    /// Returns a workload entry that sends one message often enough for `fair_loss`.
    fn repeated_sends(&mut self) -> String {
        let receiver = self.other_than(self.victim);
        let count = self.rng.random_range(90..390);
        format!(
            "(at: {}, every: \"200003ns\", count: {count}, numbered: false, node: {}, \
             do: Send({receiver}, \"again\"))",
            self.time(0..2),
            self.victim
        )
    }

    /// Returns the start of a fault, which is usually early and sometimes after `stop.at`.
    fn start(&mut self) -> String {
        let latest = self.choose(&[12, 40, WORKLOAD_MS, WORKLOAD_MS, self.stop_ms + 40]);
        format!("at: {}", self.time(0..latest))
    }

    /// Returns the schedule of a fault that ends, although it may repeat forever.
    fn finite_schedule(&mut self) -> String {
        let start = self.start();
        if self.rng.random_ratio(2, 3) {
            let longest = self.choose(&[3, 30, 120]);
            return format!("{start}, for: {}", self.time(0..longest));
        }
        let end = match self.rng.random_range(0..4) {
            0 => String::new(),
            1 => format!(", until: {}", self.time(self.stop_ms + 60..self.stop_ms + 100)),
            _ => format!(", count: {}", self.rng.random_range(2..5)),
        };
        format!("{start}, for: {}, every: {}{end}", self.time(1..20), self.time(20..70))
    }

    fn schedule(&mut self) -> String {
        if self.rng.random_ratio(1, 4) { self.start() } else { self.finite_schedule() }
    }

    fn fault(&mut self) -> String {
        let node = self.target();
        let other = self.other_than(node);
        let (kind, schedule) = match self.rng.random_range(0..24) {
            0..4 => (format!("Crash(node: {node}"), self.start()),
            4..9 => (format!("Crash(node: {node}"), self.finite_schedule()),
            9..12 => {
                let end = self.choose(&["", "", r#", for: "20000001ns""#]);
                let count = self.rng.random_range(1..5);
                (format!("Crash(node: {node}"), format!("when: AfterSends({count}){end}"))
            }
            12..14 => (format!("Isolate(node: {node}"), self.schedule()),
            14 => (format!("Partition(groups: [[{node}], [{other}]]"), self.schedule()),
            15 => (format!("OneWay(from: {node}, to: {other}"), self.schedule()),
            16..18 => (format!("Pause(node: {node}"), self.finite_schedule()),
            18..20 => {
                let direction = self.choose(&["send", "receive"]);
                (format!("Omission(node: {node}, {direction}: 0.5"), self.schedule())
            }
            20 if !self.has_assumed_links => ("Degrade(loss: 0.5".to_owned(), self.schedule()),
            20..22 => (format!(r#"Degrade(from: {node}, delay: "25ms""#), self.schedule()),
            22 => (format!("Drift(node: {node}, ppm: -300000"), self.schedule()),
            _ => match self.rng.random_range(0..3) {
                0 => (format!(r#"Skew(node: {node}, by: "30ms""#), self.schedule()),
                1 => (format!(r#"Step(node: {node}, by: "-30ms""#), self.start()),
                _ => (format!("Eavesdrop(from: {node}"), self.schedule()),
            },
        };
        format!("{kind}, {schedule})")
    }

    fn membership(&mut self) -> Vec<String> {
        let node = self.crashing.end;
        let leave = format!("Leave(node: {node}, at: {})", self.time(1..40));
        let join = format!("Join(node: {node}, at: {})", self.time(40..WORKLOAD_MS + 20));
        match self.rng.random_range(0..4) {
            _ if node == self.nodes => Vec::new(),
            0 => vec![leave],
            1 => vec![leave, join],
            _ => vec![join],
        }
    }

    fn byzantine(&mut self) -> Option<String> {
        let is_expected = self.family.safety.contains(&"consistency");
        let tenths = if is_expected { 7 } else { 1 + u32::from(self.family.port == Port::Link) };
        if !self.rng.random_ratio(tenths, 10) {
            return None;
        }
        let node = self.target();
        let other = self.other_than(node);
        let behavior = match (self.rng.random_range(0..4), self.family.port) {
            (0, _) => format!("Silent(to: {other})"),
            (1, _) => "Replay()".to_owned(),
            (2, Port::Multicast) | (2.., Port::Link) => format!("Forge(sender: {other})"),
            (_, Port::Multicast | Port::Consensus) => {
                r#"Equivocate(values: ["m0", "forged"])"#.to_owned()
            }
            _ => "Silent()".to_owned(),
        };
        let latest = self.choose(&[1, WORKLOAD_MS]);
        Some(format!(
            "Byzantine(node: {node}, behavior: [{behavior}], at: {})",
            self.time(0..latest)
        ))
    }

    fn limit(&mut self) -> SimDuration {
        SimDuration::from_millis(match self.family.port {
            Port::Detector => self.choose(&[30, 60, 90, 130]),
            _ => self.choose(&[5, 10, 20, 40, 80, 250]),
        })
    }

    fn scope(&mut self, claim: &Claim) -> Scope {
        let allows_percentage =
            matches!(claim, Claim::Always(name) if !SEVERAL_OWNERS.contains(name));
        let node = self.node();
        match self.rng.random_range(0..10) {
            _ if claim.name() == "heard" => Scope::All,
            0 => Scope::Nodes(vec![NodeId(node)]),
            1 => Scope::Nodes((0..self.nodes).filter(|it| *it != node).map(NodeId).collect()),
            2 if allows_percentage => Scope::Percent(self.choose(&[60, 75])),
            _ => Scope::All,
        }
    }

    fn assertions(&mut self, requests: usize) -> Vec<Assertion> {
        let Family { port, safety, liveness, .. } = *self.family;
        let safety = safety.iter().filter(|name| requests >= 4 || !ORDERS.contains(name));
        let mut claims = Vec::from_iter(safety.map(|name| Claim::Always(name)));
        claims.extend(liveness.iter().map(|name| Claim::Eventually(name, self.limit())));
        let scoped = claims.into_iter().map(|claim| Assertion { scope: self.scope(&claim), claim });
        let mut assertions = Vec::from_iter(scoped);
        let outputs = Claim::EveryNodeOutputs("m0", self.limit().saturating_mul(2));
        let unscoped = match port {
            Port::Multicast => vec![outputs, Claim::MaxLatency("delivery_latency", self.limit())],
            Port::Consensus => vec![outputs],
            Port::Rpc => vec![Claim::MaxLatency("call_latency", self.limit())],
            Port::Link | Port::Detector | Port::AtomicCommit | Port::Rumors => Vec::new(),
        };
        assertions.extend(unscoped.into_iter().map(|claim| Assertion { claim, scope: Scope::All }));
        assertions
    }
}
