//! Diagnostics for unknown, duplicate, misnamed and malformed fields.

use kernel::summary::pluralize;

use super::{FieldContext, Fields};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::message_text::{
    join_names, join_names_or_none, join_relevant_names, sanitize_input, synonym,
};
use crate::syntax::raw::RawRon;
use crate::syntax::source_span::SourceSpan;
use crate::syntax::vocabulary::{NOTHING, Vocabulary};

impl<'r> Fields<'r> {
    pub(super) fn report_unused_input(&self) {
        let struct_name = self.name_for_diagnostics();
        for (i, entry) in
            self.entries.iter().enumerate().take_while(|_| !self.cx.is_at_diagnostic_limit())
        {
            if entry.key.is_empty() {
                let title = match self.declared_fields.len() {
                    _ if self.name.is_empty() || !self.display_name.is_empty() => {
                        format!("the fields of {struct_name} need their names")
                    }
                    count => format!("{struct_name} takes {}", pluralize(count as u64, "argument")),
                };
                let diagnostic = Diagnostic::error(Code::S101, entry.value.span, title)
                    .label("unexpected argument");
                self.cx.report(diagnostic.note(format!(
                    "fields of {struct_name}: {}",
                    join_names_or_none(&self.declared_fields)
                )));
                break;
            } else if !self.declared_fields.contains(&entry.key.as_str()) {
                self.report_unknown_field(&struct_name, &entry.key, entry.key_span);
            } else if let Some(first) =
                self.entries[..i].iter().find(|first| first.key == entry.key)
            {
                let subject = format!("`{}`", sanitize_input(&entry.key));
                self.cx.report(Diagnostic::duplicate(&subject, entry.key_span, first.key_span));
            }
        }
        for field_override in &self.overrides {
            let by_position =
                field_override.index().is_some_and(|index| index < self.declared_fields.len());
            if !by_position && !self.declared_fields.contains(&field_override.first_segment()) {
                self.report_unknown_field(
                    &struct_name,
                    field_override.first_segment(),
                    field_override.span(),
                );
            }
        }
    }

    fn report_unknown_field(&self, struct_name: &str, key: &str, span: SourceSpan) {
        let title = format!("{struct_name} has no field `{}`", sanitize_input(key));
        let diagnostic = Diagnostic::error(Code::S101, span, title).label("unknown field");
        // Renaming to a field that is already present is no fix, but a hint about that field still
        // applies.
        let has_hint = synonym(key, &self.declared_fields).is_some_and(|it| it.1.is_some());
        let absent = self.declared_fields.iter().copied().filter(|it| {
            has_hint
                || self.entry(it).is_none()
                || self.overrides.iter().any(|set| set.starts_with(key))
        });
        let diagnostic = diagnostic.suggest(key, absent);
        let fields = join_names_or_none(&self.declared_fields);
        self.cx.report(diagnostic.note(format!(
            "fields of {struct_name}: {fields}   (`stormglass explain {}`)",
            self.path
        )));
    }

    /// Reports a quoted string where a name is expected. If the string contains a valid name, pass
    /// it as `name` to suggest it as the fix.
    pub(crate) fn report_quoted_name(&self, raw: RawRon<'_>, field: &str, name: Option<String>) {
        let title = format!("`{field}` must be a name, not a string");
        let diagnostic = Diagnostic::error(Code::S104, raw.span, title).label("found a string");
        let edits = name.map(|name| (raw.span.range(), name));
        let edits = edits.into_iter().collect();
        self.cx.report(diagnostic.help("remove the quotes", edits));
    }

    /// Returns a note that refers to the documentation of a field.
    pub(super) fn reference_note(&self, field: &str) -> String {
        format!("`stormglass explain {}` shows the syntax", self.child_path(field))
    }

    /// Reports a zero in a field that must be positive.
    pub(crate) fn report_zero(&self, name: &str, reason: &str) {
        let title = format!("`{name}` must be greater than zero");
        let diagnostic = Diagnostic::error(Code::S105, self.span_of(name), title);
        self.report(diagnostic.label(reason));
    }

    /// Reports a name that is not in `names`.
    pub(crate) fn report_unknown_name<S: AsRef<str>>(
        &self,
        raw: RawRon<'_>,
        field: &str,
        name: &str,
        names: &[S],
        vocabulary: Option<&Vocabulary>,
    ) {
        let names = || names.iter().map(AsRef::as_ref);
        let error = |title: String| Diagnostic::error(Code::S102, raw.opening_span(), title);
        if names().any(str::is_empty) {
            // An anonymous struct is expected. Only the top-level struct may be named.
            let diagnostic = match names().find(|name| !name.is_empty()) {
                Some(expected_name) => {
                    let edits = vec![(raw.opening_span().range(), expected_name.to_owned())];
                    error(format!("a {field} cannot be named `{}`", sanitize_input(name)))
                        .label("unknown name")
                        .help(format!("write `{expected_name}( .. )`"), edits)
                }
                None => error(format!("`{field}` is an anonymous struct"))
                    .label("remove this name")
                    .note(self.reference_note(field)),
            };
            return self.cx.report(diagnostic);
        }
        if name.is_empty() {
            let context = FieldContext { parent: self, name: field, doc: "" };
            let expected = format!("one of {}", join_names(names()));
            return context.report_wrong_type(raw, &expected, "an anonymous struct");
        }
        let vocabulary = vocabulary.unwrap_or(&NOTHING).root();
        let noun = match vocabulary.noun {
            "" => field,
            noun => noun,
        };
        let diagnostic =
            error(format!("unknown {noun} `{}`", sanitize_input(name))).label("unknown name");
        let diagnostic = diagnostic.suggest(name, names());
        let command_hint = match vocabulary.list_command {
            "" => String::new(),
            command => format!("   (`stormglass {command}`)"),
        };
        let note = format!("choose from: {}{command_hint}", join_relevant_names(name, names()));
        self.cx.report(diagnostic.note(note));
    }
}
