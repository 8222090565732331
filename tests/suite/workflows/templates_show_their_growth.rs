//! The default sweep of every template states the published cost of its protocol, or its order of
//! growth.

use builtin::builtin_registry;

use super::inputs::template;
use super::project::FILE;
use super::{Outcome, check_inputs};

/// The expected statement of a sweep.
#[derive(Clone, Copy)]
enum Cost {
    /// This formula, in messages to other nodes.
    Exactly(&'static str),
    /// A fit or a formula of this order.
    Order(&'static str),
    /// An exponent within these bounds, and the advice to add larger sizes.
    Exponent(f64, f64),
}

use Cost::{Exactly, Exponent, Order};

/// Each protocol with its cost and the source. CGR is Cachin, Guerraoui and Rodrigues 2011, and CDK
/// is Coulouris, Dollimore, Kindberg and Blair 2012. Both count messages to the sender itself, which
/// Stormglass does not. A detector has no requests, so its cost is per second.
const COSTS: &[(&str, Cost, &str)] = &[
    ("BestEffortMulticast", Exactly("n-1"), "CGR 3.2"),
    ("ClockedMulticast", Exactly("n-1"), "CGR 3.2; Lamport 1978 adds no message"),
    ("EagerMulticast", Exactly("n(n-1)"), "CGR 3.3.3"),
    ("LazyMulticast", Exactly("n-1"), "CGR 3.3.2"),
    ("UniformMajorityAck", Exactly("n(n-1)"), "CGR 3.4.3"),
    ("UniformAllAck", Exactly("n(n-1)"), "CGR 3.4.2"),
    ("IpMulticast", Exactly("n-1"), "CDK 15.4.2"),
    ("ProcessGroup", Order("n²"), "CDK 15.3, the bully algorithm"),
    ("FifoMulticast", Exactly("n(n-1)"), "CGR 3.9, over eager multicast"),
    ("CausalMulticast", Exactly("n(n-1)"), "CGR 3.9, over eager multicast"),
    ("CausalPastMulticast", Exactly("n(n-1)"), "CGR 3.9, over eager multicast"),
    ("SequencerMulticast", Exactly("n"), "Défago, Schiper and Urbán 2004, variant UB"),
    ("IsisMulticast", Exactly("3(n-1)"), "CDK 15.4.3"),
    ("LamportMulticast", Exactly("n(n-1)"), "Lamport 1978"),
    ("AuthenticatedEcho", Exactly("n²-1"), "CGR 3.10"),
    ("SignedEcho", Exactly("3(n-1)"), "CGR 3.10"),
    ("Bracha", Exactly("(n-1)(2n+1)"), "Bracha 1987"),
    ("PushGossip", Order("n"), "Eugster et al. 2004, infect and die"),
    ("RumorMongering", Exponent(0.9, 1.2), "Demers et al. 1987"),
    ("AntiEntropy", Exponent(1.1, 1.5), "Demers et al. 1987: n messages in each of log n rounds"),
    ("EagerProbabilistic", Exactly("39"), "CGR 3.8: 3 + 9 + 27 for three rounds of fanout 3"),
    ("LazyProbabilistic", Exactly("n-1"), "CGR 3.8, without loss"),
    ("LazyPush", Order("n"), "Leitão, Pereira and Rodrigues 2007"),
    ("Swim", Order("n"), "Das, Gupta and Motivala 2002"),
    ("FairLossLink", Exactly("1"), "CGR 2.4"),
    ("StubbornLink", Exactly("1"), "CGR 2.4"),
    ("ReliableLink", Exactly("1"), "CGR 2.4"),
    ("LoggedLink", Exactly("1"), "CGR 2.4"),
    ("FifoLink", Exactly("1"), "CGR 2.4"),
    ("AuthenticatedLink", Exactly("1"), "CGR 2.4"),
    ("PerfectDetector", Order("n²"), "CGR 2.6"),
    ("EventuallyPerfectDetector", Order("n²"), "CGR 2.6"),
    ("HeartbeatDetector", Order("n²"), "CDK 15.1"),
    ("PhiAccrualDetector", Order("n²"), "Hayashibara et al. 2004, between all pairs"),
    ("Paxos", Exactly("5(n-1)"), "Lamport 2001, with a distinguished learner"),
    ("BenOr", Exactly("2n(n-1)"), "Ben-Or 1983, one round"),
    ("TwoPhaseCommit", Exactly("4(n-1)"), "CDK 17.3.1, with `haveCommitted`"),
    ("ThreePhaseCommit", Exactly("5(n-1)"), "Skeen 1981"),
    ("Raft", Order("n"), "Ongaro and Ousterhout 2014"),
    ("Pbft", Exactly("2n(n-1)"), "Castro and Liskov 1999"),
    ("LastWriterWins", Exactly("(n-1)/2"), "Johnson and Thomas 1975: a write and a local read"),
    ("QuorumRegister", Exactly("4(n-1)"), "Lynch and Shvartsman 1997"),
    ("Crdt", Exactly("n-1"), "Shapiro et al. 2011"),
    ("Ivy", Order("constant"), "Li and Hudak 1989, centralized manager"),
    ("ChandyLamport", Exactly("n(n-1)"), "Chandy and Lamport 1985: one marker per channel"),
    ("Cristian", Exactly("2"), "Cristian 1989"),
    ("LeaseManager", Order("constant"), "Gray and Cheriton 1989"),
    ("CentralServer", Exactly("3"), "CDK 15.2"),
    ("TokenRing", Order("constant"), "CDK 15.2: one token is always in flight"),
    ("LamportExclusion", Exactly("3(n-1)"), "Lamport 1978"),
    ("RicartAgrawala", Exactly("2(n-1)"), "Ricart and Agrawala 1981"),
    ("Maekawa", Order("√n"), "Maekawa 1985"),
    ("RetryRpc", Exactly("2"), "Birrell and Nelson 1984"),
    ("ReplicatedService", Order("constant"), "Ongaro 2014, with three servers"),
    ("Services", Exactly("2"), "Birrell and Nelson 1984"),
    ("Queue", Order("constant"), "AMQP 0-9-1, with one broker"),
    ("PartitionedLog", Order("constant"), "Kreps, Narkhede and Rao 2011, with one broker"),
    ("InSyncReplicas", Order("constant"), "Wang et al. 2015, with a fixed number of replicas"),
    // Four nodes include no producer, and the sweep warns about that.
    ("QuorumLog", Exponent(-0.2, 0.2), "Ongaro 2014, with three brokers"),
    ("Topics", Order("constant"), "MQTT 3.1.1, with one subscriber"),
    ("Saga", Exactly("4"), "Garcia-Molina and Salem 1987, with two services"),
];

fn is_stated(cost: Cost, text: &str) -> bool {
    match cost {
        Exactly(formula) => text.split(',').next() == Some(&format!("exactly {formula}")),
        Order("constant") => text.starts_with("fit: constant") || !text.contains('n'),
        Order(form) => {
            text.split(' ').any(|it| it.ends_with(&format!("·{form}"))) && !text.contains("log")
        }
        Exponent(low, high) => text
            .strip_prefix("fit: scales like n^")
            .is_some_and(|it| it.parse().is_ok_and(|it| (low..=high).contains(&it))),
    }
}

fn check(names: impl Iterator<Item = &'static str>) {
    check_inputs(&Vec::from_iter(names.map(template)), |input, project| {
        let name = input.entry.info.name;
        let (_, cost, source) = COSTS.iter().find(|it| it.0 == name).ok_or("no published cost")?;
        let sweep = project.json(&["sweep", FILE, "-s", "n=4,8,16,32"])?;
        let text = sweep["growth"][0]["text"].as_str().ok_or("the sweep states no growth")?;
        if is_stated(*cost, text) {
            Ok(Outcome::Held)
        } else {
            Err(format!("`{text}` contradicts {source}"))
        }
    });
}

#[test]
fn for_each_kind_of_cost() {
    check(
        ["Bracha", "CentralServer", "Maekawa", "TokenRing", "PushGossip", "StubbornLink"]
            .into_iter(),
    );
}

#[test]
#[ignore = "slow: sweeps the template of every protocol"]
fn for_every_protocol() {
    check(builtin_registry().entries().iter().map(|it| it.info.name));
}
