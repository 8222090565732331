//! Interned names. The engine identifies message kinds, marks and gauges by static strings.

use std::fmt;

use kernel::text::{Text, intern};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

const NAME_BYTES_MAX: usize = 256;

/// A string that is allocated once per process.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, derive_more::Display)]
#[serde(transparent)]
pub struct Name(pub &'static str);

impl Name {
    /// Interns `text`. Returns `None` if it is too long or there are too many names.
    pub fn new(text: &str) -> Option<Name> {
        Some(text).filter(|it| it.len() <= NAME_BYTES_MAX).and_then(intern).map(Name)
    }

    pub fn intern<E: Error>(text: &str) -> Result<Name, E> {
        Name::new(text)
            .ok_or_else(|| E::custom("a name is too long, or there are too many distinct names"))
    }
}

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Name, D::Error> {
        Name::intern(Text::deserialize(deserializer)?.as_str())
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}
