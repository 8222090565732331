//! Reference documentation for fields and their named options.

/// A set of named options that fields accept.
#[derive(Debug)]
pub struct Vocabulary {
    /// The noun that diagnostics use for an option. If it is empty, they use the field name.
    pub(crate) noun: &'static str,
    /// The command that describes the options, if any: `list delays`.
    pub(crate) list_command: &'static str,
    /// A scenario fragment with `..` in place of the option. An example replaces the dots.
    pub(crate) example_template: &'static str,
    /// The options.
    pub(crate) words: &'static [Word],
    /// Another vocabulary with further options. A field that uses this vocabulary may accept those
    /// options too.
    pub(crate) parent: Option<&'static Vocabulary>,
    /// The option that a bare string abbreviates. The string becomes the option's argument. Empty
    /// if there is no such shorthand.
    pub(crate) string_shorthand: &'static str,
    /// Whether the arguments of an option depend on the field that uses it.
    pub(crate) has_field_specific_arguments: bool,
}

/// A named option.
#[derive(Debug)]
pub struct Word {
    /// The name as written in a scenario.
    pub(crate) name: &'static str,
    /// One-line description. Empty if the descriptions of its fields are sufficient.
    pub(crate) description: &'static str,
    /// Example usage.
    pub(crate) example: &'static str,
}

impl Word {
    /// Creates an option with no arguments and a one-line description.
    #[must_use]
    pub const fn named(name: &'static str, description: &'static str) -> Word {
        Word { name, description, example: name }
    }

    /// Creates an option named after the identifier at the start of `example`. If there is no such
    /// identifier, all of `example` is the name. `description` comes from a doc comment, so it has
    /// a leading space.
    pub(crate) const fn new(description: &'static str, example: &'static str) -> Word {
        let bytes = example.as_bytes();
        let mut end = 0;
        while end < bytes.len() && bytes[end].is_ascii_alphanumeric() {
            end += 1;
        }
        if end == 0 || bytes[0].is_ascii_digit() {
            end = bytes.len();
        }
        Word { name: example.split_at(end).0, description: description.split_at(1).1, example }
    }
}

impl Vocabulary {
    /// Creates the vocabulary of a setting. `example_template` is a scenario fragment with dots in
    /// place of the option: `protocol: Raft(bug: ..)`.
    #[must_use]
    pub const fn new(example_template: &'static str, words: &'static [Word]) -> Vocabulary {
        Vocabulary { example_template, words, ..NOTHING }
    }

    /// Returns the option with this name and the vocabulary that declares it.
    pub(crate) fn find(&'static self, name: &str) -> Option<(&'static Word, &'static Vocabulary)> {
        match self.words.iter().find(|word| word.name == name) {
            Some(word) => Some((word, self)),
            None => self.parent?.find(name),
        }
    }

    /// Returns the last vocabulary in the chain of parents.
    pub(crate) fn root(&self) -> &Vocabulary {
        self.parent.map_or(self, Vocabulary::root)
    }
}

/// The default values for the fields of a [`Vocabulary`].
pub(crate) const NOTHING: Vocabulary = Vocabulary {
    noun: "",
    list_command: "",
    example_template: "",
    words: &[],
    parent: None,
    string_shorthand: "",
    has_field_specific_arguments: false,
};

/// The documentation of a field, as shown by `stormglass explain`.
#[derive(Clone, Debug)]
pub struct FieldDoc {
    /// The field's path: `scenario.network.loss`, or `scenario.network.latency.Uniform.min` for an
    /// option's argument.
    pub path: String,
    /// The type of value accepted: `probability`.
    pub kind: String,
    /// The default value. Empty for an optional field without a default, and `None` for a required
    /// field.
    pub default: Option<String>,
    /// One-line description.
    pub doc: &'static str,
    /// The names of the accepted options.
    pub options: Vec<String>,
    /// Whether the argument is printed without its name: `First(2)`.
    pub omits_name: bool,
    pub(crate) vocabulary: Option<&'static Vocabulary>,
}

impl FieldDoc {
    /// Returns one of the field's options and the vocabulary that declares it.
    pub(crate) fn find_option(&self, option: &str) -> Option<(&'static Word, &'static Vocabulary)> {
        self.vocabulary?.find(option)
    }

    /// Returns the one-line description of `option`, or `None` if the field's vocabulary has no
    /// such option. The description is empty if only the option's fields are documented.
    #[must_use]
    pub fn option_description(&self, option: &str) -> Option<&'static str> {
        Some(self.find_option(option)?.0.description)
    }

    /// Returns whether the options have descriptions and no dedicated command lists them.
    #[must_use]
    pub fn explains_options(&self) -> bool {
        let needs_explanation = |vocabulary: &Vocabulary| {
            vocabulary.list_command.is_empty()
                && !vocabulary.words.is_empty()
                && !vocabulary.has_field_specific_arguments
        };
        self.vocabulary.is_some_and(needs_explanation)
    }

    /// Returns a scenario fragment that shows how to use `option`.
    #[must_use]
    pub fn example(&self, option: &str) -> Option<String> {
        let (word, vocabulary) = self.find_option(option)?;
        if vocabulary.example_template.is_empty() && word.example == word.name {
            return None;
        }
        Some(vocabulary.example_template.replace("..", word.example))
    }

    /// Returns whether `other` accepts the same options, so that only one of the two needs to be
    /// documented.
    #[must_use]
    pub fn has_same_options(&self, other: &FieldDoc) -> bool {
        match (self.vocabulary, other.vocabulary) {
            (Some(one), Some(other))
                if !one.words.is_empty() && !one.has_field_specific_arguments =>
            {
                std::ptr::eq(one.root(), other.root())
            }
            _ => self.path == other.path,
        }
    }
}
