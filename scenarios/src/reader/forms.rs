//! Forms describe and parse the values that a field accepts: `whole(1..=20).or(3)`, `time()`, `list(text())`.

use super::fields::{Absent, At, Fields, Notation};
use super::raw::{Opened, Origin, Raw};
use super::resolved::RonValue;
use super::sets::Node;
use super::source_span::SourceSpan;
use super::variation::{Variation, Varied};
use super::vocabulary::Vocabulary;

/// A parser for a field's value, together with its documentation.
pub trait Form: Sized {
    /// The parsed value.
    type Value;

    /// Returns the description of the accepted values.
    fn notation(&self) -> Notation;

    /// Parses the input and returns the value and its resolved RON, with all defaults filled in. Returns `None` if the
    /// input is absent or invalid. Invalid input is reported.
    fn read<'r>(&mut self, at: At<'_, 'r>, node: Node<'r>) -> Option<(Self::Value, RonValue)>;

    /// Returns the fallback value for absent or invalid input, and its resolved RON.
    fn instead(&mut self, at: At<'_, '_>) -> (Self::Value, Option<RonValue>);

    /// Wraps the form so that it yields `None` for invalid input.
    fn checked(self) -> Optional<Self> {
        let absent = None;
        Optional { form: self, absent }
    }

    /// Wraps the form so that it also yields the value's source span.
    fn placed(self) -> Placed<Self> {
        Placed(self)
    }

    /// Declares the values, in RON, that `check --vary-settings` samples if a scenario does not set this
    /// field. They must preserve the guarantees of the default, except those named with
    /// [`forfeits`](Varied::forfeits).
    fn vary(self, values: &'static [&'static str]) -> Varied<Self> {
        let variation = Variation::of(values);
        Varied {
            form: self,
            variation,
        }
    }
}

impl Fields<'_> {
    /// Declares and parses a field, given its name, form and description.
    ///
    /// ```ignore
    /// let fanout = args.field("fanout", whole(1..=20).or(3), "Number of peers to gossip to");
    /// let order = args.field("order", one_of([Order::Random, Order::Fixed]), "Order in which peers are selected");
    /// let patience = args.optional("patience", time(), "Response timeout. Default: unlimited.");
    /// ```
    ///
    /// If the field is missing or invalid, this reports an error and returns a placeholder, so that one pass finds all
    /// errors. A scenario with errors is never run.
    pub fn field<F: Form>(
        &mut self,
        name: &'static str,
        mut form: F,
        doc: &'static str,
    ) -> F::Value {
        let notation = form.notation();
        let default = match &notation.absent {
            Absent::Default(text) => Some(text.clone()),
            Absent::Required | Absent::Nothing => None,
        };
        let may_be_absent = matches!(notation.absent, Absent::Nothing);
        let node = self.take(name, notation, doc);
        let is_written = node.is_written();
        let at = At { f: self, name, doc };
        let (value, ron) = match form.read(at, node) {
            Some((value, ron)) => (value, Some(ron)),
            None => form.instead(at),
        };
        if let Some(ron) = ron {
            let is_default = default
                .is_some_and(|text| !is_written || text == ron.line() || text == ron.brief());
            self.record(
                name,
                if is_default {
                    RonValue::Default(Box::new(ron))
                } else if may_be_absent && is_written {
                    ron.chosen()
                } else {
                    ron
                },
            );
        }
        value
    }

    /// Declares and parses an optional field.
    pub fn optional<F: Form>(
        &mut self,
        name: &'static str,
        form: F,
        doc: &'static str,
    ) -> Option<F::Value> {
        let absent = Some(Absent::Nothing);
        self.field(name, Optional { form, absent }, doc)
    }
}

/// A form for a value with no fields, such as a number, a duration or an option name.
pub struct Leaf<T> {
    pub(crate) notation: Notation,
    instead: T,
    ron: Box<dyn Fn(&T) -> RonValue>,
    read: Box<ReadLeaf<T>>,
}

type ReadLeaf<T> = dyn for<'r> Fn(At<'_, 'r>, Node<'r>) -> Option<T>;

impl<T: Clone> Leaf<T> {
    /// Creates a form. `instead` is the placeholder for invalid input, and `ron` converts a value to RON.
    pub(crate) fn new(
        kind: impl Into<String>,
        instead: T,
        ron: impl Fn(&T) -> RonValue + 'static,
        read: impl for<'r> Fn(At<'_, 'r>, Raw<'r>) -> Option<T> + 'static,
    ) -> Leaf<T> {
        Leaf::of_node(kind, instead, ron, move |at, node| {
            read(at, at.nothing_inside(node)?)
        })
    }

    /// Like `new`, but the parser also receives overrides that address parts of the value.
    pub(crate) fn of_node(
        kind: impl Into<String>,
        instead: T,
        ron: impl Fn(&T) -> RonValue + 'static,
        read: impl for<'r> Fn(At<'_, 'r>, Node<'r>) -> Option<T> + 'static,
    ) -> Leaf<T> {
        Leaf {
            notation: Notation::required(kind),
            instead,
            ron: Box::new(ron),
            read: Box::new(read),
        }
    }

    /// Attaches descriptions of the options.
    #[must_use]
    pub fn explained(mut self, words: &'static Vocabulary) -> Leaf<T> {
        self.notation.vocabulary = Some(words);
        self
    }

    /// Sets the default value.
    #[must_use]
    pub fn or(mut self, default: T) -> Leaf<T> {
        self.notation.absent = Absent::Default((self.ron)(&default).line());
        self.instead = default;
        self
    }
}

impl<T: Clone> Form for Leaf<T> {
    type Value = T;

    fn notation(&self) -> Notation {
        self.notation.clone()
    }

    fn read<'r>(&mut self, at: At<'_, 'r>, node: Node<'r>) -> Option<(T, RonValue)> {
        let value = (self.read)(at, node)?;
        let ron = (self.ron)(&value);
        Some((value, ron))
    }

    fn instead(&mut self, _: At<'_, '_>) -> (T, Option<RonValue>) {
        (self.instead.clone(), Some((self.ron)(&self.instead)))
    }
}

/// See [`Fields::optional`] and [`Form::checked`].
#[derive(Debug)]
pub struct Optional<F> {
    form: F,
    /// `None` if the inner form defines the default.
    absent: Option<Absent>,
}

impl<F: Form> Form for Optional<F> {
    type Value = Option<F::Value>;

    fn notation(&self) -> Notation {
        let notation = self.form.notation();
        let absent = self.absent.clone().unwrap_or(notation.absent);
        Notation { absent, ..notation }
    }

    fn read<'r>(&mut self, at: At<'_, 'r>, node: Node<'r>) -> Option<(Self::Value, RonValue)> {
        if self.absent.is_some() && !node.is_written() && !at.f.describing() {
            return None;
        }
        let (value, ron) = self.form.read(at, node)?;
        Some((Some(value), ron))
    }

    fn instead(&mut self, _: At<'_, '_>) -> (Self::Value, Option<RonValue>) {
        (None, None)
    }
}

/// See [`Form::placed`].
#[derive(Debug)]
pub struct Placed<F>(F);

impl<F: Form> Form for Placed<F> {
    type Value = (SourceSpan, F::Value);

    fn notation(&self) -> Notation {
        self.0.notation()
    }

    fn read<'r>(&mut self, at: At<'_, 'r>, node: Node<'r>) -> Option<(Self::Value, RonValue)> {
        let place = node.raw.map_or(at.f.opening, |raw| raw.place);
        let (value, ron) = self.0.read(at, node)?;
        Some(((place, value), ron))
    }

    fn instead(&mut self, at: At<'_, '_>) -> (Self::Value, Option<RonValue>) {
        let (value, ron) = self.0.instead(at);
        ((at.f.opening, value), ron)
    }
}

/// See [`structure`].
pub struct Structure<R> {
    itself: &'static str,
    read: R,
}

/// Returns a form for an anonymous struct that is parsed by `read`. If the struct is omitted, all its fields take their
/// defaults.
pub fn structure<T, R: FnMut(&mut Fields<'_>) -> T>(read: R) -> Structure<R> {
    let itself = "";
    Structure { itself, read }
}

impl<R> Structure<R> {
    /// Sets the name used in diagnostics instead of the field name: `a job of the workload`.
    pub(crate) fn called(self, itself: &'static str) -> Structure<R> {
        Structure { itself, ..self }
    }
}

impl<T, R: FnMut(&mut Fields<'_>) -> T> Form for Structure<R> {
    type Value = T;

    fn notation(&self) -> Notation {
        Notation::required("struct").or("()")
    }

    fn read<'r>(&mut self, at: At<'_, 'r>, node: Node<'r>) -> Option<(T, RonValue)> {
        Some(at.f.nested(at.name, node, self.itself, &mut self.read))
    }

    fn instead(&mut self, at: At<'_, '_>) -> (T, Option<RonValue>) {
        let (value, ron) =
            at.f.nested(at.name, Node::default(), self.itself, &mut self.read);
        (value, Some(ron))
    }
}

/// See [`built`].
pub struct Built<R> {
    names: Vec<&'static str>,
    vocabulary: Option<&'static Vocabulary>,
    default: Option<&'static str>,
    read: R,
}

/// Returns a form for one of `names` with arguments, like an enum variant. `read` parses the arguments and gets the
/// selected name from [`Fields`]. In describe mode, `read` is called once for each name.
pub fn built<T, R>(names: &[&'static str], read: R) -> Built<R>
where
    R: FnMut(&mut Fields<'_>) -> T,
{
    Built::new(names.to_vec(), None, read)
}

impl<R> Built<R> {
    pub(crate) fn new<T>(
        names: Vec<&'static str>,
        vocabulary: Option<&'static Vocabulary>,
        read: R,
    ) -> Built<R>
    where
        R: FnMut(&mut Fields<'_>) -> T,
    {
        let default = None;
        Built {
            names,
            vocabulary,
            default,
            read,
        }
    }

    /// Sets the default, written in RON.
    #[must_use]
    pub fn or(self, default: &'static str) -> Built<R> {
        let default = Some(default);
        Built { default, ..self }
    }

    /// Maps the parsed value with `of`.
    pub(crate) fn map<T, U>(mut self, of: fn(T) -> U) -> Built<impl FnMut(&mut Fields<'_>) -> U>
    where
        R: FnMut(&mut Fields<'_>) -> T,
    {
        Built {
            names: self.names,
            vocabulary: self.vocabulary,
            default: self.default,
            read: move |f: &mut Fields<'_>| of((self.read)(f)),
        }
    }

    /// Restricts the options to those in `names`.
    pub(crate) fn only(mut self, names: &[&str]) -> Built<R> {
        self.names.retain(|name| names.contains(name));
        self
    }
}

impl<T, R: FnMut(&mut Fields<'_>) -> T> Form for Built<R> {
    type Value = T;

    fn notation(&self) -> Notation {
        let default = |text: &str| Absent::Default(text.to_owned());
        Notation {
            kind: "one of".to_owned(),
            absent: self.default.map_or(Absent::Required, default),
            options: self.names.iter().map(ToString::to_string).collect(),
            vocabulary: self.vocabulary,
            variation: None,
        }
    }

    fn read<'r>(&mut self, at: At<'_, 'r>, mut node: Node<'r>) -> Option<(T, RonValue)> {
        if at.f.describing() {
            let read = &mut self.read;
            let described = self
                .names
                .iter()
                .map(|name| read(&mut at.f.blank_option(at.name, name)));
            return Some((described.last()?, RonValue::Leaf(String::new())));
        }
        if let (None, Some(text)) = (node.raw, self.default) {
            node.raw = Some(Raw {
                text,
                place: at.f.opening,
                origin: Origin::BuiltIn,
            });
        }
        at.f.constructed(at.name, node, &self.names, self.vocabulary, &mut self.read)
    }

    /// Falls back to the first option with no arguments.
    fn instead(&mut self, at: At<'_, '_>) -> (T, Option<RonValue>) {
        let name = self.names.first().copied().unwrap_or_default();
        let mut fields = at.f.blank_option(at.name, name);
        fields.muted = true;
        ((self.read)(&mut fields), None)
    }
}

/// See [`list`].
pub struct List<F: Form> {
    item: F,
    absent: Absent,
    default: (Vec<F::Value>, RonValue),
}

/// Returns a form for a list, which is empty by default. Invalid items are skipped.
pub fn list<F: Form>(item: F) -> List<F> {
    List {
        item,
        absent: Absent::Default("[]".to_owned()),
        default: (Vec::new(), RonValue::List(Vec::new())),
    }
}

impl<F: Form> List<F> {
    /// Makes the list required.
    #[must_use]
    pub fn required(self) -> List<F> {
        let absent = Absent::Required;
        List { absent, ..self }
    }
}

impl<T: Clone> List<Leaf<T>> {
    /// Uses `default` if the list is omitted or empty.
    #[must_use]
    pub fn or(self, default: &[T]) -> List<Leaf<T>> {
        let ron = RonValue::List(default.iter().map(&self.item.ron).collect());
        List {
            absent: Absent::Default(ron.line()),
            default: (default.to_vec(), ron),
            ..self
        }
    }
}

impl<F: Form> Form for List<F> {
    type Value = Vec<F::Value>;

    fn notation(&self) -> Notation {
        let notation = self.item.notation();
        // Drop the per-item limits, as in `integer, 1 to 10`.
        let one = notation.kind.split(',').next().unwrap_or_default();
        let kind = match one {
            "one of" => "list of".to_owned(),
            one => format!("list of {}s", one.trim_end_matches('s')),
        };
        let absent = self.absent.clone();
        Notation {
            kind,
            absent,
            ..notation
        }
    }

    fn read<'r>(&mut self, at: At<'_, 'r>, node: Node<'r>) -> Option<(Self::Value, RonValue)> {
        let items = match at.f.describing() {
            true => vec![node],
            false => at.f.items(at.name, node),
        };
        let read = items
            .into_iter()
            .filter_map(|item| self.item.read(at, item));
        let (values, rons): (Vec<_>, Vec<_>) = read.unzip();
        (!values.is_empty()).then_some((values, RonValue::List(rons)))
    }

    fn instead(&mut self, _: At<'_, '_>) -> (Self::Value, Option<RonValue>) {
        let nothing = (Vec::new(), RonValue::List(Vec::new()));
        let (values, ron) = std::mem::replace(&mut self.default, nothing);
        (values, Some(ron))
    }
}

/// A form for either a plain value or a name with arguments.
pub(crate) struct Either<T, L, R> {
    plain: Leaf<L>,
    of: fn(L) -> T,
    built: Built<R>,
    /// Returns whether the input selects the form with arguments.
    is_built: fn(Raw<'_>, &str) -> bool,
    vocabulary: &'static Vocabulary,
}

/// Returns a form that accepts `plain` (mapped with `of`) or `built`. The first name in the vocabulary represents the
/// plain form.
pub(crate) fn either<T, L, R>(
    vocabulary: &'static Vocabulary,
    plain: Leaf<L>,
    of: fn(L) -> T,
    built: Built<R>,
    is_built: fn(Raw<'_>, &str) -> bool,
) -> Either<T, L, R> {
    Either {
        plain,
        of,
        built,
        is_built,
        vocabulary,
    }
}

impl<T, L: Clone, R: FnMut(&mut Fields<'_>) -> T> Form for Either<T, L, R> {
    type Value = T;

    fn notation(&self) -> Notation {
        let plain = self.vocabulary.words.iter().map(|word| word.name).take(1);
        let names = plain.chain(self.built.names.iter().copied());
        Notation {
            kind: "one of".to_owned(),
            options: names.map(str::to_owned).collect(),
            vocabulary: Some(self.vocabulary),
            ..self.plain.notation()
        }
    }

    fn read<'r>(&mut self, at: At<'_, 'r>, node: Node<'r>) -> Option<(T, RonValue)> {
        let is_built = match node.raw.map(|raw| (raw, raw.open())) {
            Some((raw, Opened::Struct(name, _) | Opened::Tuple(name, _))) => {
                (self.is_built)(raw, name)
            }
            _ => at.f.describing(),
        };
        if is_built {
            return self.built.read(at, node);
        }
        let (value, ron) = self.plain.read(at, node)?;
        Some(((self.of)(value), ron))
    }

    fn instead(&mut self, at: At<'_, '_>) -> (T, Option<RonValue>) {
        let (value, ron) = self.plain.instead(at);
        ((self.of)(value), ron)
    }
}
