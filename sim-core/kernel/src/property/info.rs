//! The names and descriptions of properties.

/// The class of a property: safety or liveness (Alpern and Schneider 1985).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PropertyKind {
    /// Nothing bad ever happens. Asserted with `always`.
    Safety,
    /// Something good eventually happens. Asserted with `eventually … within T`.
    Liveness,
}

/// The nodes that own a violation of a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Attribution {
    /// One node has a wrong output or lacks a result. The check can continue for the other nodes.
    Node,
    /// The outputs of two nodes disagree, regardless of the outputs of all others.
    Pair,
    /// The outputs of all nodes together are wrong, and the check ends at the first violation. A
    /// liveness property has obligations of the system, and accepts no scope.
    System,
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
    /// The nodes that own a violation, which determines the meaning of a scope.
    pub attribution: Attribution,
    /// Whether the verdict depends on the time between events, and not only on their order.
    /// `stormglass explore` rejects such a property. The deadline of a liveness property does not
    /// count.
    pub is_timed: bool,
    /// Whether the property is an invariant that reads the nodes' clocks. An exploration and a
    /// real-time run skip it, because they lack those clocks.
    pub reads_clocks: bool,
    /// Whether the delivery of a forged message would violate the property. A blocked forgery then
    /// exercises it.
    pub detects_forgery: bool,
}

impl PropertyInfo {
    /// Describes a property that has no label in the literature.
    #[must_use]
    pub const fn new(
        name: &'static str,
        kind: PropertyKind,
        description: &'static str,
    ) -> PropertyInfo {
        PropertyInfo {
            name,
            number: "",
            kind,
            description,
            attribution: Attribution::Node,
            is_timed: false,
            reads_clocks: false,
            detects_forgery: false,
        }
    }

    /// Returns a copy with a different literature label, for use in another abstraction.
    #[must_use]
    pub const fn numbered(self, number: &'static str) -> PropertyInfo {
        PropertyInfo { number, ..self }
    }

    /// Sets [`Attribution::Pair`].
    #[must_use]
    pub const fn pairwise(self) -> PropertyInfo {
        PropertyInfo { attribution: Attribution::Pair, ..self }
    }

    /// Sets [`Attribution::System`].
    #[must_use]
    pub const fn cross_node(self) -> PropertyInfo {
        PropertyInfo { attribution: Attribution::System, ..self }
    }

    /// Sets [`PropertyInfo::is_timed`].
    #[must_use]
    pub const fn timed(self) -> PropertyInfo {
        PropertyInfo { is_timed: true, ..self }
    }

    /// Sets [`PropertyInfo::detects_forgery`].
    #[must_use]
    pub const fn detecting_forgery(self) -> PropertyInfo {
        PropertyInfo { detects_forgery: true, ..self }
    }

    /// Returns the properties that a scenario can assert: first those in `guaranteed`, then the
    /// remaining ones in `all`.
    pub fn assertable(
        guaranteed: &'static [PropertyInfo],
        all: &'static [PropertyInfo],
    ) -> impl Iterator<Item = PropertyInfo> {
        let is_guaranteed = |name| guaranteed.iter().any(|info| info.name == name);
        let others = all.iter().filter(move |info| !is_guaranteed(info.name));
        guaranteed.iter().chain(others).copied()
    }
}
