//! Node sets: `3`, `[1, 4]`, `0..=3`, `All`, `First(k)`, `Random(count: 2)`.

use std::collections::BTreeSet;

use kernel::id::NodeId;
use kernel::random::{Draws, Probability};
use serde::{Serialize, Serializer};

use crate::syntax::context::Context;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::expr::Value;
use crate::syntax::fields::{FieldContext, Fields};
use crate::syntax::forms::{Leaf, list};
use crate::syntax::message_text::{closest_match, join_names, sanitize_input};
use crate::syntax::node_names::{Members, is_valid_name};
use crate::syntax::range::parse_range;
use crate::syntax::raw::{RawRon, ShallowValue};
use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::{integer, probability, text, to_unquoted_ron};
use crate::syntax::serialize::to_line;
use crate::syntax::source_span::SourceSpan;
use crate::syntax::vocabulary::{NOTHING, Vocabulary};
use crate::values::reduce::{Reduce, Selector};

/// Maximum number of nodes in a cluster.
pub const NODES_MAX: u64 = 10_000_000;

/// A set of nodes, as specified in a scenario.
#[derive(Clone, Debug, PartialEq, derive_more::Display)]
#[display("{}", to_line(self))]
pub enum NodeSet {
    /// One node.
    One(u32),
    /// An explicit list, sorted and without duplicates.
    List(Vec<u32>),
    /// An inclusive range.
    Range(u32, u32),
    /// Every node.
    All,
    /// The first `k` nodes.
    First(u32),
    /// A fixed number of nodes, sampled randomly in each run.
    Count {
        /// The number of nodes to sample.
        count: u32,
        /// The nodes to exclude, in ascending order.
        except: Vec<u32>,
    },
    /// A fraction of the nodes, sampled randomly in each run. The count is rounded to the nearest
    /// integer, with halves rounded up.
    Fraction {
        /// The fraction of all nodes, including the excluded ones.
        fraction: Probability,
        /// The nodes to exclude, in ascending order.
        except: Vec<u32>,
    },
    /// The node that most recently emitted this mark, such as the current leader. The node is
    /// selected when the fault fires, so this set is valid only in faults.
    Marked(String),
}

impl NodeSet {
    /// Returns the members of the set in ascending order, for a cluster of size `nodes`.
    ///
    /// A random set uses one value from `draws` per member, starting at lane 0. A `Marked` set
    /// resolves to an empty list because its member is not known before the run.
    #[must_use]
    pub fn resolve(&self, nodes: u32, draws: impl FnOnce() -> Draws) -> Vec<NodeId> {
        match self {
            NodeSet::One(node) => vec![NodeId(*node)],
            NodeSet::List(list) => list.iter().copied().map(NodeId).collect(),
            NodeSet::Range(first, last) => (*first..=*last).map(NodeId).collect(),
            NodeSet::All => (0..nodes).map(NodeId).collect(),
            NodeSet::First(count) => (0..*count).map(NodeId).collect(),
            NodeSet::Count { count, except } => sample(nodes, *count, except, draws()),
            NodeSet::Fraction { fraction, except } => {
                sample(nodes, fraction_of(*fraction, nodes), except, draws())
            }
            NodeSet::Marked(_) => Vec::new(),
        }
    }

    /// Returns whether the seed selects the members.
    pub const fn is_random(&self) -> bool {
        matches!(self, NodeSet::Count { .. } | NodeSet::Fraction { .. })
    }

    /// Returns the members as inclusive ranges, or `None` if the set is random or is selected by a
    /// mark.
    pub fn static_ranges(&self, nodes: u32) -> Option<Vec<(u32, u32)>> {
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

    /// Returns the set that a name with these members stands for.
    pub fn from_members(members: &[(u32, u32)]) -> NodeSet {
        match *members {
            [(first, last)] if first == last => NodeSet::One(first),
            [(first, last)] => NodeSet::Range(first, last),
            _ => NodeSet::List(members.iter().map(|(node, _)| *node).collect()),
        }
    }

    /// Returns the length of [`NodeSet::resolve`]'s result without building it.
    pub fn size(&self, nodes: u32) -> u64 {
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
            NodeSet::Fraction { fraction, except } => {
                sampled(fraction_of(*fraction, nodes), except)
            }
            NodeSet::Marked(_) => 0,
        }
    }

    /// Removes a node from the cluster, and decrements the higher IDs. Returns `false` if the set
    /// becomes empty.
    pub(crate) fn remove_node(&mut self, removed: u32) -> bool {
        match *self {
            NodeSet::One(ref mut node) => renumber(node, removed),
            NodeSet::List(ref mut nodes) => {
                nodes.retain_mut(|node| renumber(node, removed));
                !nodes.is_empty()
            }
            NodeSet::Range(first, last) if first == last && first == removed => false,
            NodeSet::Range(first, last) => {
                let first = first - u32::from(removed < first);
                let last = last - u32::from(removed <= last);
                *self = NodeSet::from_members(&[(first, last)]);
                true
            }
            NodeSet::First(ref mut count) => {
                *count -= u32::from(removed < *count);
                *count > 0
            }
            NodeSet::Count { ref mut except, .. } | NodeSet::Fraction { ref mut except, .. } => {
                except.retain_mut(|node| renumber(node, removed));
                true
            }
            NodeSet::All | NodeSet::Marked(_) => true,
        }
    }

    /// Returns the set as an untyped value, which can be a setting of a protocol.
    fn to_ron(&self) -> RonValue {
        let list =
            |nodes: &[u32]| RonValue::List(nodes.iter().copied().map(RonValue::Node).collect());
        let random = |size, except: &[u32]| {
            let mut fields = vec![size];
            if !except.is_empty() {
                fields.push(("except", list(except)));
            }
            RonValue::Struct("Random", fields)
        };
        match self {
            NodeSet::One(node) => RonValue::Node(*node),
            NodeSet::List(nodes) => list(nodes),
            NodeSet::Range(first, last) => RonValue::NodeRange(*first, *last),
            NodeSet::All => RonValue::Tuple("All", Vec::new()),
            NodeSet::First(count) => RonValue::Tuple("First", vec![to_unquoted_ron(count)]),
            NodeSet::Count { count, except } => random(("count", to_unquoted_ron(count)), except),
            NodeSet::Fraction { fraction, except } => {
                random(("fraction", to_unquoted_ron(fraction)), except)
            }
            NodeSet::Marked(name) => RonValue::Tuple("Marked", vec![RonValue::text(name)]),
        }
    }
}

impl Serialize for NodeSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.to_ron().serialize(serializer)
    }
}

/// A set is reduced only to its subsets. A fault with other targets could cause another failure.
impl Reduce for NodeSet {
    fn reduce(&mut self, selector: &mut Selector) {
        match *self {
            NodeSet::All => selector.replace(self, (0..3).map(NodeSet::One)),
            NodeSet::List(ref mut nodes) => match nodes[..] {
                [node] => selector.reset(self, NodeSet::One(node)),
                _ => selector.remove_items(nodes, |_| true),
            },
            NodeSet::Range(first, last) if first < last => {
                let middle = first.midpoint(last);
                let halves = [(first, middle), (middle + 1, last)];
                selector.replace(self, halves.map(|it| NodeSet::from_members(&[it])));
            }
            NodeSet::First(ref mut count) | NodeSet::Count { ref mut count, .. } => {
                count.reduce(selector);
            }
            NodeSet::One(_)
            | NodeSet::Range(..)
            | NodeSet::Fraction { .. }
            | NodeSet::Marked(_) => {}
        }
    }
}

/// Decrements `node` if it is higher than the removed node. Returns `false` if it is that node.
pub(crate) const fn renumber(node: &mut u32, removed: u32) -> bool {
    let is_kept = *node != removed;
    if *node > removed {
        *node -= 1;
    }
    is_kept
}

/// Returns `fraction * nodes`, rounded to the nearest integer.
fn fraction_of(fraction: Probability, nodes: u32) -> u32 {
    if fraction.is_always() {
        return nodes;
    }
    let share = (u128::from(fraction.threshold()) * u128::from(nodes) + (1 << 63)) >> 64;
    u32::try_from(share).unwrap_or(nodes)
}

/// Samples `count` nodes uniformly from those not in `except`. Uses Floyd's algorithm, which needs
/// O(`count`) memory.
fn sample(nodes: u32, count: u32, except: &[u32], draws: Draws) -> Vec<NodeId> {
    let except = &except[..except.partition_point(|node| *node < nodes)];
    let eligible = nodes - u32::try_from(except.len()).unwrap_or(nodes).min(nodes);
    let mut ranks = BTreeSet::new();
    for (lane, top) in (0..).zip(eligible - count.min(eligible)..eligible) {
        let sampled_rank = draws.below(lane, u64::from(top) + 1);
        let sampled_rank = u32::try_from(sampled_rank).unwrap_or(top);
        if !ranks.insert(sampled_rank) {
            ranks.insert(top);
        }
    }
    // A rank is an index among the eligible nodes. Convert it to a node ID by skipping the excluded
    // nodes.
    let mut skipped = 0;
    let mut exclusions = except.iter().peekable();
    let node = |rank: u32| {
        while exclusions.next_if(|excluded| **excluded <= rank + skipped).is_some() {
            skipped += 1;
        }
        NodeId(rank + skipped)
    };
    ranks.into_iter().map(node).collect()
}

/// Examples of each node set syntax, for help text.
const SYNTAX_EXAMPLES: [&str; 7] = [
    "3",
    "[1, 4]",
    "0..=3",
    "All",
    "First(k)",
    "Random(count: 2, except: [0])",
    "Random(fraction: 0.05)",
];

static NODE_SET_VOCABULARY: Vocabulary = Vocabulary { noun: "node set", ..NOTHING };

/// Returns a parser for the ID of an existing node.
#[must_use]
pub fn node() -> Leaf<NodeId> {
    let ron = |node: &NodeId| RonValue::Node(node.0);
    Leaf::new("node", NodeId(0), ron, |field, raw| field.parse_node(raw).map(NodeId))
}

/// Returns a parser for a list item that is the ID of a node or the name of a node set.
fn node_or_name() -> Leaf<Members> {
    let ron = |members: &Members| NodeSet::from_members(members).to_ron();
    Leaf::new("node", Vec::new(), ron, |field, raw| {
        let node = || field.parse_node(raw).map(|node| vec![(node, node)]);
        let members = field.parse_name(raw).unwrap_or_else(node)?;
        let (first, last) = members.first()?;
        field.count_expansion(raw, u64::from(last - first))?;
        Some(members)
    })
}

/// The names of the node set constructors. `Marked` must come last: it is resolved during a run, so
/// [`nodes`] leaves it out.
const CONSTRUCTOR_NAMES: [&str; 4] = ["All", "First", "Random", "Marked"];

/// Returns a parser for a node set, such as `3`, `[1, 4]` or `All`.
#[must_use]
pub fn nodes() -> Leaf<NodeSet> {
    node_set_parser(&CONSTRUCTOR_NAMES[..3])
}

/// Returns a parser for the targets of a fault. It accepts any node set, and also
/// `Marked("leader_elected")`.
pub(crate) fn fault_targets() -> Leaf<NodeSet> {
    let mut leaf = node_set_parser(&CONSTRUCTOR_NAMES);
    let marked = "Marked(\"leader_elected\")".to_owned();
    leaf.notation.options.push(marked);
    leaf
}

fn node_set_parser(names: &'static [&'static str]) -> Leaf<NodeSet> {
    let placeholder = NodeSet::One(0);
    let mut leaf = Leaf::from_node("nodes", placeholder, NodeSet::to_ron, |field, node| {
        let raw = node.raw?;
        if let Some(members) = field.parse_name(raw) {
            return Some(NodeSet::from_members(&members?));
        }
        match raw.parse_shallow() {
            ShallowValue::Struct(..) | ShallowValue::Tuple(..) => {
                let mut read = read_constructor;
                let parsed = field.parent.parse_constructor(
                    field.name,
                    node,
                    names,
                    Some(&NODE_SET_VOCABULARY),
                    &mut read,
                );
                parsed?.0
            }
            ShallowValue::List(items) => {
                let members = |raw| {
                    let range = || field.parse_node_range(raw).map(|range| vec![range]);
                    field.parse_name(raw).unwrap_or_else(range)
                };
                let ranges: Vec<(u32, u32)> =
                    items.into_iter().filter_map(members).flatten().collect();
                if let [(first, last)] = ranges[..]
                    && first < last
                {
                    return Some(NodeSet::Range(first, last));
                }
                let expanded = ranges.iter().filter(|(first, last)| first < last);
                field.count_expansion(
                    raw,
                    expanded.map(|(first, last)| u64::from(last - first) + 1).sum(),
                )?;
                let nodes = ranges.into_iter().flat_map(|(first, last)| first..=last);
                let nodes: BTreeSet<u32> = nodes.collect();
                Some(NodeSet::List(nodes.into_iter().collect()))
            }
            ShallowValue::Number | ShallowValue::Text(_) | ShallowValue::Range => {
                let (first, last) = field.parse_node_range(raw)?;
                Some(if is_range(raw) { NodeSet::Range(first, last) } else { NodeSet::One(first) })
            }
            other => {
                let doc = &SYNTAX_EXAMPLES.join(" · ");
                FieldContext { doc, ..field }.report_wrong_type(
                    raw,
                    "a node set",
                    other.describe(),
                );
                None
            }
        }
    });
    leaf.notation.options = SYNTAX_EXAMPLES.map(str::to_owned).to_vec();
    leaf
}

/// Maximum number of nodes in all ranges that appear inside lists, as in `[0..=9, 20]`. The limit
/// applies to the whole scenario.
const EXPANDED_NODES_MAX: u64 = 1_000_000;

impl<'r> FieldContext<'_, 'r> {
    /// Counts `count` nodes toward [`EXPANDED_NODES_MAX`]. If the total exceeds that limit, reports
    /// an error and returns `None`.
    fn count_expansion(self, raw: RawRon<'_>, count: u64) -> Option<()> {
        let total = self.parent.cx.expanded_nodes.get() + count;
        if total > EXPANDED_NODES_MAX {
            let title =
                format!("ranges inside lists expand to more than {EXPANDED_NODES_MAX} nodes");
            let diagnostic = Diagnostic::error(Code::S004, raw.span, title);
            let help = "use one range per entry, such as `0..=999999`, which has no limit";
            self.parent
                .cx
                .report(diagnostic.label(format!("this list adds {count}")).help(help, Vec::new()));
            return None;
        }
        self.parent.cx.expanded_nodes.set(total);
        Some(())
    }

    /// Parses the name of a node or a node set. Returns `None` if `raw` is not a name, and
    /// `Some(None)` after reporting an error.
    fn parse_name(self, raw: RawRon<'_>) -> Option<Option<Members>> {
        // A shell removes the quotes in `--set faults.0.node="db"`.
        let is_name = |word| {
            !CONSTRUCTOR_NAMES.contains(&word)
                && self.parent.cx.node_names.borrow().all().any(|name| name == word)
        };
        let text = match raw.parse_shallow() {
            ShallowValue::Text(text) => text,
            ShallowValue::Tuple(word, items) if items.is_empty() && is_name(word) => {
                word.to_owned()
            }
            _ => return None,
        };
        let span = raw.content_subspan(&text, 0, text.len());
        Some(match resolve_name(self.parent.cx, &text, span)? {
            Ok(members) => self.count_expansion(raw, members.len() as u64 - 1).map(|()| members),
            Err(diagnostic) => {
                self.parent.cx.report(*diagnostic);
                None
            }
        })
    }

    /// Parses the ID or the name of an existing node.
    fn parse_node(self, raw: RawRon<'r>) -> Option<u32> {
        if let Some(members) = self.parse_name(raw) {
            if let NodeSet::One(node) = NodeSet::from_members(&members?) {
                return Some(node);
            }
            self.report_wrong_type(
                raw,
                "one node",
                "a set; append `.0` to select its first member",
            );
            return None;
        }
        let node = self.read_integer(raw, &(0..=u64::from(u32::MAX)))?;
        self.check_exists(raw, node)
    }

    fn check_exists(self, raw: RawRon<'_>, node: u64) -> Option<u32> {
        let nodes = self.parent.cluster_size();
        if node < u64::from(nodes) {
            return u32::try_from(node).ok();
        }
        let diagnostic =
            Diagnostic::error(Code::S120, raw.span, format!("node {node} does not exist"));
        let label = format!("nodes are numbered 0 to {}", nodes - 1);
        let mut diagnostic = diagnostic.label(label);
        if let Some((first, _)) = range_bounds(raw)
            && node == u64::from(nodes)
        {
            let suggestion = format!("{first}..={}", nodes - 1);
            let help = "ranges include their upper bound";
            diagnostic = diagnostic.help(help, vec![(raw.span.range(), suggestion)]);
        }
        self.parent.report_with_cluster_size(diagnostic);
        None
    }

    /// Evaluates a range whose ends are expressions, such as `"n/2..=n-1"`.
    fn evaluate_range(self, raw: RawRon<'r>, text: &str) -> Option<(u64, u64)> {
        self.parent.cx.check_range_notation(raw.span, text)?;
        let dots = text.find("..=").or_else(|| {
            self.report_wrong_type(raw, "a range with two ends", "only one");
            None
        })?;
        let [first, last] = [0..dots, dots + "..=".len()..text.len()].map(|part| {
            let value = self.parent.cx.evaluate_part(raw, text, part)?.to_string();
            let report = |_| {
                self.report_wrong_type(
                    raw,
                    "a range of node IDs; `floor` and `ceil` round a number",
                    &sanitize_input(&value),
                )
            };
            value.parse().map_err(report).ok()
        });
        first.zip(last)
    }

    /// Parses a single node or a range of nodes. Returns the inclusive bounds.
    fn parse_node_range(self, raw: RawRon<'r>) -> Option<(u32, u32)> {
        if !is_range(raw) {
            let node = self.parse_node(raw)?;
            return Some((node, node));
        }
        let bounds = match raw.parse_shallow() {
            ShallowValue::Text(text) if range_bounds(raw).is_none() => {
                Some(self.evaluate_range(raw, &text)?)
            }
            _ => range_bounds(raw),
        };
        let Some((first, last)) = bounds.filter(|(first, last)| first <= last) else {
            let title = "invalid node range";
            let diagnostic = Diagnostic::error(Code::S105, raw.span, title)
                .label("expected the lowest node, then the highest");
            let edits = range_bounds(raw)
                .map(|(last, first)| (raw.span.range(), format!("{first}..={last}")));
            let edits = edits.into_iter().collect();
            self.parent.cx.report(diagnostic.help("write a range such as `0..=3`", edits));
            return None;
        };
        self.parent.cx.check_range_notation(raw.span, raw.text)?;
        let last = self.check_exists(raw, last)?;
        Some((u32::try_from(first).ok()?, last))
    }
}

fn range_bounds(raw: RawRon<'_>) -> Option<(u64, u64)> {
    parse_range(raw.text.trim_matches('"'))
}

/// Returns whether `raw` is a range: either `0..=3`, or `0-3` in a string or on the command line.
/// `0-3` is not treated as a subtraction because the result would be negative.
fn is_range(raw: RawRon<'_>) -> bool {
    raw.text.contains("..") || range_bounds(raw).is_some()
}

impl Fields<'_> {
    /// Returns whether the cluster has at least `count` nodes. If it has fewer, reports an error on
    /// the field `name`.
    pub fn has_nodes(&self, name: &str, count: u64) -> bool {
        let nodes = self.cluster_size();
        let is_enough = count <= u64::from(nodes);
        if !is_enough {
            let title = format!("`{name}` requires {count} nodes, but the cluster has {nodes}");
            let diagnostic = Diagnostic::error(Code::S120, self.span_of(name), title);
            self.report_with_cluster_size(diagnostic.label(format!("at most {nodes} in total")));
        }
        is_enough
    }

    /// Checks the node count like [`Fields::has_nodes`], but does not count node 0. `role`
    /// describes node 0 in the error message, as in `the broker`.
    pub fn has_nodes_excluding(&self, role: &str, name: &str, count: u64) -> bool {
        let others = u64::from(self.cluster_size()).saturating_sub(1);
        let is_enough = count <= others;
        if !is_enough {
            let title = format!(
                "`{name}` requires {count} nodes, but the cluster has only {others} in addition to \
                 {role}"
            );
            let diagnostic = Diagnostic::error(Code::S120, self.span_of(name), title);
            self.report_with_cluster_size(diagnostic.label(format!("node 0 is {role}")));
        }
        is_enough
    }

    /// Returns the number of nodes, or `u32::MAX` if it is not known yet.
    pub(crate) fn cluster_size(&self) -> u32 {
        let total = self.cx.cluster_size.borrow();
        total.as_ref().map_or(u32::MAX, |total| total.nodes)
    }

    /// Reports a diagnostic that depends on the cluster size, with labels that show where the size
    /// is defined.
    pub(crate) fn report_with_cluster_size(&self, mut diagnostic: Diagnostic) {
        if let Some(total) = &*self.cx.cluster_size.borrow() {
            diagnostic = diagnostic.secondary_label(total.span, format!("{} nodes", total.nodes));
            let params = self.cx.params.borrow();
            let names = crate::syntax::lexer::referenced_names(&total.expression).into_iter();
            for param in names.filter_map(|name| params.get(name)) {
                if let Some(value) = &param.value {
                    let name = sanitize_input(&param.name);
                    let value = sanitize_input(&value.to_string());
                    diagnostic = diagnostic
                        .secondary_label(param.span, format!("because {name} is {value}"));
                }
            }
        }
        self.cx.report(diagnostic);
    }
}

fn read_constructor(f: &mut Fields<'_>) -> Option<NodeSet> {
    let cluster_size = f.cluster_size();
    match f.name() {
        "All" => Some(NodeSet::All),
        "First" => {
            f.omit_names();
            Some(NodeSet::First(f.field("count", integer(0..=cluster_size), "Number of nodes")))
        }
        "Marked" => {
            f.omit_names();
            let doc = "Name of a mark. When the fault fires, it targets the node that most \
                recently emitted this mark.";
            Some(NodeSet::Marked(f.field("name", text(), doc)))
        }
        _ => {
            let count = f.optional("count", integer(0..=cluster_size), "Number of nodes to sample");
            let doc = "Fraction of all nodes to sample";
            let fraction = f.optional("fraction", probability(), doc);
            let except = f.field("except", list(node_or_name()), "Nodes to exclude");
            let except: BTreeSet<u32> =
                except.into_iter().flatten().flat_map(|(first, last)| first..=last).collect();
            let except: Vec<u32> = except.into_iter().collect();
            let eligible =
                cluster_size.saturating_sub(u32::try_from(except.len()).unwrap_or(u32::MAX));
            match (count, fraction) {
                (Some(count), None) if count > eligible => {
                    let title =
                        format!("cannot sample {count} nodes from {eligible} eligible nodes");
                    let diagnostic = Diagnostic::error(Code::S120, f.span_of("count"), title);
                    f.report_with_cluster_size(diagnostic.label("too many"));
                    None
                }
                (Some(count), None) => Some(NodeSet::Count { count, except }),
                (None, Some(fraction)) => Some(NodeSet::Fraction { fraction, except }),
                _ => {
                    let span =
                        if count.is_some() { f.span_of("fraction") } else { f.span_of("count") };
                    let diagnostic = Diagnostic::error(
                        Code::S103,
                        span,
                        "`Random` requires either `count` or `fraction`",
                    );
                    f.report(diagnostic.label("specify exactly one"));
                    None
                }
            }
        }
    }
}

/// Resolves `text`, which is at `span`, as a name or as a parameter whose value is a name. Returns
/// `None` if it is an expression or a range instead.
pub(crate) fn resolve_name(
    cx: &Context<'_>,
    text: &str,
    span: SourceSpan,
) -> Option<Result<Members, Box<Diagnostic>>> {
    let names = cx.node_names.borrow();
    let params = cx.params.borrow();
    names.all().next()?;
    let text = match params.get(text).map(|param| &param.value) {
        Some(Some(Value::Text(name))) => name,
        Some(_) => return None,
        None => text,
    };
    let nodes = cx.cluster_size.borrow().as_ref().map_or(0, |it| it.nodes);
    let error = |title: String| Diagnostic::error(Code::S102, span, title);
    let set = text.split('.').next()?;
    let shown = sanitize_input(text);
    let parent = if set == text { None } else { names.lookup(set, nodes) };
    let diagnostic = match (names.lookup(text, nodes), parent) {
        (Some(members), _) if !members.is_empty() => return Some(Ok(members)),
        (Some(_), _) => error(format!("region `{shown}` has no nodes")).label("empty region"),
        (None, Some(members)) => {
            let size = NodeSet::from_members(&members).size(nodes);
            error(format!("no node is named `{shown}`"))
                .label(format!("`{set}` has size {size}, and indices start at 0"))
        }
        (None, None) => {
            // An expression such as `n-1` has the syntax of a name.
            let operand = set.split('-').next()?;
            if !is_valid_name(set) || operand == "n" || params.get(operand).is_some() {
                return None;
            }
            let member = &text[set.len()..];
            let mut diagnostic = error(format!("no node is named `{shown}`")).label("unknown name");
            if let Some(name) = closest_match(set, names.all().chain(params.names())) {
                let edits = vec![(span.range(), format!("{name}{member}"))];
                diagnostic = diagnostic
                    .help(format!("did you mean `{name}{}`?", sanitize_input(member)), edits);
            }
            diagnostic.note(format!("names: {}", join_names(names.all())))
        }
    };
    Some(Err(Box::new(diagnostic)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::random::{DrawKey, Purpose};

    #[test]
    fn samples_are_sorted_distinct_and_skip_excluded_nodes() {
        let key = DrawKey::new(1, Purpose::Selection);
        let mut hits = [0_u32; 10];
        for run in 0..3000 {
            let set = NodeSet::Count { count: 4, except: vec![0, 5, 9] };
            let nodes: Vec<u32> =
                set.resolve(10, || key.at(0, run)).into_iter().map(|node| node.0).collect();
            assert_eq!(nodes.len(), 4);
            assert!(nodes.windows(2).all(|pair| pair[0] < pair[1]), "{nodes:?}");
            for node in nodes {
                hits[node as usize] += 1;
            }
        }
        for (node, hits) in hits.into_iter().enumerate() {
            let expected = if [0, 5, 9].contains(&node) { 0..=0 } else { 1550..=1880 };
            assert!(expected.contains(&hits), "node {node}: {hits} of 3000");
        }
    }

    #[test]
    fn fraction_is_rounded_to_nearest_integer() {
        let share = |text: &str, nodes| fraction_of(text.parse().unwrap(), nodes);
        assert_eq!(share("0.05", 10_000), 500);
        assert_eq!(share("0.5", 3), 2);
        assert_eq!(share("0.4999", 3), 1);
        assert_eq!(share("1", 10_000_000), 10_000_000);
        assert_eq!(share("0", 10), 0);
    }

    #[test]
    fn sample_can_include_all_nodes() {
        let draws = DrawKey::new(1, Purpose::Selection).at(0, 0);
        let set = NodeSet::Count { count: 10, except: vec![] };
        assert_eq!(set.resolve(10, || draws), NodeSet::All.resolve(10, || draws));
    }

    #[test]
    fn size_matches_the_resolved_set() {
        let draws = DrawKey::new(0, Purpose::Selection).at(0, 0);
        let fraction = Probability::ratio(1, 2).unwrap();
        let except = vec![1, 2, 30];
        for set in [
            NodeSet::One(3),
            NodeSet::List(vec![1, 4]),
            NodeSet::Range(2, 5),
            NodeSet::All,
            NodeSet::First(4),
            NodeSet::Count { count: 9, except: except.clone() },
            NodeSet::Fraction { fraction, except },
            NodeSet::Marked("leader".to_owned()),
        ] {
            assert_eq!(set.size(10), set.resolve(10, || draws).len() as u64, "{set:?}");
        }
    }
}
