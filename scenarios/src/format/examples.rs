//! Every example of the documentation as a whole scenario, for tests.

use super::read::describe;
use crate::reader::vocabulary::Word;

/// Every example, as the path of its option and a whole scenario for eight nodes; the protocol is `EagerMulticast`.
pub fn examples() -> impl Iterator<Item = (String, String)> {
    let mut told: Vec<&Word> = Vec::new();
    let mut examples = Vec::new();
    for doc in describe(&[]) {
        for option in &doc.options {
            let Some((word, vocabulary)) = doc.word(option) else {
                continue;
            };
            // Several fields offer the same.
            let field = vocabulary.around.replace("..", word.example);
            if !told.iter().any(|known| std::ptr::eq(*known, word)) {
                told.push(word);
                examples.push((
                    format!("{}.{option}", doc.path),
                    scenario(&doc.path, option, field),
                ));
            }
        }
    }
    examples.into_iter()
}

fn scenario(path: &str, option: &str, mut field: String) -> String {
    // The protocol needs more, and says so.
    if matches!(option, "FairLoss" | "Stubborn") {
        field = field.replace("links: ", "links: Weaker(") + ")";
    }
    let (mut work, mut stop) = ("", "");
    if !field.starts_with("workload") {
        work = "    workload: [(at: \"1ms\", node: 0, do: Multicast(\"hello\"))],\n";
    }
    if !field.starts_with("stop") {
        stop = "    stop: (at: \"10s\"),\n";
    }
    let name = path.trim_start_matches("scenario.").replace('.', "-");
    let option = option.replace(['.', '"'], "-");
    format!(
        "Scenario(\n    name: \"{name}-{}\",\n    nodes: 8,\n    protocol: EagerMulticast,\n    {field},\n\
         {work}    expect: [\"always no_creation\"],\n{stop})\n",
        option.trim_matches('-')
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is listed without its meaning is of no use.
    #[test]
    fn all_options_have_a_meaning_and_an_example() {
        let forms_of_nodes = |kind: &str| kind == "nodes" || kind == "list of nodes";
        for doc in describe(&[])
            .iter()
            .filter(|doc| !forms_of_nodes(&doc.kind))
        {
            for option in &doc.options {
                assert!(doc.meaning(option).is_some(), "{}: {option}", doc.path);
                let example = doc.example(option).unwrap();
                assert!(example.contains(option), "{example}");
            }
        }
        assert_eq!(examples().count(), 97);
    }
}
