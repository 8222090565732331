//! The names and descriptions of properties.

/// The class of a property: safety or liveness (Alpern and Schneider 1985).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PropertyKind {
    /// Nothing bad ever happens. Asserted with `always`.
    Safety,
    /// Something good eventually happens. Asserted with `eventually … within T`.
    Liveness,
}

/// The name, kind and description of a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PropertyInfo {
    /// The name used in scenarios, such as `no_duplication`.
    pub name: &'static str,
    /// The property's label in the literature, such as `RB2`. Empty if it has none.
    pub number: &'static str,
    /// Whether this is a safety or a liveness property.
    pub kind: PropertyKind,
    /// A one-sentence statement of the property.
    pub description: &'static str,
}

impl PropertyInfo {
    /// Describes a property that has no label in the literature.
    #[must_use]
    pub const fn new(
        name: &'static str,
        kind: PropertyKind,
        description: &'static str,
    ) -> PropertyInfo {
        let number = "";
        PropertyInfo {
            name,
            number,
            kind,
            description,
        }
    }

    /// Returns a copy with a different literature label, for use in another abstraction.
    #[must_use]
    pub const fn numbered(self, number: &'static str) -> PropertyInfo {
        PropertyInfo { number, ..self }
    }

    /// Returns the properties that a scenario can assert: first those in `guaranteed`, then the remaining ones in
    /// `all`.
    pub fn assertable(
        guaranteed: &'static [PropertyInfo],
        all: &'static [PropertyInfo],
    ) -> impl Iterator<Item = PropertyInfo> {
        let is_guaranteed = |name| guaranteed.iter().any(|info| info.name == name);
        let others = all.iter().filter(move |info| !is_guaranteed(info.name));
        guaranteed.iter().chain(others).copied()
    }
}
