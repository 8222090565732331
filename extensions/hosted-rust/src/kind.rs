//! The kinds of messages and timers, which are known only at run time.

use std::sync::OnceLock;

use derive_more::Display;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Maximum number of distinct kinds in one process.
const KINDS_MAX: usize = 1_024;

/// The first word of a description. It is interned, because the engine counts messages by static
/// names.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Kind(pub(crate) &'static str);

impl Kind {
    /// Returns the kind of a description, or `None` if it does not start with a letter.
    pub(crate) fn of(description: &str) -> Option<Kind> {
        static KINDS: [OnceLock<Box<str>>; KINDS_MAX] = [const { OnceLock::new() }; KINDS_MAX];
        let mut words = description.split(|c: char| !c.is_alphanumeric() && c != '_');
        let word = words.next().filter(|it| it.starts_with(char::is_alphabetic))?;
        let mut known = KINDS.iter().map(|slot| slot.get_or_init(|| word.into()));
        let Some(kind) = known.find(|kind| ***kind == *word) else {
            panic!(
                "there are more than {KINDS_MAX} kinds of messages and timers, such as `{word}`; \
                 start each description with a fixed word, such as the name of an enum variant"
            );
        };
        Some(Kind(kind))
    }
}

impl Serialize for Kind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.0)
    }
}

impl<'de> Deserialize<'de> for Kind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Kind, D::Error> {
        Kind::of(&String::deserialize(deserializer)?)
            .ok_or_else(|| serde::de::Error::custom("a kind must start with a letter"))
    }
}
