//! Completion and hover help for the text of a scenario, from the declarations of its fields.
//!
//! The text is usually incomplete while someone types, so this module follows only its brackets and
//! field names.

mod edit;

use std::collections::BTreeSet;
use std::ops::Range;

use kernel::property::PropertyKind;
use registry::metrics::MetricKind;
use registry::{Registry, RegistryEntry};

use crate::syntax::tokens::{Token, Tokens};
use crate::{FieldDoc, describe};

pub(crate) use edit::descend;
pub use edit::{Change, edit, source_of};

/// The path of the top-level struct.
const ROOT: &str = "scenario";

/// A name that is valid at some position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suggestion {
    /// The name as written in a scenario.
    pub name: String,
    /// Whether the name is that of a field, which a colon follows.
    pub is_field: bool,
    /// The type and the default of a field, or the arguments of an option.
    pub detail: String,
    /// The documentation, as Markdown.
    pub description: &'static str,
}

/// The declarations of the scenario language, for the protocols of one registry.
pub struct LanguageService<'a> {
    registry: &'a Registry,
    /// The entries of the registry, with the properties of their default settings.
    protocols: Vec<RegistryEntry>,
    docs: Vec<FieldDoc>,
}

/// A bracket that is open at the cursor.
struct Scope<'t> {
    bracket: u8,
    /// The path of the struct, or of the field that holds the list or the map.
    path: String,
    /// The name of the current field.
    field: Option<&'t str>,
    /// The offset of the bracket.
    start: usize,
    /// The number of items before the current one, and of those without a name.
    position: usize,
    positional: usize,
}

impl<'a> LanguageService<'a> {
    /// Collects the declarations.
    #[must_use]
    pub fn new(registry: &'a Registry) -> Self {
        let protocols = registry.entries().iter().map(crate::with_default_settings).collect();
        LanguageService { registry, protocols, docs: describe(registry.entries()) }
    }

    /// Returns the byte range of the word at the byte offset `cursor`, and the names that can
    /// replace it.
    #[must_use]
    pub fn complete(&self, text: &str, cursor: usize) -> (Range<usize>, Vec<Suggestion>) {
        let Some((before, after)) = text.split_at_checked(cursor) else {
            return (0..0, Vec::new());
        };
        let is_word = |it: char| it.is_ascii_alphanumeric() || it == '_';
        let word = before.trim_end_matches(is_word).len()
            ..text.len() - after.trim_start_matches(is_word).len();
        let mut suggestions = self.suggest(text, word.start).unwrap_or_default();
        let mut seen = BTreeSet::new();
        suggestions.retain(|it| seen.insert(it.name.clone()));
        (word, suggestions)
    }

    /// Returns the byte range and the documentation of the name at the byte offset `cursor`.
    #[must_use]
    pub fn hover(&self, text: &str, cursor: usize) -> Option<(Range<usize>, Suggestion)> {
        let (word, suggestions) = self.complete(text, cursor);
        let found = suggestions.into_iter().find(|it| it.name == text[word.clone()])?;
        Some((word, found))
    }

    fn suggest(&self, text: &str, start: usize) -> Option<Vec<Suggestion>> {
        // With a placeholder for the word, the last token shows whether the cursor is in a string
        // or a comment.
        let prefix = format!("{}x", &text[..start]);
        let (token, range) =
            Tokens::new(&prefix).last().filter(|(_, range)| range.end == prefix.len())?;
        let protocol = self.protocol(text, start);
        let scope = self.scope(&prefix, protocol)?;
        let path = self.value_path(&scope, protocol);
        if token == Token::Quoted {
            let assertion = prefix.get(range.start + 1..start)?;
            return match &*path {
                "scenario.expect" => Some(assertion_words(protocol?, assertion)),
                "scenario.expect_violation" => Some(Vec::from_iter(properties(protocol?, None))),
                _ => None,
            };
        }
        let mut suggestions = Vec::new();
        if scope.bracket == b'(' && scope.field.is_none() {
            let present = named_arguments(text, scope.start, start);
            let absent = self
                .fields(&scope.path)
                .skip(scope.positional)
                .filter(|(name, _)| !present.contains(name));
            suggestions.extend(absent.map(|(name, doc)| Suggestion {
                name: name.to_owned(),
                is_field: true,
                description: doc.doc,
                detail: match doc.default.as_deref() {
                    None => format!("{}; required", doc.kind),
                    Some("") => format!("{}; optional", doc.kind),
                    Some(value) => format!("{}; default {value}", doc.kind),
                },
            }));
        }
        let unsupported = match protocol {
            Some(protocol) if path == "scenario.faults" => protocol.info.unsupported_faults,
            _ => &[],
        };
        for doc in self.docs.iter().filter(|it| it.path == path) {
            // The options of a node set are examples.
            let names = doc.options.iter().filter_map(|it| it.split('(').next());
            let names = names.filter(|it| {
                it.starts_with(char::is_alphabetic)
                    && unsupported.iter().all(|(name, _)| name != it)
            });
            suggestions.extend(names.map(|name| self.describe_option(doc, name)));
        }
        Some(suggestions)
    }

    /// Returns the protocol that the text names last before `cursor`, or else first after it.
    fn protocol(&self, text: &str, cursor: usize) -> Option<&RegistryEntry> {
        let tokens: Vec<Range<usize>> = Tokens::new(text).map(|(_, range)| range).collect();
        let named = tokens.windows(3).filter_map(|it| {
            let [field, colon, value] = [0, 1, 2].map(|index| &text[it[index].clone()]);
            let is_named = |entry: &&RegistryEntry| {
                (field, value) == ("protocol", entry.info.name)
                    || entry.info.shorthand.is_some_and(|it| it.field == field)
            };
            (colon == ":").then(|| Some((it[0].start, self.protocols.iter().find(is_named)?)))?
        });
        named.min_by_key(|(at, _)| (*at > cursor, at.abs_diff(cursor))).map(|(_, entry)| entry)
    }

    /// Returns the innermost bracket that is open at the end of `text`.
    fn scope<'t>(&self, text: &'t str, protocol: Option<&RegistryEntry>) -> Option<Scope<'t>> {
        let mut scopes = Vec::<Scope<'t>>::new();
        let mut previous = "";
        for (token, range) in Tokens::new(text) {
            let word = &text[range.clone()];
            match (token, scopes.last_mut()) {
                (Token::Open(bracket), outer) => {
                    let path = match outer.map(|it| self.value_path(it, protocol)) {
                        None => ROOT.to_owned(),
                        Some(path) if previous.starts_with(char::is_uppercase) => {
                            self.option_path(&path, previous)
                        }
                        Some(path) => path,
                    };
                    scopes.push(Scope {
                        bracket,
                        path,
                        field: None,
                        start: range.start,
                        position: 0,
                        positional: 0,
                    });
                }
                (Token::Close(_), _) => _ = scopes.pop(),
                (Token::Comma, Some(scope)) => {
                    scope.positional += usize::from(scope.field.take().is_none());
                    scope.position += 1;
                }
                (Token::Word, Some(scope)) if word == ":" => scope.field = Some(previous),
                _ => (),
            }
            previous = word;
        }
        scopes.pop()
    }

    /// Returns the path of the field that declares the current value of a scope. It is empty if
    /// there is none.
    fn value_path(&self, scope: &Scope<'_>, protocol: Option<&RegistryEntry>) -> String {
        let shorthand = protocol.and_then(|it| it.info.shorthand).map(|it| it.field);
        let of_protocol =
            |field| format!("{ROOT}.protocol.{}.{field}", protocol.map_or("", |it| it.info.name));
        match (scope.bracket, &*scope.path, scope.field) {
            (b'[' | b'{', ..) => scope.path.clone(),
            (_, ROOT, Some("variants")) => ROOT.to_owned(),
            (_, ROOT, Some(field)) if Some(field) == shorthand => of_protocol(field),
            (_, "scenario.workload", Some("do")) => of_protocol("do"),
            (_, path, field) => {
                let mut fields = self.fields(path);
                let found = match field {
                    Some(field) => fields.find(|(name, _)| *name == field),
                    None => {
                        let is_constructor = path
                            .rsplit('.')
                            .next()
                            .is_some_and(|it| it.starts_with(char::is_uppercase));
                        if is_constructor && scope.position == scope.positional {
                            fields.nth(scope.position)
                        } else {
                            None
                        }
                    }
                };
                found.map(|(_, doc)| doc.path.clone()).unwrap_or_default()
            }
        }
    }

    /// Returns the path below which the arguments of an option are declared. A recursive type
    /// declares them only once.
    fn option_path(&self, field: &str, option: &str) -> String {
        let own = self.docs.iter().find(|it| it.path == field);
        let alike = self.docs.iter().filter(|it| {
            own.is_some_and(|own| {
                own.has_same_options(it) || own.options == it.options && !it.options.is_empty()
            })
        });
        let mut paths = own.into_iter().chain(alike).map(|it| format!("{}.{option}", it.path));
        paths.find(|path| self.fields(path).next().is_some()).unwrap_or_default()
    }

    /// Returns the fields of a struct or the arguments of an option, each with its name.
    fn fields<'s>(&'s self, path: &'s str) -> impl Iterator<Item = (&'s str, &'s FieldDoc)> {
        self.docs.iter().filter_map(move |doc| {
            let name = doc.path.strip_prefix(path)?.strip_prefix('.')?;
            // The operations of a protocol belong to the workload.
            let is_operation = name == "do" && path.starts_with("scenario.protocol.");
            (!name.contains('.') && !is_operation).then_some((name, doc))
        })
    }

    fn describe_option(&self, field: &FieldDoc, name: &str) -> Suggestion {
        let path = format!("{}.{name}", field.path);
        let arguments: Vec<&str> = self.fields(&path).map(|(name, _)| name).collect();
        let protocol = self
            .registry
            .entries()
            .iter()
            .find(|it| field.path == "scenario.protocol" && it.info.name == name);
        Suggestion {
            name: name.to_owned(),
            is_field: false,
            detail: if arguments.is_empty() {
                String::new()
            } else {
                format!("({})", arguments.join(", "))
            },
            description: protocol
                .map(|it| it.info.description)
                .or(field.option_description(name))
                .unwrap_or_default(),
        }
    }
}

/// Returns the field names in the brackets that open at `start`, except for the one at `cursor`.
fn named_arguments(text: &str, start: usize, cursor: usize) -> Vec<&str> {
    let mut names = Vec::new();
    let mut depth = 0_usize;
    let mut previous = 0..0;
    for (token, range) in
        Tokens::new(&text[start..]).map(|(token, it)| (token, start + it.start..start + it.end))
    {
        match token {
            Token::Open(_) => depth += 1,
            Token::Close(_) if depth == 1 => break,
            Token::Close(_) => depth -= 1,
            _ if depth == 1 && &text[range.clone()] == ":" && previous.start != cursor => {
                names.push(&text[previous])
            }
            _ => (),
        }
        previous = range;
    }
    names
}

fn suggestion(name: &str, detail: &str, description: &'static str) -> Suggestion {
    Suggestion { name: name.to_owned(), is_field: false, detail: detail.to_owned(), description }
}

fn properties(
    protocol: &RegistryEntry,
    kind: Option<PropertyKind>,
) -> impl Iterator<Item = Suggestion> {
    let matching =
        protocol.properties.iter().filter(move |it| kind.is_none_or(|kind| it.kind == kind));
    matching.map(|it| suggestion(it.name, "property", it.description))
}

/// Returns the words that can follow `start`, the beginning of an assertion.
fn assertion_words(protocol: &RegistryEntry, start: &str) -> Vec<Suggestion> {
    let keywords =
        |names: &[&str]| Vec::from_iter(names.iter().map(|it| suggestion(it, "keyword", "")));
    let marks = || {
        protocol
            .marks
            .iter()
            .chain(registry::marks::common())
            .map(|it| suggestion(it.name, "mark", it.description))
    };
    let metrics = |is_scalar: Option<bool>| {
        let all = registry::metrics::available_metrics(protocol.metrics.clone());
        all.filter(move |it| {
            is_scalar.is_none_or(|is_scalar| is_scalar == (it.kind == MetricKind::Scalar))
        })
        .map(|it| suggestion(it.name, "metric", it.description))
    };
    let start =
        start.strip_prefix("for ").and_then(|it| it.split_once(':')).map_or(start, |it| it.1);
    let words = Vec::from_iter(
        start.split(|it: char| it.is_whitespace() || it == '(').filter(|it| !it.is_empty()),
    );
    match (&words[..], start.trim_end().ends_with('(')) {
        ([], _) => {
            let first = keywords(&[
                "always",
                "eventually",
                "sometimes",
                "node",
                "every",
                "some",
                "no",
                "mean",
                "min",
                "max",
                "p50",
                "p99",
                "count",
                "recovery",
            ]);
            first.into_iter().chain(metrics(Some(true))).collect()
        }
        (["always"], _) => properties(protocol, Some(PropertyKind::Safety)).collect(),
        (["eventually"], _) => properties(protocol, Some(PropertyKind::Liveness)).collect(),
        (["sometimes"], _) => marks().chain(properties(protocol, None)).collect(),
        (["eventually", _], _) => keywords(&["within"]),
        (["every" | "some" | "no"], _) => keywords(&["node"]),
        (["node" | "every" | "some" | "no", _], _) => keywords(&["outputs"]),
        ([.., "count"], true) => marks().collect(),
        (["recovery"], true) => metrics(None).collect(),
        ([.., "messages" | "bytes" | "sends"], true) => protocol
            .message_kinds()
            .into_iter()
            .flatten()
            .map(|it| suggestion(it, "message kind", ""))
            .collect(),
        ([_] | ["recovery", _], true) => metrics(Some(false)).collect(),
        _ => Vec::new(),
    }
}
