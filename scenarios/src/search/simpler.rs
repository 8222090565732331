//! All ways in which a value can be made a little simpler.

use std::collections::BTreeSet;
use std::ops::Range;

use sim_core::kernel::time::Span;

use super::failure::Failure;
use super::shrink::NODES_MAX;
use super::without_node::WHO;
use crate::format::{Delivery, Expiry, SingleMessage};
use crate::reader::resolved::Ron;

/// Fields of a scenario that are left as they are: what is asked, and of whom.
const KEPT: [&str; 13] = [
    "name",
    "about",
    "params",
    "seed",
    "protocol",
    "links",
    "expect_violation",
    "trace",
    "measure",
    "sweep",
    "topology",
    "routing",
    "stop",
];

/// Of a list that is no longer, each two items are left out together: often one is the answer to the other.
const PAIRS_MAX: usize = 24;

/// Fields that say when a fault is over.
const ENDS: [&str; 5] = ["for", "heal", "restart", "until", "flap"];

/// A way in which a tree can be made simpler. Of a large tree there are many: each says only what is different.
#[derive(Clone, Debug)]
pub(super) struct Change {
    /// The way down from the top: each time the number of the field or of the item.
    path: Vec<usize>,
    edit: Edit,
}

#[derive(Clone, Debug)]
enum Edit {
    /// These fields or items are not there.
    Without(Range<usize>),
    /// These two items are not there, the earlier one first.
    WithoutBoth(usize, usize),
    /// This is there instead.
    Instead(Ron),
}

impl Change {
    /// The tree with this change.
    pub(super) fn of(&self, tree: &Ron) -> Ron {
        let mut tree = tree.clone();
        let mut place = Some(&mut tree);
        for number in &self.path {
            place = place.and_then(|value| match value {
                Ron::Struct(_, fields) => fields.get_mut(*number).map(|(_, value)| value),
                Ron::Tuple(_, items) | Ron::List(items) => items.get_mut(*number),
                _ => None,
            });
        }
        match (place, &self.edit) {
            (Some(value), Edit::Instead(other)) => *value = other.clone(),
            (Some(Ron::Struct(_, fields)), Edit::Without(gone)) => {
                fields.drain(gone.clone());
            }
            (Some(Ron::List(items)), Edit::Without(gone)) => {
                items.drain(gone.clone());
            }
            (Some(Ron::List(items)), Edit::WithoutBoth(first, second)) => {
                items.remove(*second);
                items.remove(*first);
            }
            _ => {}
        }
        tree
    }
}

/// All ways to have one thing less in a scenario, or one thing simpler; the most that can go comes first. Where a figure is too high
/// or too low, those whom it is about stay, and what they are asked for: it would be another figure. Where something did not happen in
/// time, trouble that was over stays so: nobody promises anything to who is down for ever.
pub(super) fn simpler(tree: &Ron, failure: &Failure) -> Vec<Change> {
    let Ron::Struct(_, fields) = tree else {
        return Vec::new();
    };
    let mut all = Changes {
        keeps_ends: failure.is_owed,
        ..Changes::default()
    };
    for (place, (key, value)) in fields.iter().enumerate() {
        let is_measured = failure.is_figure && matches!(*key, "nodes" | "workload");
        // Nobody is in time on a network that stays slow.
        let calms = *key == "timing" && failure.is_owed && has_delays(fields);
        if KEPT.contains(key) || value.is_default() || is_measured || calms {
            continue;
        }
        // Whom a fault befalls is whom it befell: else somebody else would be to blame.
        all.keeps_nodes = *key == "faults";
        all.inside(place, value);
        if !matches!(*key, "nodes" | "expect" | "workload") && !keeps_order(value) {
            all.add(Edit::Without(place..place + 1));
        }
    }
    all.all
}

/// Does the network say how long messages take?
fn has_delays(fields: &[(&'static str, Ron)]) -> bool {
    let network = fields.iter().find(|(key, _)| *key == "network");
    matches!(network, Some((_, Ron::Struct(_, fields)))
        if fields.iter().any(|(key, value)| matches!(*key, "latency" | "between") && !value.is_default()))
}

/// Is this a network that keeps messages in order?
fn keeps_order(network: &Ron) -> bool {
    matches!(network, Ron::Struct(_, fields)
        if fields.iter().any(|(key, value)| *key == "fifo" && !value.is_default()))
}

/// The changes that were found, and where in the tree the search is.
#[derive(Default)]
struct Changes {
    all: Vec<Change>,
    path: Vec<usize>,
    keeps_ends: bool,
    keeps_nodes: bool,
}

impl Changes {
    fn add(&mut self, edit: Edit) {
        let path = self.path.clone();
        self.all.push(Change { path, edit });
    }

    fn inside(&mut self, place: usize, value: &Ron) {
        self.path.push(place);
        // Any change of a job would draw another node for it. So it has to name its node first.
        if matches!(value, Ron::Leaf(name) | Ron::Struct(name, _) if name.starts_with("Random")) {
            self.instead((0..NODES_MAX).map(|node| Ron::Leaf(node.to_string())));
        }
        self.values(value);
        self.path.pop();
    }

    fn values(&mut self, value: &Ron) {
        match value {
            Ron::Leaf(text) => self.instead(leaves(text)),
            Ron::Struct(name, fields) => {
                self.instead(once(name, fields));
                for (place, (key, value)) in fields.iter().enumerate() {
                    // What is asked for means something to people. Without `fifo` another failure may be found, which this network rules out.
                    if value.is_default() || matches!(*key, "do" | "fifo") {
                        continue;
                    }
                    if !(self.keeps_ends && ENDS.contains(key)) {
                        self.add(Edit::Without(place..place + 1));
                    }
                    match self.keeps_nodes && WHO.contains(key) {
                        true => self.fewer_nodes(place, value),
                        false => self.inside(place, value),
                    }
                }
            }
            Ron::List(items) => self.lists(items),
            Ron::Tuple(name, items) if name == "All" && items.is_empty() => {
                self.instead(leaves(name));
            }
            // A delay that is fixed needs no seed.
            Ron::Tuple(name, ends) if name == "Uniform" => {
                let fixed = |end: &Ron| Ron::Tuple("Fixed".to_owned(), vec![end.clone()]);
                self.instead(ends.last().map(fixed));
                self.each(ends);
            }
            Ron::Tuple(_, items) => self.each(items),
            Ron::File(_) | Ron::Map(_) | Ron::Default(_) => {}
        }
    }

    /// Some of the same nodes.
    fn fewer_nodes(&mut self, place: usize, nodes: &Ron) {
        self.path.push(place);
        match nodes {
            Ron::List(items) => self.shorter(items),
            Ron::Leaf(text) if text == "All" => self.instead(leaves(text)),
            _ => {}
        }
        self.path.pop();
    }

    fn instead(&mut self, others: impl IntoIterator<Item = Ron>) {
        for other in others {
            self.add(Edit::Instead(other));
        }
    }

    /// Lists without some of their items, and then with a simpler item.
    fn lists(&mut self, items: &[Ron]) {
        self.shorter(items);
        self.earlier(items);
        self.each(items);
    }

    /// Lists without some of their items, larger pieces first.
    fn shorter(&mut self, items: &[Ron]) {
        // `[0]` is `0`.
        if let [Ron::Leaf(number)] = items
            && number.parse::<u64>().is_ok()
        {
            self.add(Edit::Instead(Ron::Leaf(number.clone())));
        }
        let mut size = items.len();
        while size > 0 {
            for begin in (0..items.len()).step_by(size) {
                self.add(Edit::Without(begin..(begin + size).min(items.len())));
            }
            size /= 2;
        }
        if items.len() <= PAIRS_MAX {
            for second in 0..items.len() {
                for first in 0..second {
                    self.add(Edit::WithoutBoth(first, second));
                }
            }
        }
    }

    /// An earlier message of the same kind in the place of one that arrives, but none that arrives already: it would do so twice.
    fn earlier(&mut self, items: &[Ron]) {
        let read = |item: &Ron| item.line().trim_matches('"').parse::<Delivery>().ok();
        let all: Vec<Option<Delivery>> = items.iter().map(read).collect();
        let arrive: BTreeSet<&SingleMessage> =
            all.iter().flatten().map(|one| &one.message).collect();
        for (place, one) in all.iter().enumerate() {
            let Some(Delivery { message, at }) = one else {
                continue;
            };
            let last = message.number;
            for number in BTreeSet::from([1, last - 1]) {
                let message = SingleMessage {
                    number,
                    ..message.clone()
                };
                if (1..last).contains(&number) && !arrive.contains(&message) {
                    let other = Delivery { message, at: *at };
                    self.path.push(place);
                    self.add(Edit::Instead(Ron::text(&other.to_string())));
                    self.path.pop();
                }
            }
        }
    }

    /// The same items, one of them simpler.
    fn each(&mut self, items: &[Ron]) {
        for (place, item) in items.iter().enumerate() {
            self.inside(place, item);
        }
    }
}

/// What is repeated, a single time.
fn once(name: &str, fields: &[(&'static str, Ron)]) -> Option<Ron> {
    let named = |name: &str| fields.iter().find(|(key, _)| *key == name);
    named("every").filter(|_| named("do").is_some())?;
    let from = named("from").map(|(_, from)| from.clone());
    let at = from.unwrap_or_else(|| Ron::text("0s"));
    let repeated = ["every", "from", "until", "count", "numbered"];
    let others = fields.iter().filter(|(key, _)| !repeated.contains(key));
    let all = std::iter::once(("at", at)).chain(others.cloned());
    Some(Ron::Struct(name.to_owned(), all.collect()))
}

fn leaves(text: &str) -> Vec<Ron> {
    if text == "All" {
        return (0..3).map(|node| Ron::Leaf(node.to_string())).collect();
    }
    if let Ok(number) = text.parse::<u64>() {
        let mut smaller = vec![0, 1, 2, 3, number / 2, number.saturating_sub(1)];
        smaller.retain(|other| *other < number);
        smaller.dedup();
        return smaller
            .into_iter()
            .map(|number| Ron::Leaf(number.to_string()))
            .collect();
    }
    let quoted = text
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'));
    let Some(quoted) = quoted else {
        return Vec::new();
    };
    if let Ok(delivery) = quoted.parse::<Delivery>() {
        let Some(at) = delivery.at else {
            return Vec::new();
        };
        let times = std::iter::once(None).chain(rounder(at).into_iter().map(Some));
        let with = |at| Delivery {
            at,
            ..delivery.clone()
        };
        return times.map(|at| Ron::text(&with(at).to_string())).collect();
    }
    if let Ok(expiry) = quoted.parse::<Expiry>() {
        // No timer runs out before its time, but any may do so later.
        let later = later(expiry.at).into_iter().map(|at| Expiry {
            at,
            ..expiry.clone()
        });
        return later.map(|one| Ron::text(&one.to_string())).collect();
    }
    let Ok(time) = quoted.parse::<Span>() else {
        return Vec::new();
    };
    let zero = (time > Span::ZERO).then_some(Span::ZERO);
    let all = zero.into_iter().chain(rounder(time));
    all.map(|time| Ron::text(&time.to_string())).collect()
}

/// Shorter times with one digit and with two.
fn rounder(time: Span) -> Vec<Span> {
    rounded(time, 2, |nanos, unit| nanos / unit * unit)
}

/// Longer times with one digit, with two and with three.
fn later(time: Span) -> Vec<Span> {
    rounded(time, 3, u64::next_multiple_of)
}

fn rounded(time: Span, most: u32, round: impl Fn(u64, u64) -> u64) -> Vec<Span> {
    let nanos = time.as_nanos();
    let digits = nanos.checked_ilog10().unwrap_or(0);
    let units = (0..most).map(|more| 10_u64.pow(digits.saturating_sub(more)));
    let mut all: Vec<u64> = units.map(|unit| round(nanos, unit)).collect();
    all.retain(|other| *other != nanos);
    all.dedup();
    all.into_iter().map(Span::from_nanos).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(value: Ron) -> Vec<String> {
        let mut changes = Changes::default();
        changes.values(&value);
        let all = changes.all.iter();
        all.map(|change| change.of(&value).line()).collect()
    }

    #[test]
    fn lists_lose_large_pieces_first() {
        let items = ["a", "b", "c", "d"].map(Ron::text);
        let shorter = values(Ron::List(items.to_vec()));
        assert_eq!(shorter[0], "[]");
        assert_eq!(shorter[1..3], [r#"["c", "d"]"#, r#"["a", "b"]"#]);
        // Seven pieces, and six pairs.
        assert_eq!(shorter.len(), 13);
    }

    /// Who has ten thousand messages has tens of thousands of ways to leave some out: none may hold the others.
    #[test]
    fn ways_to_be_simpler_take_little_memory() {
        let items = (0..2_000).map(|item| Ron::text(&format!("0->1 Vote #{item}")));
        let faults = ("faults", Ron::List(items.collect()));
        let tree = Ron::Struct(
            String::new(),
            vec![("nodes", Ron::Leaf("2".to_owned())), faults],
        );
        let all = simpler(&tree, &Failure::named("agreement", false));
        let texts = all.iter().map(|change| match &change.edit {
            Edit::Instead(other) => other.line().len(),
            Edit::Without(_) | Edit::WithoutBoth(..) => 0,
        });
        assert!(all.len() > 3_000 && texts.max() < Some(20));
        assert!(all[2].of(&tree).line().len() < 50);
    }

    /// A message that arrives already would arrive twice.
    #[test]
    fn an_earlier_message_takes_the_place_of_a_later_one_if_it_is_free() {
        let list = |items: &[&str]| Ron::List(items.iter().map(|item| Ron::text(item)).collect());
        let earlier = |items: &[&str]| {
            let others = values(list(items));
            let is_as_long = |other: &&String| other.matches("Vote").count() == items.len();
            others
                .iter()
                .filter(is_as_long)
                .cloned()
                .collect::<Vec<_>>()
        };
        assert_eq!(earlier(&["0->1 Vote #1", "0->1 Vote #2"]), [""; 0]);
        assert_eq!(
            earlier(&["0->1 Vote #2", "0->2 Vote #1"]),
            [r#"["0->1 Vote #1", "0->2 Vote #1"]"#]
        );
    }

    #[test]
    fn a_fault_befalls_whom_it_befell() {
        let node = |text: &str| ("node", Ron::Leaf(text.to_owned()));
        let crash = |text: &str| Ron::List(vec![Ron::Struct("Crash".to_owned(), vec![node(text)])]);
        let others = |text: &str| {
            let tree = Ron::Struct(String::new(), vec![("faults", crash(text))]);
            let all = simpler(&tree, &Failure::named("agreement", false));
            let all = all.iter().map(|change| change.of(&tree).line());
            all.filter(|line| line.contains("node")).collect::<Vec<_>>()
        };
        assert_eq!(others("2"), [""; 0]);
        assert_eq!(others("All").len(), 3);
    }

    #[test]
    fn times_lose_their_digits_and_numbers_get_small() {
        let leaf = |text: &str| values(Ron::Leaf(text.to_owned()));
        assert_eq!(leaf("\"12345us\""), ["\"0s\"", "\"10ms\"", "\"12ms\""]);
        assert_eq!(leaf("7"), ["0", "1", "2", "3", "6"]);
        assert_eq!(
            leaf("\"0->2 Vote #1 at 5100us\""),
            ["\"0->2 Vote #1\"", "\"0->2 Vote #1 at 5ms\""]
        );
        assert!(leaf("\"hello\"").is_empty());
    }
}
