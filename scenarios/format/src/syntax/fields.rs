//! Struct parsing. A single call declares a field's name, type, default and documentation, then
//! validates and records its value.

mod errors;
mod items;

use super::context::Context;
use super::diagnostic::{Code, Diagnostic};
use super::hints::FIELD_EXAMPLES;
use super::message_text::{join_names, sanitize_input};
use super::overrides::{Node, RelativeOverride};
use super::parse_errors;
use super::raw::{Entry, Origin, RawRon, ShallowValue};
use super::resolved::RonValue;
use super::source_span::SourceSpan;
use super::variation::{FreeSetting, Variation};
use super::vocabulary::{FieldDoc, Vocabulary};

pub(super) use items::struct_to_map_edits;

/// The type of a duration field.
pub(super) const DURATION: &str = "duration";

/// A struct whose fields are being parsed. In describe mode, there is no input, and declaring a
/// field only collects its documentation.
///
/// [`Fields::field`] declares a field with its name, accepted values and description.
pub struct Fields<'r> {
    pub(crate) cx: &'r Context<'r>,
    pub(crate) path: String,
    pub(crate) name: &'static str,
    /// The name that diagnostics use for the struct, such as `a scenario`. If empty, they use the
    /// struct's own name.
    display_name: String,
    pub(crate) span: SourceSpan,
    /// The span at which missing fields are reported.
    pub(crate) opening_span: SourceSpan,
    /// The arguments. A positional one has an empty key, until the declaration of a field claims
    /// it.
    pub(crate) entries: Vec<Entry<'r>>,
    pub(crate) overrides: Vec<RelativeOverride<'r>>,
    /// Whether the resolved scenario omits the names of the arguments.
    omits_names: bool,
    /// Whether the value was already reported as not being a struct. Suppresses missing-field
    /// errors.
    pub(crate) suppress_errors: bool,
    pub(crate) declared_fields: Vec<&'static str>,
    pub(crate) resolved: Vec<(&'static str, RonValue)>,
}

/// The behavior of a field when it is omitted.
#[derive(Clone, Debug)]
pub(crate) enum WhenOmitted {
    Required,
    Default(String),
    Unset,
}

/// The values that a field accepts, as shown in the documentation.
#[derive(Clone, Debug)]
pub struct FieldType {
    pub(crate) kind: String,
    pub(crate) when_omitted: WhenOmitted,
    pub(crate) options: Vec<String>,
    pub(crate) vocabulary: Option<&'static Vocabulary>,
    pub(crate) variation: Option<Variation>,
}

impl FieldType {
    /// Creates the type of a required field that has no named options.
    pub(crate) fn required(kind: impl Into<String>) -> FieldType {
        FieldType {
            kind: kind.into(),
            when_omitted: WhenOmitted::Required,
            options: Vec::new(),
            vocabulary: None,
            variation: None,
        }
    }

    /// Creates the type of an optional field that has no default and no named options.
    pub(crate) fn optional(kind: impl Into<String>) -> FieldType {
        FieldType { when_omitted: WhenOmitted::Unset, ..FieldType::required(kind) }
    }

    /// Makes the field optional, with the given default.
    pub(crate) fn or(self, default: impl Into<String>) -> FieldType {
        let when_omitted = WhenOmitted::Default(default.into());
        FieldType { when_omitted, ..self }
    }
}

impl<'r> Fields<'r> {
    /// Returns the struct's name, such as `EagerMulticast` in `EagerMulticast(relay: true)`. Empty
    /// for an anonymous struct.
    #[must_use]
    pub fn name(&self) -> &str {
        self.name
    }

    /// Returns the span of the whole struct.
    #[must_use]
    pub fn span(&self) -> SourceSpan {
        self.span
    }

    /// Returns the span of a field, from its name to the end of its value. If the field is omitted,
    /// returns the span of the start of the struct.
    #[must_use]
    pub fn span_of(&self, name: &str) -> SourceSpan {
        let field_override =
            self.overrides.iter().rev().find(|field_override| field_override.starts_with(name));
        match (field_override, self.entry(name)) {
            (Some(field_override), _) => field_override.span(),
            (None, Some(entry)) => entry.span(),
            (None, None) => self.opening_span,
        }
    }

    /// Returns whether the field is present in the file or set by an override. Always true in
    /// describe mode.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.cx.is_describing()
            || self.entry(name).is_some()
            || self.overrides.iter().any(|field_override| field_override.starts_with(name))
    }

    /// Returns whether the fields are only being documented, in which case every value is a
    /// placeholder.
    #[must_use]
    pub fn is_describing(&self) -> bool {
        self.cx.is_describing()
    }

    /// Declares that the arguments are printed without their names, as in `Send(1, "hello")`. Input
    /// can use either form.
    pub fn omit_names(&mut self) {
        self.omits_names = true;
    }

    /// Reports a diagnostic from the caller's own validation.
    pub fn report(&self, diagnostic: Diagnostic) {
        if !self.suppress_errors {
            self.cx.report(diagnostic);
        }
    }

    /// Creates a struct with no input.
    fn empty(cx: &'r Context<'r>, path: String, opening_span: SourceSpan) -> Fields<'r> {
        Fields {
            cx,
            path,
            name: "",
            display_name: String::new(),
            span: opening_span,
            opening_span,
            entries: Vec::new(),
            overrides: Vec::new(),
            omits_names: false,
            suppress_errors: false,
            declared_fields: Vec::new(),
            resolved: Vec::new(),
        }
    }

    /// Opens the top-level struct, which may have a name such as `Scenario`.
    pub(crate) fn open_top_level(
        cx: &'r Context<'r>,
        node: Node<'r>,
        span: SourceSpan,
        name: &'static str,
    ) -> Fields<'r> {
        let base = Fields::empty(cx, String::new(), span);
        let field = name.to_lowercase();
        // If the value is not a struct, report only that and suppress missing-field errors.
        let mut fields = base
            .open(&field, node, &["", name], None)
            .unwrap_or(Fields { suppress_errors: true, ..base });
        fields.display_name = format!("a {field}");
        fields
    }

    /// Returns an empty struct for `option`, which is an option of the field `name`.
    pub(crate) fn empty_option(&self, name: &str, option: &'static str) -> Fields<'r> {
        Fields {
            name: option,
            ..Fields::empty(
                self.cx,
                format!("{}.{option}", self.child_path(name)),
                self.opening_span,
            )
        }
    }

    /// Returns this struct with further overrides, and without any declared field.
    pub(crate) fn with_overrides(&self, overrides: &[RelativeOverride<'r>]) -> Fields<'r> {
        Fields {
            name: self.name,
            display_name: self.display_name.clone(),
            span: self.span,
            entries: self.entries.clone(),
            overrides: [&self.overrides, overrides].concat(),
            ..Fields::empty(self.cx, self.path.clone(), self.opening_span)
        }
    }

    /// Returns the placeholder that `read` builds for this struct without input. Nothing is
    /// documented or reported.
    pub(crate) fn placeholder<T>(&self, read: impl FnOnce(&mut Fields<'_>) -> T) -> T {
        let cx = Context::new(self.cx.sources, self.span.source, false);
        read(&mut Fields { name: self.name, ..Fields::empty(&cx, String::new(), self.span) })
    }

    /// Declares a field and returns its input. Reports an error if a required field is missing.
    pub(crate) fn take(
        &mut self,
        name: &'static str,
        notation: FieldType,
        doc: &'static str,
    ) -> Node<'r> {
        let index = self.declared_fields.len();
        self.declared_fields.push(name);
        let is_scalable = notation.kind == DURATION
            && matches!(notation.when_omitted, WhenOmitted::Default(_))
            && self.path.starts_with("scenario.protocol");
        if let Some(docs) = &self.cx.docs {
            docs.borrow_mut().push(FieldDoc {
                path: self.child_path(name),
                kind: notation.kind,
                default: match notation.when_omitted {
                    WhenOmitted::Required => None,
                    WhenOmitted::Default(text) => Some(text),
                    WhenOmitted::Unset => Some(String::new()),
                },
                doc,
                options: notation.options,
                omits_name: self.omits_names,
                vocabulary: notation.vocabulary,
            });
            return Node::default();
        }
        // The fields of an anonymous struct and of the scenario itself have no documented order.
        if !self.name.is_empty()
            && self.display_name.is_empty()
            && let Some(argument) = self.entries.iter_mut().find(|it| it.key.is_empty())
        {
            name.clone_into(&mut argument.key);
        }
        let mut node = Node { raw: self.entry(name).map(|it| it.value), overrides: Vec::new() };
        for field_override in &self.overrides {
            if field_override.starts_with(name) || field_override.index() == Some(index) {
                node.apply(field_override.strip_first_segment());
            }
        }
        if node.is_removed() {
            node = Node::default();
        }
        if self.path == "scenario" {
            self.add_example(
                node.raw,
                FIELD_EXAMPLES.iter().find(|it| it.0 == name).map(|it| it.1),
            );
        }
        if (notation.variation.is_some() || is_scalable) && !node.is_specified() {
            self.cx.free_settings.borrow_mut().push(FreeSetting {
                parent: self.path.clone(),
                name,
                variation: notation.variation,
            });
        }
        if matches!(notation.when_omitted, WhenOmitted::Required)
            && !node.is_specified()
            && !self.suppress_errors
        {
            let title = format!("missing field `{}`", name);
            let label = format!("required by {}", self.name_for_diagnostics());
            let note = format!("`{}`: {}", name, doc);
            self.cx.report(
                Diagnostic::error(Code::S103, self.opening_span, title).label(label).note(note),
            );
        }
        node
    }

    /// Returns the resolved value of a parsed field.
    pub(crate) fn resolved_value(&self, name: &str) -> Option<&RonValue> {
        self.resolved.iter().find(|(field_name, _)| *field_name == name).map(|(_, ron)| ron)
    }

    /// Returns the span of a field, if it is present.
    pub(crate) fn span_if_present(&self, name: &str) -> Option<SourceSpan> {
        self.has(name).then(|| self.span_of(name))
    }

    /// Records the resolved value of a field.
    pub(crate) fn record(&mut self, name: &'static str, ron: RonValue) {
        self.resolved.push((name, ron));
    }

    /// Orders the field `name` after all fields declared so far. Use this for a field that must be
    /// parsed early.
    pub(crate) fn move_to_end(&mut self, name: &str) {
        self.declared_fields.sort_by_key(|field| *field == name);
        if let Some(docs) = &self.cx.docs {
            let path = self.child_path(name);
            docs.borrow_mut().sort_by_key(|doc| doc.path.starts_with(&path));
        }
    }

    /// Returns the name used for this struct in diagnostics.
    fn name_for_diagnostics(&self) -> String {
        match (self.display_name.as_str(), self.name) {
            ("", "") => format!("`{}`", self.path.rsplit('.').next().unwrap_or_default()),
            ("", name) => format!("`{}`", sanitize_input(name)),
            (display_name, _) => display_name.to_owned(),
        }
    }

    /// Reports unknown fields and returns the resolved struct. Call this after the last field.
    pub(crate) fn finish(self) -> RonValue {
        if !self.cx.is_describing() {
            self.report_unused_input();
        }
        // After an omitted argument, the others need their names.
        let has_gap = self
            .resolved
            .iter()
            .zip(&self.declared_fields)
            .any(|((name, _), declared)| name != declared);
        if !self.name.is_empty() && (self.omits_names && !has_gap || self.resolved.is_empty()) {
            return RonValue::Tuple(
                self.name,
                self.resolved.into_iter().map(|(_, ron)| ron).collect(),
            );
        }
        RonValue::Struct(self.name, self.resolved)
    }

    /// Sets the example for errors within `raw`.
    fn add_example(&self, raw: Option<RawRon<'_>>, example: Option<&'static str>) {
        let span = raw.filter(|raw| !matches!(raw.origin, Origin::Default)).map(|raw| raw.span);
        self.cx
            .examples
            .borrow_mut()
            .extend(span.zip(example.filter(|it| it.contains(['(', ':']))));
    }

    pub(crate) fn parse_struct<T>(
        &self,
        name: &str,
        node: Node<'r>,
        display_name: &str,
        read: impl FnOnce(&mut Fields<'_>) -> T,
    ) -> (T, RonValue) {
        let opened = self.open(name, node, &[""], None);
        let mut fields = opened.unwrap_or_else(|| Fields {
            suppress_errors: true,
            ..Fields::empty(self.cx, self.child_path(name), self.opening_span)
        });
        display_name.clone_into(&mut fields.display_name);
        let value = read(&mut fields);
        (value, fields.finish())
    }

    pub(crate) fn parse_constructor<T>(
        &self,
        name: &str,
        node: Node<'r>,
        options: &[&'static str],
        vocabulary: Option<&'static Vocabulary>,
        read: &mut impl FnMut(&mut Fields<'_>) -> T,
    ) -> Option<(T, RonValue)> {
        node.is_specified().then_some(())?;
        let raw = node.raw;
        let mut fields = self.open(name, node, options, vocabulary)?;
        let word = vocabulary.and_then(|it| it.find(fields.name()));
        self.add_example(raw, word.map(|(word, _)| word.example));
        fields.path = format!("{}.{}", fields.path, fields.name);
        let value = read(&mut fields);
        Some((value, fields.finish()))
    }

    pub(crate) fn child_path(&self, name: &str) -> String {
        if self.path.is_empty() { name.to_owned() } else { format!("{}.{name}", self.path) }
    }

    /// Prepares to parse `node` as a struct whose name is one of `names`. If `node` is anything
    /// else, reports an error and returns `None`.
    fn open(
        &self,
        field: &str,
        node: Node<'r>,
        names: &[&'static str],
        vocabulary: Option<&Vocabulary>,
    ) -> Option<Fields<'r>> {
        let base = Fields::empty(self.cx, self.child_path(field), self.opening_span);
        let Some(raw) = node.raw else {
            return Some(Fields { overrides: node.overrides, ..base });
        };
        let shorthand = vocabulary.map_or("", |vocabulary| vocabulary.string_shorthand);
        let (name, entries) = match raw.parse_shallow() {
            ShallowValue::Struct(name, entries) => (name, entries),
            ShallowValue::Tuple(name, items) => {
                (name, items.into_iter().map(Entry::positional).collect())
            }
            ShallowValue::Map(_) if names.contains(&"") && raw.origin == Origin::Source => {
                let shift = |range: std::ops::Range<usize>| raw.subspan(range.start, range.end);
                self.cx.report(parse_errors::diagnose_curly_braces(raw.text, 0, &shift));
                return None;
            }
            ShallowValue::Text(text) if names.contains(&text.as_str()) && !text.is_empty() => {
                self.report_quoted_name(raw, field, Some(text));
                return None;
            }
            ShallowValue::Text(_) if names.contains(&shorthand) && !shorthand.is_empty() => {
                (shorthand, vec![Entry::positional(raw)])
            }
            other => {
                let path = self.child_path(field);
                let expected = if names.contains(&"") {
                    "a struct, `( .. )`".to_owned()
                } else if names.contains(&shorthand) {
                    format!("a quoted value with a unit, or one of {}", join_names(names))
                } else {
                    format!("one of {}", join_names(names))
                };
                let title = format!("`{field}` must be {expected}");
                let diagnostic = Diagnostic::error(Code::S104, raw.span, title)
                    .label(format!("found {}", other.describe()));
                self.cx.report(
                    diagnostic.note(format!("for details, run `stormglass explain {path}`")),
                );
                return None;
            }
        };
        let Some(&name) = names.iter().find(|it| **it == name) else {
            self.report_unknown_name(raw, field, name, names, vocabulary);
            return None;
        };
        let opening_span =
            if raw.origin == Origin::Default { raw.span } else { raw.opening_span() };
        Some(Fields {
            name,
            span: raw.span,
            opening_span,
            entries,
            overrides: node.overrides,
            ..base
        })
    }

    fn entry(&self, name: &str) -> Option<&Entry<'r>> {
        self.entries.iter().find(|entry| entry.key == name)
    }
}

/// The context for parsing the value of one field.
#[derive(Clone, Copy)]
pub struct FieldContext<'a, 'r> {
    /// The enclosing struct.
    pub(crate) parent: &'a Fields<'r>,
    pub(crate) name: &'a str,
    pub(crate) doc: &'a str,
}

impl<'r> FieldContext<'_, 'r> {
    /// Returns the raw text of a scalar. A scalar has no fields, so this reports an error for each
    /// override that tries to set one.
    pub(crate) fn expect_scalar(self, node: Node<'r>) -> Option<RawRon<'r>> {
        for field_override in &node.overrides {
            let title = format!(
                "`{}` has no field `{}`",
                self.name,
                sanitize_input(field_override.first_segment())
            );
            let diagnostic = Diagnostic::error(Code::S101, field_override.span(), title);
            self.parent.cx.report(diagnostic.label("this value has no fields"));
        }
        node.raw
    }

    /// Reports a value of the wrong type.
    pub(crate) fn report_wrong_type(self, raw: RawRon<'_>, expected: &str, found: &str) {
        let title = format!("`{}` must be {expected}", self.name);
        let diagnostic =
            Diagnostic::error(Code::S104, raw.span, title).label(format!("found {found}"));
        self.report(diagnostic);
    }

    /// Reports a value that is too small or too large.
    pub(crate) fn report_out_of_range(self, raw: RawRon<'_>, found: &str, limits: &str) {
        let title = format!("`{}` is out of range", self.name);
        let label = format!("found {}, expected {limits}", sanitize_input(found));
        self.report(Diagnostic::error(Code::S105, raw.span, title).label(label));
    }

    /// Reports a diagnostic, with the field's description as a note.
    pub(crate) fn report(self, diagnostic: Diagnostic) {
        self.parent.cx.report(match self.doc {
            "" => diagnostic,
            doc => diagnostic.note(format!("`{}`: {doc}", self.name)),
        });
    }
}
