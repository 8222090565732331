//! A port for replicated text editors, and its properties.
//!
//! A document is a sequence of words. Each inserted word is unique, so a checker can follow it
//! from node to node without any knowledge of the replication algorithm.

use std::collections::{BTreeMap, BTreeSet};

use stormglass::prelude::*;
use stormglass::property::*;

/// The port: a node edits its replica of a shared document and reports the content.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Editor;

impl Port for Editor {
    type Request = Request;
    type Indication = Indication;
}

#[payload(Copy)]
#[derive(Settings)]
pub enum Request {
    /// Inserts a new word at a random position.
    Insert,
    /// Deletes a random word, if the document has any.
    Delete,
    /// Compacts the node's storage.
    Compact,
}

#[payload]
pub enum Indication {
    /// The node's insertion of this word is durable.
    Inserted(Text),
    /// The node starts to delete this word. If the node crashes before it reports `Deleted`, the
    /// deletion may or may not take effect.
    Deleting(Text),
    /// The node's deletion of this word is durable.
    Deleted(Text),
    /// The node's document, which it reports at startup and after each change.
    Content(Vec<Text>),
}

impl PortSpec for Editor {
    type Operation = Request;

    const SAMPLE_OPERATIONS: &[Variation] = &[Variation::of(&["Insert", "Delete", "Compact"])];

    fn request(operation: Request) -> Request {
        operation
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        Properties::collect(|properties| {
            properties.safety(
                "consistent_order",
                "All documents follow one total order of words, and none has a word twice.",
                Successors::new(),
                consistent_order,
            );
            properties.safety(
                "read_your_writes",
                "A node's document reflects the edits that it acknowledged, even after a restart.",
                History::default(),
                read_your_writes,
            );
            properties.add(eventually_none(
                "convergence",
                "After the last edit, all correct nodes eventually have the same document.",
                History::divergence,
            ));
            properties.add(eventually_none(
                "no_lost_edit",
                "Every edit that a correct node acknowledged eventually reaches all correct nodes.",
                History::lost_edits,
            ));
        })
    }
}

/// The words that have immediately followed each word in some document.
type Successors = BTreeMap<Text, BTreeSet<Text>>;

/// Checks the ordering condition of the strong list specification (Attiya et al. 2016). A total
/// order exists if and only if the successor relation is acyclic. A duplicate is also a cycle.
fn consistent_order(next: &mut Successors, event: Observation<'_, Editor>, check: &mut Checks) {
    let Indicated(node, Indication::Content(words)) = event else {
        return;
    };
    let is_cycle = |(left, right): &(&Text, &Text)| {
        let is_new = next.entry((*left).clone()).or_default().insert((*right).clone());
        is_new && is_reachable(next, right, left)
    };
    let problem = words.iter().zip(words.iter().skip(1)).find(is_cycle).map(|(left, right)| {
        let problem = "which is a duplicate or contradicts an earlier order";
        format!("{} has {left} before {right}, {problem}", node.named())
    });
    check.assert(problem.is_none(), problem.unwrap_or_default());
}

fn is_reachable(next: &Successors, from: &Text, to: &Text) -> bool {
    let mut stack = vec![from];
    let mut visited = BTreeSet::new();
    while let Some(word) = stack.pop() {
        if visited.insert(word) {
            stack.extend(next.get(word).into_iter().flatten());
        }
    }
    visited.contains(to)
}

fn read_your_writes(past: &mut History, event: Observation<'_, Editor>, check: &mut Checks) {
    past.observe(&event);
    if let Indicated(node, Indication::Content(_)) = event {
        let missing = past.missing_edit(node, |author| author == node);
        check.assert(missing.is_none(), missing.unwrap_or_default());
    }
}

/// The nodes whose documents are not as required, each with a description of the difference.
type Discrepancies = BTreeMap<NodeId, String>;

/// Checks that `find` returns no discrepancy after the deadline.
fn eventually_none(
    name: &'static str,
    description: &'static str,
    find: fn(&History, &FailurePattern) -> Discrepancies,
) -> PropertySpec<Editor> {
    PropertySpec::new(PropertyInfo::new(name, PropertyKind::Liveness, description), move |_| {
        eventually(Settles {
            find: Ignored(find),
            history: History::default(),
            since: Ignored(Moment::START),
            documents: Ignored(0),
        })
    })
}

/// The rule of a condition that must become true and stay true. Replicas have to agree only after
/// their inputs stop, so each request and restart is a new trigger.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Settles {
    find: Ignored<fn(&History, &FailurePattern) -> Discrepancies>,
    history: History,
    /// The last trigger.
    since: Ignored<Moment>,
    /// The number of documents that the nodes have reported.
    documents: Ignored<u64>,
}

impl Liveness<Editor> for Settles {
    type Key = NodeId;
    type Data = String;

    fn noun(&self) -> &'static str {
        "node"
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<NodeId, String>,
        observation: &Observation<'_, Editor>,
    ) -> Result<(), Violation> {
        self.history.observe(observation);
        *self.documents += u64::from(matches!(observation, Indicated(_, Indication::Content(_))));
        let is_trigger = matches!(observation, Requested(..) | Observation::Recovered(_));
        if is_trigger {
            *self.since = ledger.now();
            ledger.require_stability(*self.since);
        }
        let discrepancies = (self.find)(&self.history, ledger.failures());
        for node in Vec::from_iter(ledger.iter().map(|(node, _)| *node)) {
            if is_trigger || !ledger.failures().is_up(node) {
                ledger.supersede(&node);
            } else if !discrepancies.contains_key(&node) {
                ledger.meet(&node);
            }
        }
        for (node, message) in discrepancies {
            match ledger.data_mut(&node) {
                Some(earlier) => *earlier = message,
                None => ledger.reopen(node, *self.since, node, Source::None, message),
            }
        }
        Ok(())
    }

    fn describe(&self, unmet: Unmet<'_, NodeId, String>) -> Description {
        let outcome = unmet.status.describe("caught up", "did not catch up");
        format!("{}; the nodes {outcome}", unmet.data).into()
    }

    fn summarize(&self, _: &Ledger<NodeId, String>, _: u64) -> CheckResult {
        CheckResult::held(*self.documents, "document")
    }
}

/// The latest document of each node, and the acknowledged edits with their authors.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct History {
    documents: BTreeMap<NodeId, Vec<Text>>,
    inserted: BTreeMap<Text, NodeId>,
    deleted: BTreeSet<(Text, NodeId)>,
    /// The words that may be absent, because a node has started to delete them.
    deleting: BTreeSet<Text>,
}

impl History {
    fn observe(&mut self, observation: &Observation<'_, Editor>) {
        match *observation {
            Observation::Indicated(node, indication) => match indication.clone() {
                Indication::Inserted(word) => _ = self.inserted.insert(word, node),
                Indication::Deleting(word) => _ = self.deleting.insert(word),
                Indication::Deleted(word) => _ = self.deleted.insert((word, node)),
                Indication::Content(words) => _ = self.documents.insert(node, words),
            },
            Observation::Crashed(node, _) => _ = self.documents.remove(&node),
            _ => (),
        }
    }

    /// Compares the document of each correct node with that of the first one.
    fn divergence(&self, failures: &FailurePattern) -> Discrepancies {
        let documents = self.documents.iter();
        let mut correct = documents.filter(|(node, _)| failures.is_correct(**node));
        let Some((first, expected)) = correct.next() else {
            return Discrepancies::new();
        };
        let show = |node: &NodeId, words: &[Text]| {
            let words: Vec<&str> = words.iter().map(Text::as_str).collect();
            format!("{} has \"{}\"", node.named(), words.join(" "))
        };
        let describe = |(node, actual): (&NodeId, &Vec<Text>)| {
            (*node, format!("{}, but {}", show(first, expected), show(node, actual)))
        };
        correct.filter(|(_, words)| *words != expected).map(describe).collect()
    }

    /// Ignores the edits of faulty nodes, which may have crashed before sending them. If such an
    /// edit did reach a correct node, `convergence` requires it to reach the others.
    fn lost_edits(&self, failures: &FailurePattern) -> Discrepancies {
        let is_correct = |node| failures.is_correct(node);
        let correct = self.documents.keys().filter(|node| is_correct(**node));
        correct.filter_map(|&node| Some((node, self.missing_edit(node, is_correct)?))).collect()
    }

    /// Describes an edit by one of the selected authors that the document of `node` lacks.
    fn missing_edit(&self, node: NodeId, is_selected: impl Fn(NodeId) -> bool) -> Option<String> {
        let document = &self.documents[&node];
        for (word, &author) in &self.inserted {
            if !document.contains(word) && !self.deleting.contains(word) && is_selected(author) {
                let edit = format!("{word}, which {} inserted", author.named());
                return Some(format!("{} lacks {edit}", node.named()));
            }
        }
        for (word, author) in &self.deleted {
            if document.contains(word) && is_selected(*author) {
                let edit = format!("{word}, which {} deleted", author.named());
                return Some(format!("{} has {edit}", node.named()));
            }
        }
        None
    }
}
