//! The parameters and marks of a protocol, as scenarios see them.
//!
//! `#[derive(Settings)]` describes each field of a struct as a [`Parameter`] and passes it to a
//! [`Reader`], which returns the value. The scenario parser is the reader, so a protocol does not
//! depend on the scenario format.
//!
//! The items that only the derive and a reader need are in [`metadata`].

pub mod metadata;

use std::path::PathBuf;

use super::permit::Permit;
use super::text::Text;
use metadata::{Parameter, Value};

/// A group of parameters and marks. Implement this trait with `#[derive(Settings)]`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` does not declare its parameters",
    note = "add `#[derive(Settings)]` to the type definition",
    note = "in a variant, give the field a name and a docstring, as in `Put {{ key: {Self} }}`"
)]
pub trait Settings: Sized {
    /// The marks that the protocol can emit.
    const MARKS: &'static [MarkInfo];

    /// Reads the parameters in declaration order. An invalid parameter is reported and replaced
    /// with a placeholder, so that one pass finds all errors. A scenario with errors is never run.
    fn read(reader: &mut dyn Reader) -> Self;

    /// Adapts the settings to links that can deliver a message more than once.
    fn expect_duplicates(&mut self) {}
}

/// The settings of a protocol without parameters and marks.
impl Settings for () {
    const MARKS: &'static [MarkInfo] = &[];

    fn read(_: &mut dyn Reader) {}
}

/// Metadata for a mark, a named trace event that `sometimes` assertions can refer to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarkInfo {
    /// The name used in assertions.
    pub name: &'static str,
    /// A short description of the event.
    pub description: &'static str,
}

/// Alternative values for a setting, or sample operations for a workload. Each one is written in
/// RON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Variation {
    /// The values or operations.
    pub values: &'static [&'static str],
    /// The properties that the values can violate by design.
    pub forfeits: &'static [&'static str],
}

impl Variation {
    /// Declares values that preserve every guarantee of the protocol.
    #[must_use]
    pub const fn of(values: &'static [&'static str]) -> Variation {
        let forfeits = &[];
        Variation { values, forfeits }
    }

    /// Names the properties that these values can violate by design. The values are not sampled if
    /// the scenario asserts one of these properties.
    #[must_use]
    pub const fn forfeits(self, forfeits: &'static [&'static str]) -> Variation {
        Variation { forfeits, ..self }
    }
}

/// The source of the values of one struct in a scenario, and the destination of its errors.
pub trait Reader {
    /// Declares a parameter and returns its value.
    fn read(&mut self, parameter: &Parameter<'_>) -> Value;

    /// Returns the name of the struct, such as `Constant` in `Constant(wait: "5ms")`.
    fn variant(&self) -> &str;

    /// Declares that the parameters are printed without their names, as in `Least(2)`.
    fn omit_names(&mut self);

    /// Ignores the arguments that have not been read, because an earlier problem has left their
    /// declarations unknown.
    fn skip_remaining(&mut self);

    /// Returns the permit to load the code in `files`. Without one, the scenario is checked only in
    /// part and cannot run.
    fn request_permit(&self, files: &[PathBuf]) -> Option<Permit>;

    /// Returns whether the reader only collects the declarations, so that its values are
    /// placeholders.
    fn is_describing(&self) -> bool;

    /// Returns whether these are the settings after an `Upgrade`. They may refer to the settings of
    /// other versions, so that [`link_versions`](crate::protocol_spec::ProtocolSpec::link_versions)
    /// must validate them.
    fn is_upgrade(&self) -> bool;

    /// Reports an error.
    fn report_error(&self, error: SettingError);

    /// Reports `name` unless it is in `known`, and suggests a similar name. `kind` is a noun such
    /// as `queue`.
    fn check_name(&self, location: Location, kind: &str, name: &str, known: &[&str]);

    /// Returns the number of nodes, or `u32::MAX` if it is not known.
    fn nodes(&self) -> u32;

    /// Returns whether the cluster has at least `count` nodes. If it has fewer, reports an error on
    /// `parameter`.
    fn has_nodes(&self, parameter: &str, count: u64) -> bool;

    /// Checks the node count like [`Reader::has_nodes`], but does not count node 0. `role`
    /// describes node 0 in the error message, as in `the broker`.
    fn has_nodes_excluding(&self, role: &str, parameter: &str, count: u64) -> bool;
}

/// A range of bytes in one of the source texts of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// The index of the source text.
    pub source: u32,
    /// Start offset in bytes, inclusive.
    pub start: usize,
    /// End offset in bytes, exclusive.
    pub end: usize,
}

/// A string parameter that keeps its location, for errors about an item of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpannedText {
    /// The location of the string, including its quotes.
    pub span: Span,
    /// The string.
    pub text: Text,
}

impl SpannedText {
    /// Returns the string.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.text.as_str()
    }
}

/// A map parameter with string keys, such as `{"api": (replicas: 3)}`. The entries are in file
/// order, and the keys are distinct. The map is empty by default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named<T>(pub Vec<(SpannedText, T)>);

/// The part of a scenario that an error points to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Location {
    /// The parameter with this keyword, or the start of the struct if the parameter is omitted.
    Parameter(&'static str),
    /// A value.
    Value(Span),
}

impl From<&'static str> for Location {
    fn from(keyword: &'static str) -> Location {
        Location::Parameter(keyword)
    }
}

impl From<Span> for Location {
    fn from(span: Span) -> Location {
        Location::Value(span)
    }
}

/// The category of a [`SettingError`], which determines its diagnostic code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The field or list item does not exist in this context (S101).
    Unsupported,
    /// A required field is missing (S103).
    Missing,
    /// The value has the wrong type or form (S104).
    Malformed,
    /// The value is too small, too large or otherwise invalid (S105).
    OutOfRange,
    /// Two values exclude each other (S106).
    Conflict,
}

/// An error that a protocol's own validation finds in a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettingError {
    /// The category.
    pub kind: ErrorKind,
    /// The primary location.
    pub location: Location,
    /// One-line message without a final period.
    pub title: String,
    /// The label shown at the primary location.
    pub label: String,
    /// A second location and its label.
    pub related: Option<(Span, &'static str)>,
    /// A suggested fix.
    pub help: Option<&'static str>,
    /// Further lines, such as those of a stack trace.
    pub notes: Vec<String>,
    /// The location of the cause in the protocol's code, as `file:line`.
    pub code_location: Option<String>,
}

impl SettingError {
    /// Creates an error with one location and no suggested fix.
    pub fn new(
        kind: ErrorKind,
        location: impl Into<Location>,
        title: impl Into<String>,
        label: impl Into<String>,
    ) -> SettingError {
        SettingError {
            kind,
            location: location.into(),
            title: title.into(),
            label: label.into(),
            related: None,
            help: None,
            notes: Vec::new(),
            code_location: None,
        }
    }

    /// Adds a second location.
    #[must_use]
    pub fn related(mut self, span: Span, label: &'static str) -> SettingError {
        self.related = Some((span, label));
        self
    }

    /// Adds a suggested fix.
    #[must_use]
    pub fn help(mut self, help: &'static str) -> SettingError {
        self.help = Some(help);
        self
    }
}

impl dyn Reader + '_ {
    /// Reports an error with one location and no suggested fix.
    pub fn error(
        &self,
        kind: ErrorKind,
        location: impl Into<Location>,
        title: impl Into<String>,
        label: impl Into<String>,
    ) {
        self.report_error(SettingError::new(kind, location, title, label));
    }
}
