//! Full-text search over everything that `explain` can describe.

use std::collections::BTreeSet;

use registry::Registry;

use super::terms::TERMS;
use crate::output::catalog::property_listings;
use crate::output::reference::Reference;

/// Maximum number of results per category.
const MAX_RESULTS: usize = 8;

/// Maximum length of a description in a result, in characters.
const MAX_DESCRIPTION: usize = 80;

/// Common terms, and the words that the documentation uses for the same topic.
const SYNONYMS: [(&str, &str); 12] = [
    ("broadcast", "multicast"),
    ("delay", "latency"),
    ("drop", "loss"),
    ("failover", "leader"),
    ("fuzz", "chaos"),
    ("fuzzing", "chaos"),
    ("idempotency", "idempotent"),
    ("linearizable", "linearizability"),
    ("lock", "exclusion"),
    ("mutex", "exclusion"),
    ("pubsub", "subscribe"),
    ("retry", "retries"),
];

/// An item that a search can find.
struct Item {
    name: String,
    description: String,
}

/// Returns the items whose name or description contains every word of the query, by category.
///
/// Returns `None` if nothing matches.
pub(super) fn search(registry: &Registry, reference: &Reference, query: &str) -> Option<String> {
    let query = query.to_lowercase();
    let terms: Vec<&str> = query.split_whitespace().collect();
    let matches = |text: &str| {
        let text = text.to_lowercase();
        !terms.is_empty() && terms.iter().all(|term| contains_term(&text, term))
    };
    let mut output = String::new();
    for (category, mut items) in catalog(registry, reference) {
        let mut seen = BTreeSet::new();
        items.retain(|item| {
            // Several protocols share a setting or a mark.
            let last_segment = item.name.rsplit('.').next().unwrap_or_default().to_owned();
            matches(&format!("{} {}", item.name, item.description))
                && seen.insert((last_segment, item.description.clone()))
        });
        items.sort_by_key(|item| !matches(&item.name));
        let omitted = items.len().saturating_sub(MAX_RESULTS);
        items.truncate(MAX_RESULTS);
        let Some(width) = items.iter().map(|item| item.name.len()).max() else {
            continue;
        };
        output += &format!("{category}\n");
        for Item { name, description } in items {
            output += format!("  {name:width$}  {}", truncate_description(&description)).trim_end();
            output.push('\n');
        }
        if omitted > 0 {
            output += &format!("  ({omitted} more)\n");
        }
    }
    let hint =
        "`stormglass explain NAME` shows the details, and `stormglass run NAME` runs a scenario.";
    (!output.is_empty()).then(|| format!("{output}\n{hint}\n"))
}

/// Returns whether lowercase text contains the term, its singular or a synonym.
fn contains_term(text: &str, term: &str) -> bool {
    let singular = term.strip_suffix('s').filter(|stem| stem.len() > 3 && !stem.ends_with('s'));
    let synonyms = SYNONYMS.iter().filter(|(common, _)| *common == term);
    let mut forms = synonyms.map(|(_, synonym)| *synonym).chain([singular.unwrap_or(term)]);
    // A short term must match at the start of a word, so that "lock" does not match "clock". Longer
    // terms may match anywhere.
    forms.any(|form| {
        text.match_indices(form)
            .any(|(start, _)| form.len() > 5 || !text[..start].ends_with(char::is_alphabetic))
    })
}

fn truncate_description(description: &str) -> String {
    match description.char_indices().nth(MAX_DESCRIPTION) {
        Some((end, _)) => format!("{}…", description[..end].trim_end()),
        None => description.to_owned(),
    }
}

fn catalog(registry: &Registry, reference: &Reference) -> [(&'static str, Vec<Item>); 7] {
    let item = |name: &str, description: &str| Item {
        name: name.to_owned(),
        description: description.to_owned(),
    };
    let entries = registry.entries().iter();
    let protocols = entries.clone().map(|entry| entry.info);
    let protocols =
        protocols.map(|info| item(info.name, &format!("{} ({})", info.description, info.source)));
    let properties = property_listings(registry).into_iter();
    let properties =
        properties.map(|entry_info| item(entry_info.info.name, entry_info.info.description));
    let fields = reference.descriptions().map(|(name, description)| item(&name, description));
    let metrics = registry
        .metrics()
        .into_iter()
        .map(|entry_info| item(entry_info.name, entry_info.description));
    let marks = entries.flat_map(|entry| entry.marks).chain(registry::marks::common());
    let files = registry.library().iter();
    let scenarios =
        files.filter_map(|file| Some(item(file.scenario_name()?, &format::scenario_summary(file))));
    [
        ("protocols", protocols.collect()),
        ("properties", properties.collect()),
        ("terms", TERMS.iter().map(|(name, text)| item(name, text)).collect()),
        ("fields and options", fields.collect()),
        ("metrics", metrics.collect()),
        ("marks", marks.map(|mark| item(mark.name, mark.description)).collect()),
        ("scenarios", scenarios.collect()),
    ]
}
