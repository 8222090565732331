//! Sets of nodes: `3`, `[1, 4]`, `0..=3`, `All`, `First(k)`, `Random(count: 2)`.

use crate::reader::fields::{At, Fields};
use crate::reader::forms::{Leaf, list};
use crate::reader::leaves::{plain, probability, text, whole};
use crate::reader::problem::{Code, Problem};
use crate::reader::range::range;
use crate::reader::raw::{Opened, Raw};
use crate::reader::resolved::Ron;
use crate::reader::vocabulary::{NOTHING, Vocabulary};
use crate::reader::words::shown;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::random::{Draws, Probability};
use std::collections::BTreeSet;

/// Which nodes, as the scenario says it.
#[derive(Clone, Debug, PartialEq)]
pub enum NodeSet {
    /// One node.
    One(u32),
    /// These, ascending, each once.
    List(Vec<u32>),
    /// From the first to the last, both included.
    Range(u32, u32),
    /// Every node.
    All,
    /// The first so many.
    First(u32),
    /// So many, drawn anew in every run, none of `except`.
    Count {
        /// How many.
        count: u32,
        /// Never these, ascending.
        except: Vec<u32>,
    },
    /// This share of all nodes, rounded to the nearest number, halves up, none of `except`.
    Fraction {
        /// Of all nodes.
        fraction: Probability,
        /// Never these, ascending.
        except: Vec<u32>,
    },
    /// Who has left this mark last when it matters, such as a leader. Only faults look for it.
    Marked(String),
}

impl NodeSet {
    /// The nodes of a cluster of `nodes` that are meant, ascending.
    ///
    /// Random sets take the first lanes of `draws`: one lane a member. Who will leave a mark nobody knows: that set is empty.
    #[must_use]
    pub fn resolve(&self, nodes: u32, draws: Draws) -> Vec<NodeId> {
        match self {
            NodeSet::One(node) => vec![NodeId(*node)],
            NodeSet::List(list) => list.iter().copied().map(NodeId).collect(),
            NodeSet::Range(first, last) => (*first..=*last).map(NodeId).collect(),
            NodeSet::All => (0..nodes).map(NodeId).collect(),
            NodeSet::First(count) => (0..*count).map(NodeId).collect(),
            NodeSet::Count { count, except } => sample(nodes, *count, except, draws),
            NodeSet::Fraction { fraction, except } => {
                sample(nodes, share(*fraction, nodes), except, draws)
            }
            NodeSet::Marked(_) => Vec::new(),
        }
    }

    /// The nodes that are meant, as ranges from a first to a last node; none if they are drawn.
    pub(crate) fn certain(&self, nodes: u32) -> Option<Vec<(u32, u32)>> {
        Some(match self {
            NodeSet::One(node) => vec![(*node, *node)],
            NodeSet::List(list) => list.iter().map(|node| (*node, *node)).collect(),
            NodeSet::Range(first, last) => vec![(*first, *last)],
            NodeSet::All => vec![(0, nodes.saturating_sub(1))],
            NodeSet::First(0) => vec![],
            NodeSet::First(count) => vec![(0, count - 1)],
            NodeSet::Count { .. } | NodeSet::Fraction { .. } | NodeSet::Marked(_) => return None,
        })
    }

    /// Returns the length of [`NodeSet::resolve`]'s result without building it.
    pub(super) fn size(&self, nodes: u32) -> u64 {
        let sampled = |count: u32, except: &[u32]| {
            let excluded = except.partition_point(|node| *node < nodes) as u64;
            u64::from(count).min(u64::from(nodes).saturating_sub(excluded))
        };
        match self {
            NodeSet::One(_) => 1,
            NodeSet::List(list) => list.len() as u64,
            NodeSet::Range(first, last) => (u64::from(*last) + 1).saturating_sub(u64::from(*first)),
            NodeSet::All => nodes.into(),
            NodeSet::First(count) => (*count).into(),
            NodeSet::Count { count, except } => sampled(*count, except),
            NodeSet::Fraction { fraction, except } => sampled(share(*fraction, nodes), except),
            NodeSet::Marked(_) => 0,
        }
    }

    fn ron(&self) -> Ron {
        let list = |nodes: &[u32]| Ron::List(nodes.iter().map(plain).collect());
        let random = |key, value, except| {
            Ron::Struct("Random".to_owned(), vec![(key, value), ("except", except)])
        };
        match self {
            NodeSet::One(node) => plain(node),
            NodeSet::List(nodes) => list(nodes),
            NodeSet::Range(first, last) => Ron::Leaf(format!("{first}..={last}")),
            NodeSet::All => Ron::Leaf("All".to_owned()),
            NodeSet::First(count) => Ron::Tuple("First".to_owned(), vec![plain(count)]),
            NodeSet::Count { count, except } => random("count", plain(count), list(except)),
            NodeSet::Fraction { fraction, except } => {
                random("fraction", plain(fraction), list(except))
            }
            NodeSet::Marked(name) => Ron::Tuple("Marked".to_owned(), vec![Ron::text(name)]),
        }
    }
}

/// `fraction` of `nodes`, to the nearest number.
fn share(fraction: Probability, nodes: u32) -> u32 {
    if fraction.is_always() {
        return nodes;
    }
    let share = (u128::from(fraction.threshold()) * u128::from(nodes) + (1 << 63)) >> 64;
    u32::try_from(share).unwrap_or(nodes)
}

/// `count` nodes that are not in `except`, each set as likely: Floyd's algorithm, in memory of the size of the sample.
fn sample(nodes: u32, count: u32, except: &[u32], draws: Draws) -> Vec<NodeId> {
    let except = &except[..except.partition_point(|node| *node < nodes)];
    let free = nodes - u32::try_from(except.len()).unwrap_or(nodes).min(nodes);
    let mut ranks = BTreeSet::new();
    for (lane, top) in (0..).zip(free - count.min(free)..free) {
        let drawn = draws.below(lane, u64::from(top) + 1);
        let drawn = u32::try_from(drawn).unwrap_or(top);
        if !ranks.insert(drawn) {
            ranks.insert(top);
        }
    }
    // A rank counts the nodes that may be taken: step over the others.
    let mut skipped = 0;
    let mut left = except.iter().peekable();
    let node = |rank: u32| {
        while left.next_if(|taboo| **taboo <= rank + skipped).is_some() {
            skipped += 1;
        }
        NodeId(rank + skipped)
    };
    ranks.into_iter().map(node).collect()
}

/// What may be written for a set of nodes.
const FORMS: [&str; 7] = [
    "3",
    "[1, 4]",
    "0..=3",
    "All",
    "First(k)",
    "Random(count: 2, except: [0])",
    "Random(fraction: 0.05)",
];

static SETS: Vocabulary = Vocabulary {
    noun: "set of nodes",
    ..NOTHING
};

/// One node that exists, by its number.
#[must_use]
pub fn node() -> Leaf<NodeId> {
    let ron = |node: &NodeId| plain(&node.0);
    Leaf::new("node", NodeId(0), ron, |at, raw| at.node(raw).map(NodeId))
}

/// The names of sets; the last is known only while a run goes on.
const NAMES: [&str; 4] = ["All", "First", "Random", "Marked"];

/// A set of nodes: `3`, `[1, 4]`, `All`.
#[must_use]
pub fn nodes() -> Leaf<NodeSet> {
    set_of_nodes(&NAMES[..3])
}

/// The same for whom a fault befalls, which may be who has left a mark last: `Marked("leader_elected")`.
pub(super) fn victims() -> Leaf<NodeSet> {
    let mut leaf = set_of_nodes(&NAMES);
    let marked = "Marked(\"leader_elected\")".to_owned();
    leaf.notation.options.push(marked);
    leaf
}

fn set_of_nodes(names: &'static [&'static str]) -> Leaf<NodeSet> {
    let one = NodeSet::One(0);
    let mut leaf = Leaf::of_node("nodes", one, NodeSet::ron, |at, node| {
        let raw = node.raw?;
        match raw.open() {
            Opened::Struct(..) | Opened::Tuple(..) => {
                let mut read = read_constructor;
                let built =
                    at.f.constructed(at.name, node, names, Some(&SETS), &mut read);
                built?.0
            }
            Opened::List(items) => {
                let ranges: Vec<(u32, u32)> =
                    items.iter().filter_map(|raw| at.some_nodes(*raw)).collect();
                if let [(first, last)] = ranges[..]
                    && first < last
                {
                    return Some(NodeSet::Range(first, last));
                }
                at.count_expansion(raw, &ranges)?;
                let nodes = ranges.into_iter().flat_map(|(first, last)| first..=last);
                let nodes: BTreeSet<u32> = nodes.collect();
                Some(NodeSet::List(nodes.into_iter().collect()))
            }
            Opened::Number | Opened::Text(_) | Opened::Range => {
                let (first, last) = at.some_nodes(raw)?;
                Some(match is_range(raw) {
                    true => NodeSet::Range(first, last),
                    false => NodeSet::One(first),
                })
            }
            other => {
                let doc = &FORMS.join(" · ");
                At { doc, ..at }.wrong_type(raw, "a set of nodes", other.describe());
                None
            }
        }
    });
    leaf.notation.options = FORMS.map(str::to_owned).to_vec();
    leaf
}

/// Maximum number of nodes that the ranges inside a scenario's lists, as in `[0..=9, 20]`, may expand to in total.
const EXPANDED_NODES_MAX: u64 = 1_000_000;

impl<'r> At<'_, 'r> {
    /// Counts `ranges` toward [`EXPANDED_NODES_MAX`]. Reports an error and returns `None` if they exceed it.
    fn count_expansion(self, raw: Raw<'_>, ranges: &[(u32, u32)]) -> Option<()> {
        let ranges = ranges.iter().filter(|(first, last)| first < last);
        let count: u64 = ranges
            .map(|(first, last)| u64::from(last - first) + 1)
            .sum();
        let total = self.f.cx.expanded_nodes.get() + count;
        if total > EXPANDED_NODES_MAX {
            let title =
                format!("ranges inside lists expand to more than {EXPANDED_NODES_MAX} nodes");
            let problem = Problem::error(Code::S004, raw.place, title);
            let help = "use one range per entry, such as `0..=999999`, which has no limit";
            self.f.cx.report(
                problem
                    .label(format!("this list adds {count}"))
                    .help(help, Vec::new()),
            );
            return None;
        }
        self.f.cx.expanded_nodes.set(total);
        Some(())
    }

    /// The number of one node that exists.
    fn node(self, raw: Raw<'r>) -> Option<u32> {
        let node = self.whole(raw, &(0..=u64::from(u32::MAX)))?;
        self.existing(raw, node)
    }

    fn existing(self, raw: Raw<'_>, node: u64) -> Option<u32> {
        let nodes = self.f.cluster_size();
        if node < u64::from(nodes) {
            return u32::try_from(node).ok();
        }
        let problem = Problem::error(Code::S120, raw.place, format!("node {node} does not exist"));
        let label = format!("nodes are numbered 0 to {}", nodes - 1);
        let mut problem = problem.label(label);
        if let Some((first, _)) = ends(raw).filter(|_| node == u64::from(nodes)) {
            let meant = format!("{first}..={}", nodes - 1);
            let help = "both ends belong to a range: write it like this";
            problem = problem.help(help, vec![(raw.place.range(), meant)]);
        }
        self.f.cluster_problem(problem);
        None
    }

    /// One node, or those from a first to a last.
    fn some_nodes(self, raw: Raw<'r>) -> Option<(u32, u32)> {
        if !is_range(raw) {
            let node = self.node(raw)?;
            return Some((node, node));
        }
        let Some((first, last)) = ends(raw).filter(|(first, last)| first <= last) else {
            let title = "a range of nodes goes from a first to a last node";
            let problem = Problem::error(Code::S105, raw.place, title).label("not like this");
            let edits =
                ends(raw).map(|(last, first)| (raw.place.range(), format!("{first}..={last}")));
            let edits = edits.into_iter().collect();
            self.f
                .cx
                .report(problem.help("write it like `0..=3`", edits));
            return None;
        };
        let last = self.existing(raw, last)?;
        Some((u32::try_from(first).ok()?, last))
    }
}

fn ends(raw: Raw<'_>) -> Option<(u64, u64)> {
    range(raw.text.trim_matches('"'))
}

/// Is it `0..=3`, or `0-3` in quotes or from the command line, where it would be less than nothing?
fn is_range(raw: Raw<'_>) -> bool {
    matches!(raw.open(), Opened::Range) || ends(raw).is_some()
}

impl Fields<'_> {
    /// Whether the nodes that a field counts are there. If not, that is reported.
    pub fn has_nodes(&self, name: &str, count: u64) -> bool {
        let nodes = self.cluster_size();
        let is_there = count <= u64::from(nodes);
        if !is_there {
            let title = format!("`{name}` has {count} nodes, and there are {nodes}");
            let problem = Problem::error(Code::S120, self.place_of(name), title);
            self.cluster_problem(problem.label(format!("at most {nodes} together")));
        }
        is_there
    }

    /// The same, if node 0 is none of them but has a role of its own, such as `the broker`.
    pub fn has_nodes_beside(&self, role: &str, name: &str, count: u64) -> bool {
        let others = u64::from(self.cluster_size()).saturating_sub(1);
        let is_there = count <= others;
        if !is_there {
            let title = format!("`{name}` has {count} nodes, and there are {others} beside {role}");
            let problem = Problem::error(Code::S120, self.place_of(name), title);
            self.cluster_problem(problem.label(format!("node 0 is {role}")));
        }
        is_there
    }

    /// How many nodes there are; as many as there can be while that is unknown.
    pub(super) fn cluster_size(&self) -> u32 {
        let total = self.cx.total.borrow();
        total.as_ref().map_or(u32::MAX, |total| total.number)
    }

    /// Reports a problem with the number of nodes, and says where that comes from.
    pub(super) fn cluster_problem(&self, mut problem: Problem) {
        if let Some(total) = &*self.cx.total.borrow() {
            problem = problem.also(total.place, format!("{} nodes", total.number));
            let params = self.cx.params.borrow();
            let names = crate::reader::lexemes::names(&total.expression).into_iter();
            for param in names.filter_map(|name| params.get(name)) {
                if let Some(value) = &param.value {
                    let (name, value) = (shown(&param.name), shown(&value.to_string()));
                    problem = problem.also(param.place, format!("because {name} is {value}"));
                }
            }
        }
        self.cx.report(problem);
    }
}

fn read_constructor(f: &mut Fields<'_>) -> Option<NodeSet> {
    let all = f.cluster_size();
    match f.name() {
        "All" => Some(NodeSet::All),
        "First" => {
            f.positional();
            Some(NodeSet::First(f.field("count", whole(0..=all), "how many")))
        }
        "Marked" => {
            f.positional();
            let doc = "who has left this mark of the protocol last when the fault strikes";
            Some(NodeSet::Marked(f.field("name", text(), doc)))
        }
        _ => {
            let count = f.optional("count", whole(0..=all), "how many");
            let doc = "how many, as a share of all nodes";
            let fraction = f.optional("fraction", probability(), doc);
            let except: BTreeSet<NodeId> = f
                .field("except", list(node()), "never these")
                .into_iter()
                .collect();
            let except: Vec<u32> = except.into_iter().map(|node| node.0).collect();
            let free = all - u32::try_from(except.len()).unwrap_or(all);
            match (count, fraction) {
                (Some(count), None) if count > free => {
                    let title = format!("{count} nodes are not to be had: {free} are left");
                    let problem = Problem::error(Code::S120, f.place_of("count"), title);
                    f.cluster_problem(problem.label("too many"));
                    None
                }
                (Some(count), None) => Some(NodeSet::Count { count, except }),
                (None, Some(fraction)) => Some(NodeSet::Fraction { fraction, except }),
                _ => {
                    let place = if count.is_some() {
                        f.place_of("fraction")
                    } else {
                        f.place_of("count")
                    };
                    let problem = Problem::error(
                        Code::S103,
                        place,
                        "`Random` needs either `count` or `fraction`",
                    );
                    f.report(problem.label("one of the two"));
                    None
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim_core::kernel::random::{Key, Purpose};

    #[test]
    fn samples_are_ascending_distinct_and_spare_the_exceptions() {
        let key = Key::new(1, Purpose::Selection);
        let mut hits = [0_u32; 10];
        for run in 0..3000 {
            let set = NodeSet::Count {
                count: 4,
                except: vec![0, 5, 9],
            };
            let nodes: Vec<u32> = set
                .resolve(10, key.at(0, run))
                .into_iter()
                .map(|node| node.0)
                .collect();
            assert_eq!(nodes.len(), 4);
            assert!(nodes.windows(2).all(|pair| pair[0] < pair[1]), "{nodes:?}");
            for node in nodes {
                hits[node as usize] += 1;
            }
        }
        for (node, hits) in hits.into_iter().enumerate() {
            let expected = if [0, 5, 9].contains(&node) {
                0..=0
            } else {
                1550..=1880
            };
            assert!(expected.contains(&hits), "node {node}: {hits} of 3000");
        }
    }

    #[test]
    fn a_share_is_rounded_to_the_nearest_number() {
        let share = |text: &str, nodes| share(text.parse().unwrap(), nodes);
        assert_eq!(share("0.05", 10_000), 500);
        assert_eq!(share("0.5", 3), 2);
        assert_eq!(share("0.4999", 3), 1);
        assert_eq!(share("1", 10_000_000), 10_000_000);
        assert_eq!(share("0", 10), 0);
    }

    #[test]
    fn everybody_can_be_drawn() {
        let draws = Key::new(1, Purpose::Selection).at(0, 0);
        let set = NodeSet::Count {
            count: 10,
            except: vec![],
        };
        assert_eq!(set.resolve(10, draws), NodeSet::All.resolve(10, draws));
    }

    #[test]
    fn size_matches_the_resolved_set() {
        let draws = Key::new(0, Purpose::Selection).at(0, 0);
        let (fraction, except) = (Probability::ratio(1, 2).unwrap(), vec![1, 2, 30]);
        for set in [
            NodeSet::One(3),
            NodeSet::List(vec![1, 4]),
            NodeSet::Range(2, 5),
            NodeSet::All,
            NodeSet::First(4),
            NodeSet::Count {
                count: 9,
                except: except.clone(),
            },
            NodeSet::Fraction { fraction, except },
            NodeSet::Marked("leader".to_owned()),
        ] {
            assert_eq!(set.size(10), set.resolve(10, draws).len() as u64, "{set:?}");
        }
    }
}
