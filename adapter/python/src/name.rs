//! Interned names. The engine identifies message kinds, marks and gauges by static strings.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{PoisonError, RwLock};

use kernel::text::Text;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

/// Limits on the memory of the names, which is never freed. Names can arrive from the network.
const NAMES_MAX: usize = 20_000;
const NAME_BYTES_MAX: usize = 256;

static NAMES: RwLock<BTreeSet<&str>> = RwLock::new(BTreeSet::new());

/// A string that is allocated once per process.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct Name(pub &'static str);

impl Name {
    /// Interns `text`. Returns `None` if it is too long or there are too many names.
    pub fn new(text: &str) -> Option<Name> {
        let known = NAMES.read().unwrap_or_else(PoisonError::into_inner).get(text).copied();
        known.map(Name).or_else(|| {
            let mut names = NAMES.write().unwrap_or_else(PoisonError::into_inner);
            (names.len() < NAMES_MAX && text.len() <= NAME_BYTES_MAX).then(|| {
                let name: &str = text.to_owned().leak();
                names.insert(name);
                Name(name)
            })
        })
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

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}
