//! Reference documentation for fields and their named options.

/// A set of named options that fields accept.
#[derive(Debug)]
pub struct Vocabulary {
    /// The noun for an option in diagnostics. If empty, the field name is used.
    pub(crate) noun: &'static str,
    /// The command that describes the options, if any: `list delays`.
    pub(crate) told_by: &'static str,
    /// A scenario fragment in which an example replaces the dots.
    pub(crate) around: &'static str,
    /// The options.
    pub(crate) words: &'static [Word],
    /// Another vocabulary whose options these fields may also accept.
    pub(crate) like: Option<&'static Vocabulary>,
    /// The option for which a bare string is shorthand, with the string as its argument. Empty if there is no
    /// shorthand.
    pub(crate) plain: &'static str,
    /// Whether the arguments of an option depend on the field that uses it.
    pub(crate) varies: bool,
}

/// A named option.
#[derive(Debug)]
pub struct Word {
    /// The name as written in a scenario.
    pub(crate) name: &'static str,
    /// One-line description. Empty if the descriptions of its fields are sufficient.
    pub(crate) meaning: &'static str,
    /// Example usage.
    pub(crate) example: &'static str,
}

impl Word {
    /// Creates an option with no arguments and a one-line description.
    #[must_use]
    pub const fn named(name: &'static str, meaning: &'static str) -> Word {
        Word {
            name,
            meaning,
            example: name,
        }
    }

    /// Creates an option named after the identifier at the start of `example`, if any. `meaning` comes from a doc
    /// comment, so it has a leading space.
    pub(crate) const fn new(meaning: &'static str, example: &'static str) -> Word {
        let bytes = example.as_bytes();
        let mut end = 0;
        while end < bytes.len() && bytes[end].is_ascii_alphanumeric() {
            end += 1;
        }
        if end == 0 || bytes[0].is_ascii_digit() {
            end = bytes.len();
        }
        Word {
            name: example.split_at(end).0,
            meaning: meaning.split_at(1).1,
            example,
        }
    }
}

impl Vocabulary {
    /// Creates the vocabulary of a setting. `around` is a scenario fragment with dots in place of the option:
    /// `protocol: Raft(bug: ..)`.
    #[must_use]
    pub const fn new(around: &'static str, words: &'static [Word]) -> Vocabulary {
        Vocabulary {
            around,
            words,
            ..NOTHING
        }
    }

    /// Returns the description of an option, or an empty string if it has none.
    #[must_use]
    pub fn meaning(&'static self, name: &str) -> &'static str {
        self.find(name).map_or("", |(word, _)| word.meaning)
    }

    /// Returns the option with this name and the vocabulary that declares it.
    pub(crate) fn find(&'static self, name: &str) -> Option<(&'static Word, &'static Vocabulary)> {
        match self.words.iter().find(|word| word.name == name) {
            Some(word) => Some((word, self)),
            None => self.like?.find(name),
        }
    }

    /// Returns the last vocabulary in the chain of `like` links.
    pub(crate) fn root(&self) -> &Vocabulary {
        self.like.map_or(self, Vocabulary::root)
    }
}

/// The default values for the fields of a [`Vocabulary`].
pub(crate) const NOTHING: Vocabulary = Vocabulary {
    noun: "",
    told_by: "",
    around: "",
    words: &[],
    like: None,
    plain: "",
    varies: false,
};

/// The documentation of a field, as shown by `stormglass explain`.
#[derive(Clone, Debug)]
pub struct FieldDoc {
    /// The field's path: `scenario.network.loss`, or `scenario.network.latency.Uniform.min` for an option's argument.
    pub path: String,
    /// The type of value accepted: `probability`.
    pub kind: String,
    /// The default value. Empty for an optional field without a default, and `None` for a required field.
    pub default: Option<String>,
    /// One-line description.
    pub doc: &'static str,
    /// The names of the accepted options.
    pub options: Vec<String>,
    /// Whether the field is a positional argument: `Fixed("1ms")`.
    pub positional: bool,
    pub(crate) vocabulary: Option<&'static Vocabulary>,
}

impl FieldDoc {
    /// Returns one of the field's options and the vocabulary that declares it.
    pub(crate) fn word(&self, option: &str) -> Option<(&'static Word, &'static Vocabulary)> {
        self.vocabulary?.find(option)
    }

    /// Returns the one-line description of an option, or `None` if only its fields are documented.
    #[must_use]
    pub fn meaning(&self, option: &str) -> Option<&'static str> {
        Some(self.word(option)?.0.meaning)
    }

    /// Returns whether the options have descriptions and no dedicated command lists them.
    #[must_use]
    pub fn explains_options(&self) -> bool {
        let is_it = |vocabulary: &Vocabulary| {
            vocabulary.told_by.is_empty() && !vocabulary.words.is_empty() && !vocabulary.varies
        };
        self.vocabulary.is_some_and(is_it)
    }

    /// Returns an example of an option as a scenario field.
    #[must_use]
    pub fn example(&self, option: &str) -> Option<String> {
        let (word, vocabulary) = self.word(option)?;
        if vocabulary.around.is_empty() && word.example == word.name {
            return None;
        }
        Some(vocabulary.around.replace("..", word.example))
    }

    /// Returns whether `other` accepts the same options, so that only one of the two needs to be documented.
    #[must_use]
    pub fn offers_what(&self, other: &FieldDoc) -> bool {
        match (self.vocabulary, other.vocabulary) {
            (Some(one), Some(other)) if !one.words.is_empty() && !one.varies => {
                std::ptr::eq(one.root(), other.root())
            }
            _ => self.path == other.path,
        }
    }
}
