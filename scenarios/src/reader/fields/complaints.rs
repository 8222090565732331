//! Diagnostics for unknown, duplicate, misnamed and malformed fields.

use super::{At, Fields, Shape};
use crate::reader::diagnostic::{Code, Diagnostic};
use crate::reader::raw::Raw;
use crate::reader::source_span::SourceSpan;
use crate::reader::vocabulary::{NOTHING, Vocabulary};
use crate::reader::words::{listed, listed_or_none, shown};

impl<'r> Fields<'r> {
    pub(super) fn leftovers(&self) {
        let itself = self.itself();
        if self.is_misshapen() {
            let (how, names) = if self.positional {
                ("by position", self.known.join(", "))
            } else {
                (
                    "by name",
                    self.known
                        .iter()
                        .map(|name| format!("{name}: .."))
                        .collect::<Vec<_>>()
                        .join(", "),
                )
            };
            let title = format!("{itself} takes its arguments {how}");
            let problem = Diagnostic::error(Code::S104, self.place, title);
            self.cx
                .report(problem.label(format!("write {}({})", self.name, shown(&names))));
            return;
        }
        match &self.shape {
            Shape::Items(items) => {
                if let Some(extra) = items.get(self.known.len()) {
                    let title = format!("{itself} takes {} arguments", self.known.len());
                    self.cx.report(
                        Diagnostic::error(Code::S101, extra.place, title)
                            .label("unexpected argument"),
                    );
                }
            }
            Shape::Named(entries) => {
                for (i, entry) in entries.iter().enumerate() {
                    if self.cx.is_full() {
                        break;
                    }
                    if !self.known.contains(&entry.key.as_str()) {
                        self.unknown(&itself, &entry.key, entry.key_place);
                    } else if let Some(first) =
                        entries[..i].iter().find(|first| first.key == entry.key)
                    {
                        let what = format!("`{}`", shown(&entry.key));
                        let problem = Diagnostic::twice(&what, entry.key_place, first.key_place);
                        self.cx.report(problem);
                    }
                }
            }
        }
        for set in &self.sets {
            let by_position =
                self.positional && set.index().is_some_and(|index| index < self.known.len());
            if !by_position && !self.known.contains(&set.first()) {
                self.unknown(&itself, set.first(), set.place());
            }
        }
    }

    fn unknown(&self, itself: &str, key: &str, place: SourceSpan) {
        let title = format!("{itself} has no field `{}`", shown(key));
        let problem = Diagnostic::error(Code::S101, place, title).label("unknown field");
        let problem = match self.meant.iter().find(|(other, _)| *other == key) {
            Some((_, name)) => problem.suggest(name, [*name]),
            None => problem.suggest(key, self.known.iter().copied()),
        };
        let fields = listed_or_none(&self.known);
        self.cx.report(problem.note(format!(
            "fields of {itself}: {fields}   (`stormglass explain {}`)",
            self.path
        )));
    }

    /// Reports a quoted string where a name is expected. The string may contain a valid name.
    pub(crate) fn no_text(&self, raw: Raw<'_>, field: &str, name: Option<String>) {
        let title = format!("`{field}` must be a name, not a string");
        let problem = Diagnostic::error(Code::S104, raw.place, title).label("found a string");
        let edits = name.map(|name| (raw.place.range(), name));
        let edits = edits.into_iter().collect();
        self.cx.report(problem.help("remove the quotes", edits));
    }

    /// Reports a zero in a field that must be positive.
    pub(crate) fn zero(&self, name: &str, why: &str) {
        let title = format!("`{name}` must be greater than zero");
        let problem = Diagnostic::error(Code::S105, self.place_of(name), title);
        self.report(problem.label(why));
    }

    /// Reports a name that is not in `names`.
    pub(crate) fn wrong_name<S: AsRef<str>>(
        &self,
        raw: Raw<'_>,
        field: &str,
        name: &str,
        names: &[S],
        vocabulary: Option<&Vocabulary>,
    ) {
        let names = || names.iter().map(AsRef::as_ref);
        let error = |title: String| Diagnostic::error(Code::S102, raw.opening(), title);
        if names().any(str::is_empty) {
            // An anonymous struct is expected. Only the top-level struct may be named.
            let problem = match names().find(|name| !name.is_empty()) {
                Some(own) => {
                    let edits = vec![(raw.opening().range(), own.to_owned())];
                    error(format!("a {field} cannot be named `{}`", shown(name)))
                        .label("unknown name")
                        .help(format!("write `{own}( .. )`"), edits)
                }
                None => {
                    error(format!("`{field}` is an anonymous struct")).label("remove this name")
                }
            };
            return self.cx.report(problem);
        }
        if name.is_empty() {
            let at = At {
                f: self,
                name: field,
                doc: "",
            };
            let expected = format!("one of {}", listed(names()));
            return at.wrong_type(raw, &expected, "an anonymous struct");
        }
        let vocabulary = vocabulary.unwrap_or(&NOTHING).root();
        let noun = match vocabulary.noun {
            "" => field,
            noun => noun,
        };
        let problem = error(format!("unknown {noun} `{}`", shown(name))).label("unknown name");
        let problem = problem.suggest(name, names());
        let told_by = match vocabulary.told_by {
            "" => String::new(),
            command => format!("   (`stormglass {command}`)"),
        };
        let note = format!("choose from: {}{told_by}", listed(names()));
        self.cx.report(problem.note(note));
    }
}
