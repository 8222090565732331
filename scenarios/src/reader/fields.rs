//! An open struct: the one place where a field is named, typed, defaulted, checked, recorded and documented.

mod complaints;
mod items;

use super::context::Context;
use super::place::Place;
use super::problem::{Code, Problem};
use super::raw::{Entry, Opened, Origin, Raw};
use super::resolved::Ron;
use super::sets::{Node, Set};
use super::syntax;
use super::variation::{FreeSetting, Variation};
use super::vocabulary::{FieldDoc, Vocabulary};
use super::words::{listed, shown};

/// A struct whose fields are being read; or described, when there is nothing to read.
///
/// [`Fields::field`] names one, what may be written there, and what it means.
pub struct Fields<'r> {
    pub(crate) cx: &'r Context<'r>,
    pub(crate) path: String,
    pub(crate) name: String,
    /// What messages call it, if not by its name: `a scenario`.
    called: String,
    pub(crate) place: Place,
    /// Where to say that something is missing.
    pub(crate) opening: Place,
    pub(crate) shape: Shape<'r>,
    pub(crate) sets: Vec<Set<'r>>,
    pub(crate) positional: bool,
    /// The value is no struct, which is reported already: nothing is missing in it.
    pub(crate) muted: bool,
    pub(crate) known: Vec<&'static str>,
    /// What people write for a field that is called otherwise here: `heal`, and `restart`.
    pub(crate) meant: Vec<(&'static str, &'static str)>,
    pub(crate) resolved: Vec<(&'static str, Ron)>,
}

pub(crate) enum Shape<'r> {
    Named(Vec<Entry<'r>>),
    Items(Vec<Raw<'r>>),
}

/// What a field is taken for when it is not written.
#[derive(Clone, Debug)]
pub(crate) enum Absent {
    Required,
    Default(String),
    Nothing,
}

/// What may be written for a field, as documentation tells it.
#[derive(Clone, Debug)]
pub struct Notation {
    pub(crate) kind: String,
    pub(crate) absent: Absent,
    pub(crate) options: Vec<String>,
    pub(crate) vocabulary: Option<&'static Vocabulary>,
    pub(crate) variation: Option<Variation>,
}

impl Notation {
    /// Of what has to be written, and is no choice.
    pub(crate) fn required(kind: impl Into<String>) -> Notation {
        Notation {
            kind: kind.into(),
            absent: Absent::Required,
            options: Vec::new(),
            vocabulary: None,
            variation: None,
        }
    }

    /// The same, but `default` is taken if nothing is written.
    pub(crate) fn or(self, default: impl Into<String>) -> Notation {
        let absent = Absent::Default(default.into());
        Notation { absent, ..self }
    }
}

impl<'r> Fields<'r> {
    /// `EagerMulticast` of `EagerMulticast(relay: true)`; empty for a bare struct.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Where the whole struct is written.
    #[must_use]
    pub fn place(&self) -> Place {
        self.place
    }

    /// Where a field is written, from its name to its end; the beginning of the struct if it is not.
    #[must_use]
    pub fn place_of(&self, name: &str) -> Place {
        let set = self.sets.iter().rev().find(|set| set.begins_with(name));
        match (set, self.entry(name)) {
            (Some(set), _) => set.place(),
            (None, Some(entry)) => entry.place(),
            (None, None) => self.opening,
        }
    }

    /// Is the field written, or set? Always when describing.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.cx.describing()
            || self.entry(name).is_some()
            || self.sets.iter().any(|set| set.begins_with(name))
    }

    /// Are the fields only being described? Then every value is a stand-in.
    #[must_use]
    pub fn describing(&self) -> bool {
        self.cx.describing()
    }

    /// The arguments are given by position, `Uniform("1ms", "5ms")`, in the order of the calls that follow.
    pub fn positional(&mut self) {
        self.positional = true;
    }

    /// Who writes `other`, which is no field here, means `name`.
    pub(crate) fn meant(&mut self, other: &'static str, name: &'static str) {
        self.meant.push((other, name));
    }

    /// Reports what only the caller can see.
    pub fn report(&self, problem: Problem) {
        if !self.muted {
            self.cx.report(problem);
        }
    }

    /// Fields without anything written.
    fn blank(cx: &'r Context<'r>, path: String, opening: Place) -> Fields<'r> {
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

    /// The outermost struct, which may have a name: `Scenario`.
    pub(crate) fn top(cx: &'r Context<'r>, node: Node<'r>, place: Place, name: &str) -> Fields<'r> {
        let base = Fields::blank(cx, String::new(), place);
        let field = name.to_lowercase();
        // What is none is reported, and nothing is missing in it.
        let mut fields = base
            .open(&field, node, &["", name], None)
            .unwrap_or(Fields {
                muted: true,
                ..base
            });
        fields.called = format!("a {field}");
        fields
    }

    /// The fields of one of the names that the field `name` offers, without anything written.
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

    /// Declares a field, and takes what is written for it. Reports it when it is missing and must not be.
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
            let title = format!("`{}` is missing", name);
            let label = format!("{} needs it", self.itself());
            let note = format!("`{}`: {}", name, doc);
            self.cx.report(
                Problem::error(Code::S103, self.opening, title)
                    .label(label)
                    .note(note),
            );
        }
        node
    }

    /// Named fields where positions are due, or the other way round.
    fn is_misshapen(&self) -> bool {
        match &self.shape {
            Shape::Named(entries) => self.positional && !entries.is_empty(),
            Shape::Items(items) => !self.positional && !items.is_empty(),
        }
    }

    /// The items of a list that has been read, each on one line with every default filled in.
    pub(crate) fn item_lines(&self, name: &str) -> Vec<String> {
        self.recorded(name).map(Ron::item_lines).unwrap_or_default()
    }

    /// The resolved value of a field that has been read.
    pub(crate) fn recorded(&self, name: &str) -> Option<&Ron> {
        self.resolved
            .iter()
            .find(|(known, _)| *known == name)
            .map(|(_, ron)| ron)
    }

    /// Where a field is written, if it is.
    pub(crate) fn written_at(&self, name: &str) -> Option<Place> {
        self.has(name).then(|| self.place_of(name))
    }

    /// Notes the resolved value of a field.
    pub(crate) fn record(&mut self, name: &'static str, ron: Ron) {
        self.resolved.push((name, ron));
    }

    /// Notes what a field says that stands before another one.
    pub(crate) fn record_before(&mut self, other: &str, name: &'static str, ron: Ron) {
        let place = self.resolved.iter().position(|(known, _)| *known == other);
        let place = place.unwrap_or(self.resolved.len());
        self.resolved.insert(place, (name, ron));
    }

    /// How messages call this struct.
    fn itself(&self) -> String {
        match (self.called.as_str(), self.name.as_str()) {
            ("", "") => format!("`{}`", self.path.rsplit('.').next().unwrap_or_default()),
            ("", name) => format!("`{}`", shown(name)),
            (called, _) => called.to_owned(),
        }
    }

    /// After the last field: reports what nobody asked for, and gives the resolved struct.
    pub(crate) fn finish(self) -> Ron {
        if !self.cx.describing() {
            self.leftovers();
        }
        if self.positional || (self.resolved.is_empty() && !self.name.is_empty()) {
            return Ron::Tuple(
                self.name,
                self.resolved.into_iter().map(|(_, ron)| ron).collect(),
            );
        }
        Ron::Struct(self.name, self.resolved)
    }

    pub(crate) fn nested<T>(
        &self,
        name: &str,
        node: Node<'r>,
        called: &str,
        read: impl FnOnce(&mut Fields<'_>) -> T,
    ) -> (T, Ron) {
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
    ) -> Option<(T, Ron)> {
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

    /// Opens a struct with one of `names`; reports what is none.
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
                let title = format!("`{field}` has to be {expected}");
                let problem = Problem::error(Code::S104, raw.place, title)
                    .label(format!("this is {}", other.describe()));
                self.cx
                    .report(problem.note(format!("`stormglass explain {path}` tells more")));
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

/// A field whose value is being read.
#[derive(Clone, Copy)]
pub struct At<'a, 'r> {
    /// The struct that it belongs to.
    pub(crate) f: &'a Fields<'r>,
    pub(crate) name: &'a str,
    pub(crate) doc: &'a str,
}

impl<'r> At<'_, 'r> {
    /// The text of a value that has nothing inside.
    pub(crate) fn nothing_inside(self, node: Node<'r>) -> Option<Raw<'r>> {
        for set in &node.sets {
            let title = format!("`{}` has no field `{}`", self.name, shown(set.first()));
            let problem = Problem::error(Code::S101, set.place(), title);
            self.f.cx.report(problem.label("there is nothing inside"));
        }
        node.raw
    }

    /// Reports a value of the wrong type.
    pub(crate) fn wrong_type(self, raw: Raw<'_>, expected: &str, found: &str) {
        let title = format!("`{}` has to be {expected}", self.name);
        let problem =
            Problem::error(Code::S104, raw.place, title).label(format!("this is {found}"));
        self.report(problem);
    }

    /// Reports a value that is too small or too large.
    pub(crate) fn out_of_range(self, raw: Raw<'_>, found: &str, limits: &str) {
        let title = format!("`{}` is out of range", self.name);
        let label = format!("this is {}, not {limits}", shown(found));
        self.report(Problem::error(Code::S105, raw.place, title).label(label));
    }

    /// Reports a problem, and says what the field means.
    pub(crate) fn report(self, problem: Problem) {
        self.f.cx.report(match self.doc {
            "" => problem,
            doc => problem.note(format!("`{}`: {doc}", self.name)),
        });
    }
}
