//! Parsers for field values. Each is a [`Form`], which describes and parses the values that a field
//! accepts: `integer(1..=20).or(3)`, `time()`, `list(text())`.

use super::fields::{FieldContext, FieldType, Fields, WhenOmitted};
use super::overrides::Node;
use super::raw::{Origin, RawRon, ShallowValue};
use super::resolved::RonValue;
use super::source_span::SourceSpan;
use super::variation::Variation;
use super::vocabulary::Vocabulary;

/// A parser for a field's value, together with its documentation.
pub(crate) trait Form: Sized {
    /// The parsed value.
    type Value;

    /// Returns the description of the accepted values.
    fn notation(&self) -> FieldType;

    /// Parses the input and returns the value and its resolved RON, with all defaults filled in.
    /// Returns `None` if the input is absent or invalid. Invalid input is reported.
    fn read<'r>(
        &mut self,
        field: FieldContext<'_, 'r>,
        node: Node<'r>,
    ) -> Option<(Self::Value, RonValue)>;

    /// Returns the fallback value for absent or invalid input, and its resolved RON.
    fn fallback(&mut self, field: FieldContext<'_, '_>) -> (Self::Value, Option<RonValue>);

    /// Wraps the form so that it yields `None` for invalid input.
    fn none_if_invalid(self) -> Optional<Self> {
        Optional { form: self, when_omitted: None }
    }

    /// Wraps the form so that it also yields the value's source span.
    fn spanned(self) -> Spanned<Self> {
        Spanned(self)
    }

    /// Declares the values that `check --vary-settings` may choose for this field if a scenario
    /// does not set it. The values are written in RON. With each value, the protocol must keep the
    /// guarantees that it has with the default, except those listed in `forfeits`.
    fn vary(self, values: &'static [&'static str]) -> Varied<Self> {
        let variation = Variation::of(values);
        Varied { form: self, variation }
    }
}

impl Fields<'_> {
    /// Declares and parses a field, given its name, form and description.
    ///
    /// ```ignore
    /// let fanout = args.field("fanout", integer(1..=20).or(3), "Number of peers to gossip to");
    /// let timeout = args.optional("timeout", time(), "Response timeout. Default: unlimited.");
    /// ```
    ///
    /// If the field is missing or invalid, this reports an error and returns a placeholder, so that
    /// one pass finds all errors. A scenario with errors is never run.
    pub fn field<F: Form>(
        &mut self,
        name: &'static str,
        mut form: F,
        doc: &'static str,
    ) -> F::Value {
        let notation = form.notation();
        let default = match &notation.when_omitted {
            WhenOmitted::Default(text) => Some(text.clone()),
            WhenOmitted::Required | WhenOmitted::Unset => None,
        };
        let may_be_absent = matches!(notation.when_omitted, WhenOmitted::Unset);
        let node = self.take(name, notation, doc);
        let is_present = node.is_specified();
        let field = FieldContext { parent: self, name, doc };
        let (value, ron) = match form.read(field, node) {
            Some((value, ron)) => (value, Some(ron)),
            None => form.fallback(field),
        };
        if let Some(ron) = ron {
            let is_default = default.is_some_and(|text| {
                !is_present || text == ron.to_line() || text == ron.to_brief_line()
            });
            self.record(
                name,
                if is_default {
                    RonValue::Default(Box::new(ron))
                } else if may_be_absent && is_present {
                    ron.mark_present()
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
        self.field(name, optional(form), doc)
    }
}

/// A form for a value with no fields, such as a number, a duration or an option name.
pub struct Leaf<T> {
    pub(crate) notation: FieldType,
    fallback: T,
    ron: Box<dyn Fn(&T) -> RonValue>,
    read: Box<LeafParser<T>>,
}

type LeafParser<T> = dyn for<'r> Fn(FieldContext<'_, 'r>, Node<'r>) -> Option<T>;

impl<T: Clone> Leaf<T> {
    /// Creates a form. `fallback` is the placeholder for invalid input, and `ron` converts a value
    /// to RON.
    pub(crate) fn new(
        kind: impl Into<String>,
        fallback: T,
        ron: impl Fn(&T) -> RonValue + 'static,
        read: impl for<'r> Fn(FieldContext<'_, 'r>, RawRon<'r>) -> Option<T> + 'static,
    ) -> Leaf<T> {
        Leaf::from_node(kind, fallback, ron, move |field, node| {
            read(field, field.expect_scalar(node)?)
        })
    }

    /// Like `new`, but the parser also receives overrides that address parts of the value.
    pub(crate) fn from_node(
        kind: impl Into<String>,
        fallback: T,
        ron: impl Fn(&T) -> RonValue + 'static,
        read: impl for<'r> Fn(FieldContext<'_, 'r>, Node<'r>) -> Option<T> + 'static,
    ) -> Leaf<T> {
        Leaf {
            notation: FieldType::required(kind),
            fallback,
            ron: Box::new(ron),
            read: Box::new(read),
        }
    }

    /// Sets the default value.
    #[must_use]
    pub fn or(mut self, default: T) -> Leaf<T> {
        self.notation.when_omitted = WhenOmitted::Default((self.ron)(&default).to_line());
        self.fallback = default;
        self
    }
}

impl<T: Clone> Form for Leaf<T> {
    type Value = T;

    fn notation(&self) -> FieldType {
        self.notation.clone()
    }

    fn read<'r>(&mut self, field: FieldContext<'_, 'r>, node: Node<'r>) -> Option<(T, RonValue)> {
        let value = (self.read)(field, node)?;
        let ron = (self.ron)(&value);
        Some((value, ron))
    }

    fn fallback(&mut self, _: FieldContext<'_, '_>) -> (T, Option<RonValue>) {
        (self.fallback.clone(), Some((self.ron)(&self.fallback)))
    }
}

/// See [`Fields::optional`] and [`Form::none_if_invalid`].
#[derive(Debug)]
pub struct Optional<F> {
    form: F,
    /// Overrides the inner form's behavior for an omitted field. `None` keeps that behavior.
    when_omitted: Option<WhenOmitted>,
}

/// Wraps a form so that its field may be omitted.
pub(crate) const fn optional<F: Form>(form: F) -> Optional<F> {
    let when_omitted = Some(WhenOmitted::Unset);
    Optional { form, when_omitted }
}

impl<F: Form> Form for Optional<F> {
    type Value = Option<F::Value>;

    fn notation(&self) -> FieldType {
        let notation = self.form.notation();
        let when_omitted = self.when_omitted.clone().unwrap_or(notation.when_omitted);
        FieldType { when_omitted, ..notation }
    }

    fn read<'r>(
        &mut self,
        field: FieldContext<'_, 'r>,
        node: Node<'r>,
    ) -> Option<(Self::Value, RonValue)> {
        if self.when_omitted.is_some() && !node.is_specified() && !field.parent.is_describing() {
            return None;
        }
        let (value, ron) = self.form.read(field, node)?;
        Some((Some(value), ron))
    }

    fn fallback(&mut self, _: FieldContext<'_, '_>) -> (Self::Value, Option<RonValue>) {
        (None, None)
    }
}

/// See [`Form::spanned`].
#[derive(Debug)]
pub struct Spanned<F>(F);

impl<F: Form> Form for Spanned<F> {
    type Value = (SourceSpan, F::Value);

    fn notation(&self) -> FieldType {
        self.0.notation()
    }

    fn read<'r>(
        &mut self,
        field: FieldContext<'_, 'r>,
        node: Node<'r>,
    ) -> Option<(Self::Value, RonValue)> {
        let span = node.raw.map_or(field.parent.opening_span, |raw| raw.span);
        let (value, ron) = self.0.read(field, node)?;
        Some(((span, value), ron))
    }

    fn fallback(&mut self, field: FieldContext<'_, '_>) -> (Self::Value, Option<RonValue>) {
        let (value, ron) = self.0.fallback(field);
        ((field.parent.opening_span, value), ron)
    }
}

/// A field that declares a [`Variation`]; see [`Form::vary`].
#[derive(Debug)]
pub struct Varied<F> {
    form: F,
    variation: Variation,
}

impl<F> Varied<F> {
    /// See [`Variation::forfeits`].
    #[must_use]
    pub fn forfeits(mut self, properties: &'static [&'static str]) -> Varied<F> {
        self.variation = self.variation.forfeits(properties);
        self
    }
}

impl<F: Form> Form for Varied<F> {
    type Value = F::Value;

    fn notation(&self) -> FieldType {
        FieldType {
            variation: Some(self.variation).filter(|it| !it.values.is_empty()),
            ..self.form.notation()
        }
    }

    fn read<'r>(
        &mut self,
        at: FieldContext<'_, 'r>,
        node: Node<'r>,
    ) -> Option<(F::Value, RonValue)> {
        self.form.read(at, node)
    }

    fn fallback(&mut self, at: FieldContext<'_, '_>) -> (F::Value, Option<RonValue>) {
        self.form.fallback(at)
    }
}

/// See [`structure`].
pub struct Structure<R> {
    display_name: &'static str,
    read: R,
}

/// Returns a form for an anonymous struct that is parsed by `read`. If the struct is omitted, all
/// its fields take their defaults.
pub fn structure<T, R: FnMut(&mut Fields<'_>) -> T>(read: R) -> Structure<R> {
    Structure { display_name: "", read }
}

impl<R> Structure<R> {
    /// Sets the name that diagnostics use instead of the field name, such as `a workload entry`.
    pub(crate) fn display_name(self, display_name: &'static str) -> Structure<R> {
        Structure { display_name, ..self }
    }
}

impl<T, R: FnMut(&mut Fields<'_>) -> T> Form for Structure<R> {
    type Value = T;

    fn notation(&self) -> FieldType {
        FieldType::required("struct").or("()")
    }

    fn read<'r>(&mut self, field: FieldContext<'_, 'r>, node: Node<'r>) -> Option<(T, RonValue)> {
        Some(field.parent.parse_struct(field.name, node, self.display_name, &mut self.read))
    }

    fn fallback(&mut self, field: FieldContext<'_, '_>) -> (T, Option<RonValue>) {
        let (value, ron) = field.parent.parse_struct(
            field.name,
            Node::default(),
            self.display_name,
            &mut self.read,
        );
        (value, Some(ron))
    }
}

/// A form for a name with arguments, like an enum variant. The name must be one of `names`.
/// `read` parses the arguments and gets the selected name from [`Fields::name`]. In describe mode,
/// `read` is called once for each name.
pub struct Constructor<R> {
    names: Vec<&'static str>,
    vocabulary: Option<&'static Vocabulary>,
    default: Option<&'static str>,
    read: R,
}

impl<R> Constructor<R> {
    pub(crate) fn new<T>(
        names: Vec<&'static str>,
        vocabulary: Option<&'static Vocabulary>,
        read: R,
    ) -> Constructor<R>
    where
        R: FnMut(&mut Fields<'_>) -> T,
    {
        Constructor { names, vocabulary, default: None, read }
    }

    /// Sets the default, written in RON.
    #[must_use]
    pub fn or(self, default: &'static str) -> Constructor<R> {
        let default = Some(default);
        Constructor { default, ..self }
    }

    /// Maps the parsed value with `convert`.
    pub(crate) fn map<T, U>(
        mut self,
        convert: fn(T) -> U,
    ) -> Constructor<impl FnMut(&mut Fields<'_>) -> U>
    where
        R: FnMut(&mut Fields<'_>) -> T,
    {
        Constructor {
            names: self.names,
            vocabulary: self.vocabulary,
            default: self.default,
            read: move |f: &mut Fields<'_>| convert((self.read)(f)),
        }
    }

    /// Restricts the options to those in `names`.
    pub(crate) fn only(mut self, names: &[&str]) -> Constructor<R> {
        self.names.retain(|name| names.contains(name));
        self
    }
}

impl<T, R: FnMut(&mut Fields<'_>) -> T> Form for Constructor<R> {
    type Value = T;

    fn notation(&self) -> FieldType {
        let default = |text: &str| WhenOmitted::Default(text.to_owned());
        FieldType {
            kind: "one of".to_owned(),
            when_omitted: self.default.map_or(WhenOmitted::Required, default),
            options: self.names.iter().map(ToString::to_string).collect(),
            vocabulary: self.vocabulary,
            variation: None,
        }
    }

    fn read<'r>(
        &mut self,
        field: FieldContext<'_, 'r>,
        mut node: Node<'r>,
    ) -> Option<(T, RonValue)> {
        if field.parent.is_describing() {
            let read = &mut self.read;
            let values = self
                .names
                .iter()
                .map(|name| read(&mut field.parent.empty_option(field.name, name)));
            return Some((values.last()?, RonValue::Leaf(String::new())));
        }
        if let (None, Some(text)) = (node.raw, self.default) {
            node.raw =
                Some(RawRon { text, span: field.parent.opening_span, origin: Origin::Default });
        }
        field.parent.parse_constructor(
            field.name,
            node,
            &self.names,
            self.vocabulary,
            &mut self.read,
        )
    }

    /// Falls back to the first option, parsed as if it had been written without arguments.
    fn fallback(&mut self, field: FieldContext<'_, '_>) -> (T, Option<RonValue>) {
        let name = self.names.first().copied().unwrap_or_default();
        let mut fields = field.parent.empty_option(field.name, name);
        fields.suppress_errors = true;
        ((self.read)(&mut fields), None)
    }
}

/// See [`list`].
pub struct List<F: Form> {
    item: F,
    when_omitted: WhenOmitted,
    default: (Vec<F::Value>, RonValue),
}

/// Returns a form for a list, which is empty by default. Invalid items are skipped.
pub fn list<F: Form>(item: F) -> List<F> {
    List {
        item,
        when_omitted: WhenOmitted::Default("[]".to_owned()),
        default: (Vec::new(), RonValue::List(Vec::new())),
    }
}

impl<F: Form> List<F> {
    /// Makes the list required.
    #[must_use]
    pub fn required(self) -> List<F> {
        List { when_omitted: WhenOmitted::Required, ..self }
    }
}

impl<T: Clone> List<Leaf<T>> {
    /// Uses `default` if the list is omitted or empty.
    #[must_use]
    pub fn or(self, default: &[T]) -> List<Leaf<T>> {
        let ron = RonValue::List(default.iter().map(&self.item.ron).collect());
        List {
            when_omitted: WhenOmitted::Default(ron.to_line()),
            default: (default.to_vec(), ron),
            ..self
        }
    }
}

impl<F: Form> Form for List<F> {
    type Value = Vec<F::Value>;

    fn notation(&self) -> FieldType {
        let notation = self.item.notation();
        // Keep only the item's type, so `integer, 1 to 10` becomes `integer`.
        let item_kind = notation.kind.split(',').next().unwrap_or_default();
        let kind = match item_kind {
            "one of" => "list of".to_owned(),
            item_kind => format!("list of {}s", item_kind.trim_end_matches('s')),
        };
        let when_omitted = self.when_omitted.clone();
        FieldType { kind, when_omitted, ..notation }
    }

    fn read<'r>(
        &mut self,
        field: FieldContext<'_, 'r>,
        node: Node<'r>,
    ) -> Option<(Self::Value, RonValue)> {
        let items = if field.parent.is_describing() {
            vec![node]
        } else {
            field.parent.items(field.name, node)
        };
        let read = items.into_iter().filter_map(|item| self.item.read(field, item));
        let (values, rons): (Vec<_>, Vec<_>) = read.unzip();
        (!values.is_empty()).then_some((values, RonValue::List(rons)))
    }

    fn fallback(&mut self, _: FieldContext<'_, '_>) -> (Self::Value, Option<RonValue>) {
        let empty = (Vec::new(), RonValue::List(Vec::new()));
        let (values, ron) = std::mem::replace(&mut self.default, empty);
        (values, Some(ron))
    }
}

/// A form for a map with string keys, which is empty by default. Yields each value with its key and
/// the key's span.
pub(crate) struct Map<F>(pub(crate) F);

impl<F: Form> Form for Map<F> {
    type Value = Vec<(String, SourceSpan, F::Value)>;

    fn notation(&self) -> FieldType {
        let notation = self.0.notation();
        let kind = format!("map from names to {}", notation.kind);
        FieldType { kind, ..notation }.or("{}")
    }

    fn read<'r>(
        &mut self,
        field: FieldContext<'_, 'r>,
        node: Node<'r>,
    ) -> Option<(Self::Value, RonValue)> {
        if field.parent.is_describing() {
            self.0.read(field, node);
            return None;
        }
        let mut values = Vec::new();
        let mut rons = Vec::new();
        for (key, span, item) in field.parent.named_items(field.name, node) {
            let (value, ron) = match self.0.read(field, item) {
                Some((value, ron)) => (value, Some(ron)),
                None => self.0.fallback(field),
            };
            rons.extend(ron.map(|ron| (key.clone(), ron)));
            values.push((key, span, value));
        }
        Some((values, RonValue::Map(rons)))
    }

    fn fallback(&mut self, _: FieldContext<'_, '_>) -> (Self::Value, Option<RonValue>) {
        (Vec::new(), Some(RonValue::Map(Vec::new())))
    }
}

/// A form for either a plain value or a name with arguments.
pub(crate) struct Either<T, L, R> {
    plain: Leaf<L>,
    convert: fn(L) -> T,
    constructor: Constructor<R>,
    /// Returns whether the input should be parsed by `constructor` rather than by `plain`.
    is_constructor: fn(RawRon<'_>, &str) -> bool,
    vocabulary: &'static Vocabulary,
}

/// Returns a form that accepts either a plain value or a constructor. `convert` maps a plain value
/// to the result type. The first entry of `vocabulary` documents the plain value.
pub(crate) fn either<T, L, R>(
    vocabulary: &'static Vocabulary,
    plain: Leaf<L>,
    convert: fn(L) -> T,
    constructor: Constructor<R>,
    is_constructor: fn(RawRon<'_>, &str) -> bool,
) -> Either<T, L, R> {
    Either { plain, convert, constructor, is_constructor, vocabulary }
}

impl<T, L: Clone, R: FnMut(&mut Fields<'_>) -> T> Form for Either<T, L, R> {
    type Value = T;

    fn notation(&self) -> FieldType {
        let plain = self.vocabulary.words.iter().map(|word| word.name).take(1);
        let names = plain.chain(self.constructor.names.iter().copied());
        FieldType {
            kind: "one of".to_owned(),
            options: names.map(str::to_owned).collect(),
            vocabulary: Some(self.vocabulary),
            ..self.plain.notation()
        }
    }

    fn read<'r>(&mut self, field: FieldContext<'_, 'r>, node: Node<'r>) -> Option<(T, RonValue)> {
        let is_constructor = match node.raw.map(|raw| (raw, raw.parse_shallow())) {
            Some((raw, ShallowValue::Struct(name, _) | ShallowValue::Tuple(name, _))) => {
                (self.is_constructor)(raw, name)
            }
            _ => field.parent.is_describing(),
        };
        if is_constructor {
            return self.constructor.read(field, node);
        }
        let (value, ron) = self.plain.read(field, node)?;
        Some(((self.convert)(value), ron))
    }

    fn fallback(&mut self, field: FieldContext<'_, '_>) -> (T, Option<RonValue>) {
        let (value, ron) = self.plain.fallback(field);
        ((self.convert)(value), ron)
    }
}
