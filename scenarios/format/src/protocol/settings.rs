//! Parses the parameters that `#[derive(Settings)]` declares, by mapping their metadata to forms.

use std::path::PathBuf;
use std::str::FromStr;
use std::sync::{Mutex, PoisonError};

use kernel::id::NodeId;
use kernel::protocol_spec::Permit;
use kernel::random::Probability;
use kernel::settings::metadata::{Choices, Kind, Parameter, ParameterType, Value};
use kernel::settings::{ErrorKind, Location, Named, Reader, SettingError, Span, SpannedText};
use kernel::text::Text;

use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::{FieldContext, FieldType, Fields};
use crate::syntax::file_form::directory;
use crate::syntax::forms::{Constructor, Form, Leaf, Map, list, structure};
use crate::syntax::json::json;
use crate::syntax::message_text::closest_match;
use crate::syntax::overrides::Node;
use crate::syntax::raw::{Origin, RawRon};
use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::{
    choice, flag, integer, number, positive_time, probability, signed_integer, signed_time, size,
    text, time,
};
use crate::syntax::source_span::{SourceId, SourceSpan};
use crate::syntax::units::{Offset, read_bytes};
use crate::syntax::vocabulary::{Vocabulary, Word};
use crate::values::delay::delay_distribution;
use crate::values::nodes::{NodeSet, node, nodes};

impl Reader for Fields<'_> {
    fn read(&mut self, parameter: &Parameter<'_>) -> Value {
        let mut field = Field { fields: self, parameter };
        match &parameter.kind {
            Kind::Flag => field.leaf(flag(), parse),
            Kind::Integer(range) => field.leaf(integer(range.clone()), parse),
            Kind::SignedInteger(range) => field.leaf(signed_integer(range.clone()), parse),
            Kind::Number(range) => field.leaf(number(range.clone()), parse),
            Kind::Size => field.leaf(size(), read_bytes),
            Kind::Probability => field.leaf(probability(), |text| Probability::parse(text).ok()),
            Kind::Duration => field.leaf(time(), parse),
            Kind::PositiveDuration => field.leaf(positive_time(), parse),
            Kind::SignedDuration => field.evaluated_leaf(signed_time()),
            Kind::Directory => {
                let form = directory(field.fields.cx.directory());
                field.form(form, |it| Value::new(it.directory().unwrap_or_default()))
            }
            Kind::Node => field.leaf(node(), |text| parse(text).map(NodeId)),
            Kind::NodeSet => field.evaluated_leaf(nodes()),
            Kind::Text => {
                let form = match parameter.default {
                    Some(default) => text().or(default.trim_matches('"').to_owned()),
                    None => text(),
                };
                field.form(form.spanned(), |(span, text)| Value::new(spanned_text(span, &text)))
            }
            Kind::Json(hint) => field.form(json(*hint), Value::new),
            Kind::Choice(choices) => {
                let index = |name: &str| choices.options.iter().position(|option| option.0 == name);
                let mut names = parameter.only.to_vec();
                if names.is_empty() {
                    names.extend(choices.options.iter().map(|option| option.0));
                }
                let options = names.into_iter().map(|name| {
                    let index = index(name).expect("`options` should name variants of the enum");
                    (name.to_owned(), index)
                });
                field.leaf(choice(options, vocabulary(choices)), index)
            }
            Kind::Delay => {
                let form = delay_distribution();
                match parameter.default {
                    Some(default) => field.form(form.or(default), Value::new),
                    None => field.form(form, Value::new),
                }
            }
            Kind::Struct(read) => field.form(structure(|f| read(f)), |value| value),
            Kind::Variants(choices, read) => {
                let names: Vec<_> = choices.options.iter().map(|option| option.0).collect();
                let form = Constructor::new(names.clone(), vocabulary(choices), |f| {
                    read_variant(f, &names, *read)
                });
                match parameter.default {
                    Some(default) => field.form(form.or(default), |value| value),
                    None => field.form(form, |value| value),
                }
            }
        }
    }

    fn variant(&self) -> &str {
        self.name()
    }

    fn omit_names(&mut self) {
        Fields::omit_names(self);
    }

    fn skip_remaining(&mut self) {
        self.entries = Vec::new();
        self.overrides = Vec::new();
    }

    fn request_permit(&self, files: &[PathBuf]) -> Option<Permit> {
        if self.cx.is_undeclared.get() {
            return None;
        }
        let permit = self.cx.trust().permit();
        if permit.is_none() {
            self.cx.unloaded_files.borrow_mut().extend_from_slice(files);
            let title =
                "the protocol's code was not loaded, so operations and assertions were not checked";
            let diagnostic = Diagnostic::warning(Code::W203, self.opening_span, title);
            self.report(
                diagnostic
                    .label("loading would run the code")
                    .note("if you trust it, pass `--allow-programs`"),
            );
        }
        permit
    }

    fn is_describing(&self) -> bool {
        Fields::is_describing(self)
    }

    fn is_upgrade(&self) -> bool {
        self.cx.is_upgrade.get()
    }

    fn report_error(&self, error: SettingError) {
        let code = match error.kind {
            ErrorKind::Unsupported => Code::S101,
            ErrorKind::Missing => Code::S103,
            ErrorKind::Malformed => Code::S104,
            ErrorKind::OutOfRange => Code::S105,
            ErrorKind::Conflict => Code::S106,
        };
        let mut diagnostic = Diagnostic::error(code, locate(self, error.location), error.title);
        if let Some((span, label)) = error.related {
            diagnostic = diagnostic.secondary_label(locate(self, span.into()), label);
        }
        if let Some(help) = error.help {
            diagnostic = diagnostic.help(help, Vec::new());
        }
        diagnostic.notes.extend(error.notes);
        diagnostic.code_location = error.code_location;
        self.report(diagnostic.label(error.label));
    }

    fn check_name(&self, location: Location, kind: &str, name: &str, known: &[&str]) {
        if known.contains(&name) {
            return;
        }
        let span = locate(self, location);
        let title = format!("no {kind} is named `{name}`");
        let mut diagnostic = Diagnostic::error(Code::S102, span, title).label("unknown name");
        if let Some(suggestion) = closest_match(name, known.iter().copied()) {
            let replacement = match location {
                Location::Parameter(keyword) => format!("{keyword}: \"{suggestion}\""),
                Location::Value(_) => format!("\"{suggestion}\""),
            };
            let edits = vec![(span.range(), replacement)];
            diagnostic = diagnostic.help(format!("did you mean `{suggestion}`?"), edits);
        }
        self.report(diagnostic);
    }

    fn nodes(&self) -> u32 {
        self.cluster_size()
    }

    fn has_nodes(&self, parameter: &str, count: u64) -> bool {
        Fields::has_nodes(self, parameter, count)
    }

    fn has_nodes_excluding(&self, role: &str, parameter: &str, count: u64) -> bool {
        Fields::has_nodes_excluding(self, role, parameter, count)
    }
}

impl From<SourceSpan> for Span {
    fn from(SourceSpan { source, start, end }: SourceSpan) -> Span {
        let source = source.0;
        Span { source, start, end }
    }
}

impl ParameterType for NodeSet {
    const KIND: Kind<'static> = Kind::NodeSet;
}

impl ParameterType for Offset {
    const KIND: Kind<'static> = Kind::SignedDuration;
}

/// A parameter that is being read, and its enclosing struct.
struct Field<'a, 'r> {
    fields: &'a mut Fields<'r>,
    parameter: &'a Parameter<'a>,
}

impl Field<'_, '_> {
    /// Reads a scalar or a list of scalars. `parse` converts the unquoted default, or each of its
    /// items.
    fn leaf<T: Clone + 'static>(
        &mut self,
        leaf: Leaf<T>,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Value {
        let computed = self.parameter.computed_default.map(ToString::to_string);
        let default = computed.as_deref().or(self.parameter.default);
        let Some(default) = default.filter(|text| *text != "[]") else {
            return self.form(leaf, Value::new);
        };
        let parse = |text: &str| parse(text.trim_matches(['"', '[', ']', ' ']));
        if self.parameter.is_list {
            if let Some(items) = default.split(',').map(parse).collect::<Option<Vec<T>>>() {
                let convert = |items: Vec<T>| {
                    Value::new(items.into_iter().map(Value::new).collect::<Vec<_>>())
                };
                return self.declare(Box::new(Converted(list(leaf).or(&items), convert)));
            }
        } else if let Some(default) = parse(default) {
            return self.form(leaf.or(default), Value::new);
        }
        let name = self.parameter.name;
        let title = format!("the protocol declares an invalid default for `{name}`: {default}");
        let diagnostic = Diagnostic::error(Code::S104, self.fields.opening_span, title);
        let note = "fix `#[setting(default = ..)]` in the protocol's settings; write the value as \
            in a scenario";
        self.fields.report(diagnostic.note(note));
        self.form(leaf, Value::new)
    }

    /// Reads a value whose default only the form itself can parse.
    fn evaluated_leaf<T: Clone + 'static>(&mut self, mut leaf: Leaf<T>) -> Value {
        let default = self.parameter.default.and_then(|text| {
            let parent = &*self.fields;
            let name = self.parameter.name;
            let doc = self.parameter.help;
            let span = parent.opening_span;
            leaf.read(
                FieldContext { parent, name, doc },
                Node::from_raw(RawRon { text, span, origin: Origin::Default }),
            )
        });
        match default {
            Some((default, _)) => self.form(leaf.or(default), Value::new),
            None => self.form(leaf, Value::new),
        }
    }

    /// Reads a value of the given form, or a list of such values.
    fn form<F: Form>(&mut self, form: F, convert: fn(F::Value) -> Value) -> Value {
        let form: AnyForm<'_> = Box::new(Converted(form, convert));
        if self.parameter.is_list {
            self.declare(Box::new(Converted(list(form), Value::new)))
        } else {
            self.declare(form)
        }
    }

    fn declare(&mut self, mut form: AnyForm<'_>) -> Value {
        if self.parameter.is_map {
            form = Box::new(Converted(Map(form), |entries| {
                let entry =
                    |(key, span, value): (String, _, Value)| (spanned_text(span, &key), value);
                Value::new(Named(entries.into_iter().map(entry).collect()))
            }));
        }
        let &Parameter { name, help, variation, is_optional, .. } = self.parameter;
        let form = form.vary(variation.values).forfeits(variation.forfeits);
        if is_optional {
            Value::new(self.fields.optional(name, form, help))
        } else {
            self.fields.field(name, form, help)
        }
    }
}

/// A form whose type is erased, so that the parsers for fields and lists are compiled only once.
type AnyForm<'a> = Box<dyn DynForm + 'a>;

/// The dyn-compatible part of [`Form`].
trait DynForm {
    fn field_type(&self) -> FieldType;
    fn parse<'r>(&mut self, at: FieldContext<'_, 'r>, node: Node<'r>) -> Option<(Value, RonValue)>;
    fn placeholder(&mut self, at: FieldContext<'_, '_>) -> (Value, Option<RonValue>);
}

/// A form and the function that converts its values.
struct Converted<F: Form>(F, fn(F::Value) -> Value);

impl<F: Form> DynForm for Converted<F> {
    fn field_type(&self) -> FieldType {
        self.0.notation()
    }

    fn parse<'r>(&mut self, at: FieldContext<'_, 'r>, node: Node<'r>) -> Option<(Value, RonValue)> {
        let (value, ron) = self.0.read(at, node)?;
        Some((self.1(value), ron))
    }

    fn placeholder(&mut self, at: FieldContext<'_, '_>) -> (Value, Option<RonValue>) {
        let (value, ron) = self.0.fallback(at);
        (self.1(value), ron)
    }
}

impl Form for AnyForm<'_> {
    type Value = Value;

    fn notation(&self) -> FieldType {
        (**self).field_type()
    }

    fn read<'r>(&mut self, at: FieldContext<'_, 'r>, node: Node<'r>) -> Option<(Value, RonValue)> {
        (**self).parse(at, node)
    }

    fn fallback(&mut self, at: FieldContext<'_, '_>) -> (Value, Option<RonValue>) {
        (**self).placeholder(at)
    }
}

/// Reads the arguments of one variant of the enum with the options `names`. In describe mode, an
/// enum that is nested in itself is described only by its names.
fn read_variant(
    f: &mut Fields<'_>,
    names: &[&'static str],
    read: fn(&mut dyn Reader) -> Value,
) -> Value {
    if !f.is_describing() {
        return read(f);
    }
    let enclosing = &f.cx.enclosing_enums;
    if enclosing.borrow().iter().any(|other| other == names) {
        return f.placeholder(|f| read(f));
    }
    enclosing.borrow_mut().push(names.to_vec());
    let value = read(f);
    enclosing.borrow_mut().pop();
    value
}

fn spanned_text(span: SourceSpan, text: &str) -> SpannedText {
    let span = span.into();
    let text = Text::from(text);
    SpannedText { span, text }
}

fn parse<T: FromStr>(text: &str) -> Option<T> {
    text.parse().ok()
}

fn locate(fields: &Fields<'_>, location: Location) -> SourceSpan {
    match location {
        Location::Parameter(keyword) => fields.span_of(keyword),
        Location::Value(Span { source, start, end }) => {
            let source = SourceId(source);
            SourceSpan { source, start, end }
        }
    }
}

/// Returns the vocabulary that describes `choices`, if they have an example.
fn vocabulary(choices: &'static Choices) -> Option<&'static Vocabulary> {
    Some(with_words(&Vocabulary::new(choices.example?, &[]), choices))
}

/// Returns `template` with the words of `choices`. Vocabularies are compared by address, so each
/// one is created once.
pub(crate) fn with_words(template: &Vocabulary, choices: &'static Choices) -> &'static Vocabulary {
    static KNOWN: Mutex<Vec<(&Choices, &Vocabulary)>> = Mutex::new(Vec::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((_, vocabulary)) = known.iter().find(|(other, _)| *other == choices) {
        return vocabulary;
    }
    let words = choices.options.iter().map(|(name, text)| Word::named(name, text));
    let words = words.collect::<Vec<_>>().leak();
    let vocabulary: &Vocabulary = Box::leak(Box::new(Vocabulary { words, ..*template }));
    known.push((choices, vocabulary));
    vocabulary
}
