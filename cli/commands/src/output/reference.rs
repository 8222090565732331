//! Reference documentation for scenario fields, as printed by `explain` and `list`.

use format::{FaultEnd, FaultStart, FieldDoc, describe, fault_kinds};
use frontend::console::wrap_words;
use registry::Registry;

/// Line width, in columns.
const WIDTH: usize = 100;
/// Maximum number of options that are shown with their arguments in a summary.
const MAX_OPTIONS_WITH_SIGNATURES: usize = 6;

/// Maximum length of a signature that the descriptions in a list of options are aligned with.
const MAX_ALIGNED_SIGNATURE: usize = 60;

/// Fields that set the start and end of any fault.
const COMMON_FAULT_FIELDS: [&str; 6] = ["at", "when", "until", "for", "every", "count"];

/// An index of all scenario fields.
pub struct Reference {
    docs: Vec<FieldDoc>,
    /// Name and description of each protocol.
    protocols: Vec<(&'static str, &'static str)>,
}

/// One entry of a listing: a field's name, description and type.
struct ReferenceEntry {
    name: String,
    description: String,
    /// The type and default, split at the points where a line may wrap.
    type_description: Vec<String>,
}

/// Merges fields with the same path by combining their options. For example, the workload then
/// lists the operations of all protocols.
fn merge_docs(docs: Vec<FieldDoc>) -> Vec<FieldDoc> {
    let mut merged: Vec<FieldDoc> = Vec::new();
    for doc in docs {
        match merged.iter_mut().find(|existing| existing.path == doc.path) {
            Some(existing) => {
                let new_options = doc
                    .options
                    .iter()
                    .filter(|new_options| !existing.options.contains(new_options));
                let new_options: Vec<String> = new_options.cloned().collect();
                existing.options.extend(new_options);
            }
            None => merged.push(doc),
        }
    }
    merged
}

impl Reference {
    /// Builds the index from the declarations of a registry.
    pub fn new(registry: &Registry) -> Reference {
        let entries = registry.entries();
        let info = entries.iter().map(|entry| entry.info);
        Reference {
            docs: merge_docs(describe(entries)),
            protocols: info.map(|info| (info.name, info.description)).collect(),
        }
    }

    /// Returns the description of an option.
    fn option_description(&self, path: &str, option: &str) -> &'static str {
        let protocol = || self.protocols.iter().find(|(name, _)| *name == option);
        self.get(path)
            .and_then(|doc| doc.option_description(option))
            .or_else(|| {
                (path == "scenario.protocol").then(protocol)?.map(|(_, description)| *description)
            })
            .unwrap_or_default()
    }

    /// Returns every field (by path) and option (by name) with its description. Skips
    /// `scenario.protocol` itself.
    pub fn descriptions(&self) -> impl Iterator<Item = (String, &'static str)> {
        let docs = self.docs.iter().filter(|doc| doc.path != "scenario.protocol");
        docs.flat_map(|doc| {
            let options = if !doc.options.is_empty() && self.is_canonical(&doc.path) {
                doc.options.iter()
            } else {
                [].iter()
            };
            let options = options
                .filter_map(|option| Some((option.clone(), doc.option_description(option)?)));
            options.chain([(doc.path.clone(), doc.doc)])
        })
    }

    /// Returns an example of an option.
    fn example(&self, path: &str, option: &str) -> Option<String> {
        self.get(path)?.example(option)
    }

    /// Returns whether `path` is canonical. Among fields that have the same options, the first one
    /// is canonical.
    pub fn is_canonical(&self, path: &str) -> bool {
        let first = |doc: &FieldDoc| self.docs.iter().find(|other| other.has_same_options(doc));
        let first = self.get(path).and_then(first);
        first.is_some_and(|first| first.path == path)
    }

    /// Returns the field at a path.
    pub fn get(&self, path: &str) -> Option<&FieldDoc> {
        self.docs.iter().find(|doc| doc.path == path)
    }

    /// Returns the paths of all fields.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        self.docs.iter().map(|doc| doc.path.as_str())
    }

    /// Returns the fields directly below a path, or the arguments of an option.
    pub fn children<'a>(&'a self, path: &str) -> impl Iterator<Item = &'a FieldDoc> {
        let prefix = format!("{path}.");
        // A protocol's operations belong to the workload, not to its settings.
        let is_protocol = path.starts_with("scenario.protocol.");
        self.docs.iter().filter(move |doc| {
            let rest = doc.path.strip_prefix(&prefix);
            rest.is_some_and(|rest| !(rest.contains('.') || is_protocol && rest == "do"))
        })
    }

    /// Returns the signature of an option, such as `AfterSends(copies)` or
    /// `Crash(node: .., at: ..)`.
    pub fn signature(&self, path: &str, option: &str) -> String {
        let arguments: Vec<String> = self
            .children(&format!("{path}.{option}"))
            .map(|doc| match last_segment(&doc.path) {
                name if doc.omits_name => name.to_owned(),
                name => format!("{name}: .."),
            })
            .collect();
        if arguments.is_empty() {
            option.to_owned()
        } else {
            format!("{option}({})", arguments.join(", "))
        }
    }

    /// Lists the options of a field, one per line. If `verbose` is set, also describes their
    /// arguments.
    pub fn format_options(&self, path: &str, verbose: bool) -> String {
        let options = self.get(path).map_or(&[][..], |doc| &doc.options);
        let signatures: Vec<(String, &String)> = options
            .iter()
            .map(|option| {
                let is_abbreviated =
                    options.len() > MAX_OPTIONS_WITH_SIGNATURES && path == "scenario.faults";
                let signature =
                    if is_abbreviated { option.clone() } else { self.signature(path, option) };
                (signature, option)
            })
            .collect();
        let lengths = signatures.iter().map(|(signature, _)| signature.len());
        let width = lengths.filter(|it| *it <= MAX_ALIGNED_SIGNATURE).max().unwrap_or(0);
        let mut text = String::new();
        for (signature, option) in signatures {
            let description = self.option_description(path, option);
            text.push_str(format!("{signature:<width$}   {description}").trim_end());
            text.push('\n');
            let arguments = self.entries(&format!("{path}.{option}"), "  ");
            if verbose && !arguments.is_empty() {
                text.push_str(&format_entries(&arguments));
                text.push('\n');
            }
        }
        text.truncate(text.trim_end().len());
        text.push('\n');
        text
    }

    /// Describes a field or option. Returns `None` if the path does not exist.
    pub fn describe_path(&self, path: &str) -> Option<String> {
        let inside = self.entries(path, "  ");
        let mut text = match (self.get(path), path.rsplit_once('.')) {
            (Some(doc), _) => self.describe_field(doc),
            (None, Some((field, option))) if self.has_option(field, option) => {
                let description = self.option_description(field, option);
                let signature = wrap_signature(&self.signature(field, option));
                match description {
                    "" => format!("{path}\n{signature}\n"),
                    description => format!("{path}: {description}\n{signature}\n"),
                }
            }
            (None, _) if inside.is_empty() => return None,
            (None, _) => format!("{path}\n"),
        };
        if !inside.is_empty() {
            text.push('\n');
            text.push_str(&format_entries(&inside));
        }
        if let Some((field, option)) = path.rsplit_once('.')
            && let Some(example) = self.example(field, option)
        {
            text.push_str(&format!("\n  example   {example}\n"));
        }
        Some(text)
    }

    /// Describes a field and all of its options.
    fn describe_field(&self, doc: &FieldDoc) -> String {
        let FieldDoc { path, doc: description, options, .. } = doc;
        let kind = self.type_description(doc);
        let is_described = |option: &String| {
            !self.option_description(path, option).is_empty()
                || self.signature(path, option) != *option
        };
        if !options.iter().any(is_described) {
            return match kind.join(" ") {
                kind if kind.is_empty() => format!("{path}: {description}\n"),
                kind => format!("{path}: {description}\n  {kind}\n"),
            };
        }
        let many = match options_prefix(doc) {
            "one of" => "one of".to_owned(),
            prefix => format!("a {prefix}"),
        };
        let default = kind.last().map(String::as_str).unwrap_or_default();
        let mut text = format!("{path}: {description}\n  {many} these; {default}\n\n");
        let many = options.len() > MAX_OPTIONS_WITH_SIGNATURES && path == "scenario.faults";
        for line in self.format_options(path, !many).lines() {
            text.push_str(format!("  {line}").trim_end());
            text.push('\n');
        }
        if many {
            let first_option = options.first().map_or("", String::as_str);
            text.push_str(&format!(
                "\n  `stormglass explain {first_option}` shows the details of one option\n"
            ));
        }
        text
    }

    /// Describes each kind of fault with its specific fields, followed by the common fields.
    pub fn describe_faults(&self) -> String {
        let mut text = String::new();
        for (name, _) in fault_kinds() {
            let path = format!("scenario.faults.{name}");
            let common = |name: &str| COMMON_FAULT_FIELDS.contains(&name.trim());
            let mut specific_entries = Vec::new();
            let mut skipping = false;
            for mut entry in self.entries(&path, "  ") {
                // Fields nested in a common field are indented further.
                let inside = entry.name.starts_with("    ");
                skipping = if inside { skipping } else { common(&entry.name) };
                if !skipping {
                    // The syntax of node sets is the same for all faults, so it is abbreviated.
                    if let Some(form) = entry.type_description.iter().position(|form| form == "3 |")
                    {
                        let default = entry.type_description.pop().unwrap_or_default();
                        entry.type_description.truncate(form);
                        entry.type_description.extend(["nodes;".to_owned(), default]);
                    }
                    specific_entries.push(entry);
                }
            }
            let description = self.option_description("scenario.faults", name);
            let fields =
                self.docs.iter().filter_map(|it| it.path.strip_prefix(&path)?.strip_prefix('.'));
            let fields = Vec::from_iter(fields.filter(|it| !it.contains('.'))).join(", ");
            text.push_str(&format!("{name}({fields})\n  {description}\n"));
            text.push_str(&format_entries(&specific_entries));
            let example = self.example("scenario.faults", name).unwrap_or_default();
            text.push_str(&format!("  example   {example}\n\n"));
        }
        text.push_str("Start, end and repetition of a fault:\n");
        for (name, path) in [("a crash", "Crash"), ("a partition", "Partition")] {
            let common = COMMON_FAULT_FIELDS.into_iter().filter_map(|field| {
                let doc = self.get(&format!("scenario.faults.{path}.{field}"))?;
                Some(ReferenceEntry {
                    name: format!("  {field}"),
                    description: doc.doc.to_owned(),
                    type_description: self.type_description(doc),
                })
            });
            text.push_str(&format!("{name}\n{}", format_entries(&common.collect::<Vec<_>>())));
        }
        text.push_str(
            "Other faults use these fields for the starts and ends that `stormglass list faults` \
             shows.\n",
        );
        text
    }

    /// Returns the name, description, start condition and end condition of each kind of fault.
    pub fn fault_rows(&self) -> impl Iterator<Item = [String; 4]> + '_ {
        fault_kinds().map(|(name, info)| {
            let start_condition = match info.start {
                FaultStart::OnTrigger => "at, when",
                FaultStart::AtTime => "at",
                FaultStart::Simultaneous => "at, when; all nodes together",
                FaultStart::OptionalTrigger => "from the start, at, when",
                FaultStart::OptionalTime => "from the start, at",
            };
            let end_condition = match info.end {
                FaultEnd::Never => "never",
                FaultEnd::Downtime => "for",
                FaultEnd::Instant => "immediately; can repeat",
                FaultEnd::Window => "never, until, for",
                FaultEnd::Required => "until, for; can repeat",
                FaultEnd::Optional | FaultEnd::Restart | FaultEnd::Heal => {
                    "never, until, for; can repeat"
                }
            };
            let description = self.option_description("scenario.faults", name);
            [name, description, start_condition, end_condition].map(str::to_owned)
        })
    }

    /// Returns the paths of an option, such as `scenario.faults.Crash`. If several fields have the
    /// same options, only the canonical field is included.
    pub fn option_paths(&self, option: &str) -> Vec<String> {
        let paths =
            self.paths().filter(|path| self.has_option(path, option) && self.is_canonical(path));
        paths.map(|path| format!("{path}.{option}")).collect()
    }

    /// Returns whether the field at `path` has this option.
    fn has_option(&self, path: &str, option: &str) -> bool {
        self.get(path).is_some_and(|doc| doc.options.iter().any(|existing| existing == option))
    }

    /// Returns the names of the arguments of an option.
    pub fn argument_names(&self, path: &str) -> Vec<&str> {
        self.children(path).map(|doc| last_segment(&doc.path)).collect()
    }

    /// Lists some arguments of an option in two columns. Only a verbose list has more than two
    /// levels.
    pub fn format_arguments(&self, path: &str, names: &[&str], is_verbose: bool) -> String {
        let docs = names.iter().filter_map(|name| self.get(&format!("{path}.{name}")));
        format_entries(&self.entries_of(docs, "  ", if is_verbose { usize::MAX } else { 2 }))
    }

    /// Returns the entries below a path, including the fields of nested structs.
    fn entries(&self, path: &str, indent: &str) -> Vec<ReferenceEntry> {
        self.entries_of(self.children(path), indent, usize::MAX)
    }

    /// Returns the entries of some fields, down to `levels` levels of nesting.
    fn entries_of<'d>(
        &self,
        docs: impl Iterator<Item = &'d FieldDoc>,
        indent: &str,
        levels: usize,
    ) -> Vec<ReferenceEntry> {
        if levels == 0 {
            return Vec::new();
        }
        let below = |path: &str, indent: String, levels| {
            self.entries_of(self.children(path), &indent, levels)
        };
        let mut entries = Vec::new();
        for doc in docs {
            let lists_options = levels > 1
                && doc.path.starts_with("scenario.protocol.")
                && doc.explains_options()
                && !self.is_recursive(doc);
            let mut type_description = self.type_description(doc);
            if lists_options {
                // The options follow as separate entries.
                let default = type_description.pop().unwrap_or_default();
                type_description = vec![format!("{} these;", options_prefix(doc)), default];
            }
            entries.push(ReferenceEntry {
                name: format!("{indent}{}", last_segment(&doc.path)),
                description: doc.doc.to_owned(),
                type_description,
            });
            if lists_options {
                for option in &doc.options {
                    entries.push(ReferenceEntry {
                        name: format!("{indent}  {option}"),
                        description: self.option_description(&doc.path, option).to_owned(),
                        type_description: vec![],
                    });
                    entries.extend(below(
                        &format!("{}.{option}", doc.path),
                        format!("{indent}    "),
                        levels - 2,
                    ));
                }
            }
            if doc.options.is_empty() {
                // Skip fields that were already described at the outer level.
                let is_described = |inner: &ReferenceEntry| {
                    let is_outer_entry = |outer: &ReferenceEntry| {
                        outer.name.trim() == inner.name.trim()
                            && outer.description == inner.description
                    };
                    entries.iter().any(is_outer_entry)
                };
                let inner = below(&doc.path, format!("{indent}  "), levels - 1);
                let inner: Vec<ReferenceEntry> =
                    inner.into_iter().filter(|inner| !is_described(inner)).collect();
                entries.extend(inner);
            }
        }
        entries
    }

    /// Returns whether a field is nested in a field with the same options.
    fn is_recursive(&self, doc: &FieldDoc) -> bool {
        let ancestors = doc.path.match_indices('.').map(|(end, _)| &doc.path[..end]);
        ancestors.filter_map(|path| self.get(path)).any(|outer| outer.has_same_options(doc))
    }

    /// Returns the type of a field, followed by its default.
    fn type_description(&self, doc: &FieldDoc) -> Vec<String> {
        // A struct is described by its fields.
        if doc.kind == "struct" && doc.default.as_deref() == Some("()") {
            return vec![];
        }
        let default = match doc.default.as_deref() {
            None => "required".to_owned(),
            Some("") => "optional".to_owned(),
            Some(default) => format!("default {default}"),
        };
        let mut pieces: Vec<String> = doc
            .options
            .iter()
            .map(|option| {
                if doc.options.len() > MAX_OPTIONS_WITH_SIGNATURES {
                    format!("{option} |")
                } else {
                    format!("{} |", self.signature(&doc.path, option))
                }
            })
            .collect();
        match pieces.last_mut() {
            Some(last) => {
                last.truncate(last.len() - 2);
                last.push(';');
            }
            None => pieces.push(format!("{};", doc.kind)),
        }
        if options_prefix(doc) != "one of" && !doc.options.is_empty() {
            pieces.insert(0, options_prefix(doc).to_owned());
        }
        pieces.push(default);
        pieces
    }
}

/// Returns the words that introduce the options of a field, such as `list of`.
fn options_prefix(doc: &FieldDoc) -> &str {
    match doc.kind.as_str() {
        kind if kind.starts_with("map") => kind,
        kind if kind.starts_with("list") => "list of",
        _ => "one of",
    }
}

/// Indents a signature and wraps it between arguments.
fn wrap_signature(signature: &str) -> String {
    let indent = signature.find('(').map_or(0, |index| index + 1);
    let pieces = wrap_words(signature.split_inclusive(", ").map(str::trim_end), WIDTH - indent);
    let lines = pieces.lines().enumerate();
    let lines = lines.map(|(i, line)| match i {
        0 => format!("  {line}"),
        _ => format!("  {:indent$}{line}", ""),
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Formats entries in two columns.
fn format_entries(entries: &[ReferenceEntry]) -> String {
    let column = entries.iter().map(|entry| entry.name.len()).max().unwrap_or(0);
    let mut text = String::new();
    for ReferenceEntry { name, description, type_description } in entries {
        text.push_str(format!("{name:<column$}  {description}").trim_end());
        text.push('\n');
        if !type_description.is_empty() {
            let pieces = type_description.iter().map(String::as_str);
            for line in wrap_words(pieces, WIDTH.saturating_sub(column)).lines() {
                text.push_str(&format!("{:column$}  {line}\n", ""));
            }
        }
    }
    text
}

fn last_segment(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}
