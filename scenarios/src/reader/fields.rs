//! Struct parsing. A single call declares a field's name, type, default and documentation, then validates and records
//! its value.

mod complaints;
mod items;

use super::context::Context;
use super::diagnostic::{Code, Diagnostic};
use super::raw::{Entry, Opened, Origin, Raw};
use super::resolved::RonValue;
use super::sets::{Node, Set};
use super::source_span::SourceSpan;
use super::syntax;
use super::variation::{FreeSetting, Variation};
use super::vocabulary::{FieldDoc, Vocabulary};
use super::words::{listed, shown};

/// A struct whose fields are being parsed, or only documented (describe mode).
///
/// [`Fields::field`] declares a field with its name, accepted values and description.
pub struct Fields<'r> {
    pub(crate) cx: &'r Context<'r>,
    pub(crate) path: String,
    pub(crate) name: String,
    /// The name used for the struct in diagnostics, if not its own name: `a scenario`.
    called: String,
    pub(crate) place: SourceSpan,
    /// The span at which missing fields are reported.
    pub(crate) opening: SourceSpan,
    pub(crate) shape: Shape<'r>,
    pub(crate) sets: Vec<Set<'r>>,
    pub(crate) positional: bool,
    /// Whether the value was already reported as not being a struct. Suppresses missing-field errors.
    pub(crate) muted: bool,
    pub(crate) known: Vec<&'static str>,
    /// Commonly guessed field names, each with the actual name to suggest: `heal` and `restart`.
    pub(crate) meant: Vec<(&'static str, &'static str)>,
    pub(crate) resolved: Vec<(&'static str, RonValue)>,
}

pub(crate) enum Shape<'r> {
    Named(Vec<Entry<'r>>),
    Items(Vec<Raw<'r>>),
}

/// The behavior of a field when it is omitted.
#[derive(Clone, Debug)]
pub(crate) enum Absent {
    Required,
    Default(String),
    Nothing,
}

/// The values that a field accepts, as shown in the documentation.
#[derive(Clone, Debug)]
pub struct Notation {
    pub(crate) kind: String,
    pub(crate) absent: Absent,
    pub(crate) options: Vec<String>,
    pub(crate) vocabulary: Option<&'static Vocabulary>,
    pub(crate) variation: Option<Variation>,
}

impl Notation {
    /// Creates the notation of a required field with no named options.
    pub(crate) fn required(kind: impl Into<String>) -> Notation {
        Notation {
            kind: kind.into(),
            absent: Absent::Required,
            options: Vec::new(),
            vocabulary: None,
            variation: None,
        }
    }

    /// Makes the field optional, with the given default.
    pub(crate) fn or(self, default: impl Into<String>) -> Notation {
        let absent = Absent::Default(default.into());
        Notation { absent, ..self }
    }
}

impl<'r> Fields<'r> {
    /// Returns the struct's name, such as `EagerMulticast` in `EagerMulticast(relay: true)`. Empty for an anonymous
    /// struct.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the span of the whole struct.
    #[must_use]
    pub fn place(&self) -> SourceSpan {
        self.place
    }

    /// Returns the span of a field from its name to the end of its value, or the start of the struct if the field is
    /// omitted.
    #[must_use]
    pub fn place_of(&self, name: &str) -> SourceSpan {
        let set = self.sets.iter().rev().find(|set| set.begins_with(name));
        match (set, self.entry(name)) {
            (Some(set), _) => set.place(),
            (None, Some(entry)) => entry.place(),
            (None, None) => self.opening,
        }
    }

    /// Returns whether the field is present in the file or set by an override. Always true in describe mode.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.cx.describing()
            || self.entry(name).is_some()
            || self.sets.iter().any(|set| set.begins_with(name))
    }

    /// Returns whether the fields are only being documented, in which case every value is a placeholder.
    #[must_use]
    pub fn describing(&self) -> bool {
        self.cx.describing()
    }

    /// Declares that the arguments are positional, as in `Uniform("1ms", "5ms")`. They are matched in declaration
    /// order.
    pub fn positional(&mut self) {
        self.positional = true;
    }

    /// Suggests `name` when the input uses the unknown field `other`.
    pub(crate) fn meant(&mut self, other: &'static str, name: &'static str) {
        self.meant.push((other, name));
    }

    /// Reports a diagnostic from the caller's own validation.
    pub fn report(&self, problem: Diagnostic) {
        if !self.muted {
            self.cx.report(problem);
        }
    }

    /// Creates a struct with no input.
    fn blank(cx: &'r Context<'r>, path: String, opening: SourceSpan) -> Fields<'r> {
        Fields {
            cx,
            path,
            name: String::new(),
            called: String::new(),
            place: opening,
            opening,
            shape: Shape::Named(Vec::new()),
            sets: Vec::new(),
            positional: false,
            muted: false,
            known: Vec::new(),
            meant: Vec::new(),
            resolved: Vec::new(),
        }
    }

    /// Opens the top-level struct, which may be named: `Scenario`.
    pub(crate) fn top(
        cx: &'r Context<'r>,
        node: Node<'r>,
        place: SourceSpan,
        name: &str,
    ) -> Fields<'r> {
        let base = Fields::blank(cx, String::new(), place);
        let field = name.to_lowercase();
        // If the value is not a struct, report only that and suppress missing-field errors.
        let mut fields = base
            .open(&field, node, &["", name], None)
            .unwrap_or(Fields {
                muted: true,
                ..base
            });
        fields.called = format!("a {field}");
        fields
    }

    /// Returns the fields of `option`, one of the options of field `name`, with no input.
    pub(crate) fn blank_option(&self, name: &str, option: &str) -> Fields<'r> {
        Fields {
            name: option.to_owned(),
            ..Fields::blank(
                self.cx,
                format!("{}.{option}", self.below(name)),
                self.opening,
            )
        }
    }

    /// Declares a field and returns its input. Reports an error if a required field is missing.
    pub(crate) fn take(
        &mut self,
        name: &'static str,
        notation: Notation,
        doc: &'static str,
    ) -> Node<'r> {
        let index = self.known.len();
        self.known.push(name);
        if let Some(docs) = &self.cx.docs {
            docs.borrow_mut().push(FieldDoc {
                path: self.below(name),
                kind: notation.kind,
                default: match notation.absent {
                    Absent::Required => None,
                    Absent::Default(text) => Some(text),
                    Absent::Nothing => Some(String::new()),
                },
                doc,
                options: notation.options,
                positional: self.positional,
                vocabulary: notation.vocabulary,
            });
            return Node::default();
        }
        let mut node = Node::default();
        match &self.shape {
            Shape::Named(entries) if !self.positional => {
                node.raw = entries
                    .iter()
                    .find(|entry| entry.key == name)
                    .map(|entry| entry.value);
            }
            Shape::Items(items) if self.positional => node.raw = items.get(index).copied(),
            _ if self.is_misshapen() => self.muted = true,
            _ => {}
        }
        for set in &self.sets {
            if set.begins_with(name) || (self.positional && set.index() == Some(index)) {
                node.apply(set.inner());
            }
        }
        if node.is_left_out() {
            node = Node::default();
        }
        if let Some(variation) = notation.variation.filter(|_| !node.is_written()) {
            self.cx.free_settings.borrow_mut().push(FreeSetting {
                parent: self.path.clone(),
                name,
                variation,
            });
        }
        if matches!(notation.absent, Absent::Required) && !node.is_written() && !self.muted {
            let title = format!("missing field `{}`", name);
            let label = format!("required by {}", self.itself());
            let note = format!("`{}`: {}", name, doc);
            self.cx.report(
                Diagnostic::error(Code::S103, self.opening, title)
                    .label(label)
                    .note(note),
            );
        }
        node
    }

    /// Returns whether the input has named fields where positional ones are expected, or vice versa.
    fn is_misshapen(&self) -> bool {
        match &self.shape {
            Shape::Named(entries) => self.positional && !entries.is_empty(),
            Shape::Items(items) => !self.positional && !items.is_empty(),
        }
    }

    /// Returns the items of a parsed list, each formatted on one line with all defaults filled in.
    pub(crate) fn item_lines(&self, name: &str) -> Vec<String> {
        self.recorded(name)
            .map(RonValue::item_lines)
            .unwrap_or_default()
    }

    /// Returns the resolved value of a parsed field.
    pub(crate) fn recorded(&self, name: &str) -> Option<&RonValue> {
        self.resolved
            .iter()
            .find(|(known, _)| *known == name)
            .map(|(_, ron)| ron)
    }

    /// Returns the span of a field, if it is present.
    pub(crate) fn written_at(&self, name: &str) -> Option<SourceSpan> {
        self.has(name).then(|| self.place_of(name))
    }

    /// Records the resolved value of a field.
    pub(crate) fn record(&mut self, name: &'static str, ron: RonValue) {
        self.resolved.push((name, ron));
    }

    /// Records the resolved value of a field, ordered before the field `other`.
    pub(crate) fn record_before(&mut self, other: &str, name: &'static str, ron: RonValue) {
        let place = self.resolved.iter().position(|(known, _)| *known == other);
        let place = place.unwrap_or(self.resolved.len());
        self.resolved.insert(place, (name, ron));
    }

    /// Returns the name used for this struct in diagnostics.
    fn itself(&self) -> String {
        match (self.called.as_str(), self.name.as_str()) {
            ("", "") => format!("`{}`", self.path.rsplit('.').next().unwrap_or_default()),
            ("", name) => format!("`{}`", shown(name)),
            (called, _) => called.to_owned(),
        }
    }

    /// Reports unknown fields and returns the resolved struct. Call this after the last field.
    pub(crate) fn finish(self) -> RonValue {
        if !self.cx.describing() {
            self.leftovers();
        }
        if self.positional || (self.resolved.is_empty() && !self.name.is_empty()) {
            return RonValue::Tuple(
                self.name,
                self.resolved.into_iter().map(|(_, ron)| ron).collect(),
            );
        }
        RonValue::Struct(self.name, self.resolved)
    }

    pub(crate) fn nested<T>(
        &self,
        name: &str,
        node: Node<'r>,
        called: &str,
        read: impl FnOnce(&mut Fields<'_>) -> T,
    ) -> (T, RonValue) {
        let opened = self.open(name, node, &[""], None);
        let mut fields = opened.unwrap_or_else(|| Fields {
            muted: true,
            ..Fields::blank(self.cx, self.below(name), self.opening)
        });
        called.clone_into(&mut fields.called);
        let value = read(&mut fields);
        (value, fields.finish())
    }

    pub(crate) fn constructed<T>(
        &self,
        name: &str,
        node: Node<'r>,
        options: &[&'static str],
        vocabulary: Option<&Vocabulary>,
        read: &mut impl FnMut(&mut Fields<'_>) -> T,
    ) -> Option<(T, RonValue)> {
        node.is_written().then_some(())?;
        let mut fields = self.open(name, node, options, vocabulary)?;
        fields.path = format!("{}.{}", fields.path, fields.name);
        let value = read(&mut fields);
        Some((value, fields.finish()))
    }

    pub(crate) fn below(&self, name: &str) -> String {
        if self.path.is_empty() {
            name.to_owned()
        } else {
            format!("{}.{name}", self.path)
        }
    }

    /// Opens a struct named one of `names`, or reports an error.
    fn open(
        &self,
        field: &str,
        node: Node<'r>,
        names: &[&str],
        vocabulary: Option<&Vocabulary>,
    ) -> Option<Fields<'r>> {
        let base = Fields::blank(self.cx, self.below(field), self.opening);
        let Some(raw) = node.raw else {
            return Some(Fields {
                sets: node.sets,
                ..base
            });
        };
        let plain = vocabulary.map_or("", |vocabulary| vocabulary.plain);
        let (name, shape) = match raw.open() {
            Opened::Struct(name, entries) => (name, Shape::Named(entries)),
            Opened::Tuple(name, items) => (name, Shape::Items(items)),
            Opened::Map(_) if names.contains(&"") && raw.origin == Origin::Written => {
                let shift = |range: std::ops::Range<usize>| raw.inside(range.start, range.end);
                self.cx.report(syntax::curly(raw.text, 0, &shift));
                return None;
            }
            Opened::Text(text) if names.contains(&text.as_str()) && !text.is_empty() => {
                self.no_text(raw, field, Some(text));
                return None;
            }
            Opened::Text(_) if names.contains(&plain) && !plain.is_empty() => {
                (plain, Shape::Items(vec![raw]))
            }
            other => {
                let path = self.below(field);
                let expected = if names.contains(&"") {
                    "a struct, `( .. )`".to_owned()
                } else {
                    format!("one of {}", listed(names))
                };
                let title = format!("`{field}` must be {expected}");
                let problem = Diagnostic::error(Code::S104, raw.place, title)
                    .label(format!("found {}", other.describe()));
                self.cx
                    .report(problem.note(format!("for details, run `stormglass explain {path}`")));
                return None;
            }
        };
        if !names.contains(&name) {
            self.wrong_name(raw, field, name, names, vocabulary);
            return None;
        }
        let opening = if raw.origin == Origin::BuiltIn {
            raw.place
        } else {
            raw.opening()
        };
        Some(Fields {
            name: name.to_owned(),
            place: raw.place,
            opening,
            shape,
            sets: node.sets,
            ..base
        })
    }

    fn entry(&self, name: &str) -> Option<&Entry<'r>> {
        match &self.shape {
            Shape::Named(entries) => entries.iter().find(|entry| entry.key == name),
            Shape::Items(_) => None,
        }
    }
}

/// A field whose value is being parsed.
#[derive(Clone, Copy)]
pub struct At<'a, 'r> {
    /// The enclosing struct.
    pub(crate) f: &'a Fields<'r>,
    pub(crate) name: &'a str,
    pub(crate) doc: &'a str,
}

impl<'r> At<'_, 'r> {
    /// Returns the raw text of a scalar. Reports overrides that address fields inside it.
    pub(crate) fn nothing_inside(self, node: Node<'r>) -> Option<Raw<'r>> {
        for set in &node.sets {
            let title = format!("`{}` has no field `{}`", self.name, shown(set.first()));
            let problem = Diagnostic::error(Code::S101, set.place(), title);
            self.f.cx.report(problem.label("this value has no fields"));
        }
        node.raw
    }

    /// Reports a value of the wrong type.
    pub(crate) fn wrong_type(self, raw: Raw<'_>, expected: &str, found: &str) {
        let title = format!("`{}` must be {expected}", self.name);
        let problem =
            Diagnostic::error(Code::S104, raw.place, title).label(format!("found {found}"));
        self.report(problem);
    }

    /// Reports a value that is too small or too large.
    pub(crate) fn out_of_range(self, raw: Raw<'_>, found: &str, limits: &str) {
        let title = format!("`{}` is out of range", self.name);
        let label = format!("found {}, expected {limits}", shown(found));
        self.report(Diagnostic::error(Code::S105, raw.place, title).label(label));
    }

    /// Reports a diagnostic, with the field's description as a note.
    pub(crate) fn report(self, problem: Diagnostic) {
        self.f.cx.report(match self.doc {
            "" => problem,
            doc => problem.note(format!("`{}`: {doc}", self.name)),
        });
    }
}
