//! Expands each example in the field documentation into a complete scenario, for tests.

use crate::read::describe;
use crate::syntax::vocabulary::Word;

/// The options that only servers accept.
pub(crate) const SERVER_OPTIONS: [&str; 4] = ["Kill", "CorruptFile", "FlipBit", "Truncate"];

/// Returns the examples as pairs of an option path and a complete scenario. Each scenario runs
/// `EagerMulticast` on eight nodes. `Kill` is omitted, because that protocol does not support it.
pub fn examples() -> impl Iterator<Item = (String, String)> {
    let mut seen: Vec<&Word> = Vec::new();
    let mut examples = Vec::new();
    for doc in describe(&[]) {
        for option in doc.options.iter().filter(|it| !SERVER_OPTIONS.contains(&it.as_ref())) {
            let Some((word, vocabulary)) = doc.find_option(option) else {
                continue;
            };
            // Several fields can share an option, so emit each example only once.
            let field = vocabulary.example_template.replace("..", word.example);
            if !seen.iter().any(|seen_word| std::ptr::eq(*seen_word, word)) {
                seen.push(word);
                examples.push((
                    format!("{}.{option}", doc.path),
                    build_scenario(&doc.path, option, field),
                ));
            }
        }
    }
    examples.into_iter()
}

fn build_scenario(path: &str, option: &str, mut field: String) -> String {
    // The example's protocol requires reliable links, so weaker links must be wrapped in `Weaker`.
    if matches!(option, "FairLoss" | "Stubborn") {
        field = field.replace("links: ", "links: Weaker(") + ")";
    }
    // It also needs a complete graph, or routing.
    if field.starts_with("topology") {
        field += ",\n    routing: Flooding";
    }
    let mut workload = "";
    let mut stop = "";
    if !field.starts_with("workload") {
        workload = "    workload: [(at: \"1ms\", node: 0, do: Multicast(\"hello\"))],\n";
    }
    if !field.starts_with("stop") {
        stop = "    stop: (at: \"10s\"),\n";
    }
    let name = path.trim_start_matches("scenario.").replace('.', "-");
    let option = option.replace(['.', '"'], "-");
    format!(
        "Scenario(\n    name: \"{name}-{}\",\n    nodes: 8,\n    protocol: EagerMulticast,\n    \
         {field},\n\
         {workload}    expect: [\"always no_creation\"],\n\
         {stop})\n",
        option.trim_matches('-')
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An option is useless in the reference unless it has a description and an example.
    #[test]
    fn all_options_have_description_and_example() {
        let is_node_set = |kind: &str| kind == "nodes" || kind == "list of nodes";
        for doc in describe(&[]).iter().filter(|doc| !is_node_set(&doc.kind)) {
            for option in &doc.options {
                assert!(doc.option_description(option).is_some(), "{}: {option}", doc.path);
                let example = doc.example(option).unwrap();
                assert!(example.contains(option), "{example}");
            }
        }
        assert_eq!(examples().count(), 111);
    }
}
