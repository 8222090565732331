//! The values that the reader has resolved. They represent the parts of a scenario whose types only
//! a protocol knows.

use kernel::time::SimDuration;
use serde::ser::{SerializeStruct, SerializeStructVariant, SerializeTupleVariant};
use serde::{Serialize, Serializer};

use super::file::FileReference;
use super::serialize::{Literal, WIDTH, to_line};

/// A value with every default filled in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RonValue {
    /// A number, a Boolean or the name of an option.
    Leaf(String),
    /// A string, or a quantity with a unit.
    Text(String),
    Duration(SimDuration),
    /// A node ID.
    Node(u32),
    /// An inclusive range of node IDs.
    NodeRange(u32, u32),
    /// The name of a file.
    File(FileReference),
    /// `Name(a: 1)`, or `(a: 1)` without a name.
    Struct(&'static str, Vec<(&'static str, RonValue)>),
    /// `Name(1, 2)`, or `Name` without arguments.
    Tuple(&'static str, Vec<RonValue>),
    /// `[1, 2]`
    List(Vec<RonValue>),
    /// `{ "a": 1 }`
    Map(Vec<(String, RonValue)>),
    /// The default value of an omitted field.
    Default(Box<RonValue>),
}

/// Maximum width of a list in a brief line. If the line exceeds [`WIDTH`],
/// [`RonValue::to_brief_line`] replaces wider lists with `[..]`.
const LIST_WIDTH: usize = 20;

impl Serialize for RonValue {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        const TYPE: &str = "Value";
        match self {
            RonValue::Leaf(text) => Literal(text).serialize(serializer),
            RonValue::Text(text) => text.serialize(serializer),
            RonValue::Duration(duration) => duration.serialize(serializer),
            RonValue::Node(node) => node.serialize(serializer),
            RonValue::NodeRange(first, last) => (first..=last).serialize(serializer),
            RonValue::File(file) => file.source_path.serialize(serializer),
            RonValue::Struct("", fields) => {
                let mut out = serializer.serialize_struct(TYPE, fields.len())?;
                for (name, value) in fields {
                    out.serialize_field(name, value)?;
                }
                out.end()
            }
            RonValue::Struct(name, fields) => {
                let mut out = serializer.serialize_struct_variant(TYPE, 0, name, fields.len())?;
                for (name, value) in fields {
                    out.serialize_field(name, value)?;
                }
                out.end()
            }
            RonValue::Tuple(name, items) if items.is_empty() => {
                serializer.serialize_unit_variant(TYPE, 0, name)
            }
            RonValue::Tuple(name, items) => {
                let mut out = serializer.serialize_tuple_variant(TYPE, 0, name, items.len())?;
                for item in items {
                    out.serialize_field(item)?;
                }
                out.end()
            }
            RonValue::List(items) => items.serialize(serializer),
            RonValue::Map(entries) => {
                serializer.collect_map(entries.iter().map(|(key, value)| (key, value)))
            }
            RonValue::Default(value) => value.serialize(serializer),
        }
    }
}

impl RonValue {
    /// Creates a quoted string.
    pub(crate) fn text(text: &str) -> RonValue {
        RonValue::Text(text.to_owned())
    }

    /// Formats the value on one line.
    pub(crate) fn to_line(&self) -> String {
        match self {
            RonValue::Leaf(text) => text.clone(),
            value => to_line(value),
        }
    }

    /// Formats the value on one line, omitting default fields. If the line is too long, also elides
    /// long lists.
    pub(crate) fn to_brief_line(&self) -> String {
        let mut brief = self.without_defaults();
        if let RonValue::Struct(_, fields) = &mut brief {
            fields.retain(
                |(_, value)| !matches!(value, RonValue::File(file) if file.source_path == "."),
            );
        }
        if brief.to_line().len() > WIDTH
            && let RonValue::Struct(_, fields) = &mut brief
        {
            for (_, value) in fields {
                if matches!(value, RonValue::List(_)) && value.to_line().len() > LIST_WIDTH {
                    *value = RonValue::Leaf("[..]".to_owned());
                }
            }
        }
        brief.to_line()
    }

    /// Returns the value, whether or not it is a default.
    pub(crate) fn resolved(&self) -> &RonValue {
        match self {
            RonValue::Default(value) => value.resolved(),
            value => value,
        }
    }

    /// Returns the items or field values.
    pub(crate) fn children(&self) -> Vec<&RonValue> {
        match self.resolved() {
            RonValue::Struct(_, fields) => fields.iter().map(|(_, value)| value).collect(),
            RonValue::Tuple(_, items) | RonValue::List(items) => items.iter().collect(),
            RonValue::Map(entries) => entries.iter().map(|(_, value)| value).collect(),
            _ => Vec::new(),
        }
    }

    /// Returns the items or field values, unless the value is a default.
    fn stated_children(&mut self) -> Vec<&mut RonValue> {
        match self {
            RonValue::Struct(_, fields) => fields.iter_mut().map(|(_, value)| value).collect(),
            RonValue::Tuple(_, items) | RonValue::List(items) => items.iter_mut().collect(),
            RonValue::Map(entries) => entries.iter_mut().map(|(_, value)| value).collect(),
            _ => Vec::new(),
        }
    }

    /// Returns the node IDs that the scenario states, at any depth.
    pub(crate) fn nodes_mut(&mut self) -> Vec<&mut u32> {
        match self {
            RonValue::Node(node) => vec![node],
            RonValue::NodeRange(first, last) => vec![first, last],
            value => value.stated_children().into_iter().flat_map(RonValue::nodes_mut).collect(),
        }
    }

    /// Pairs each stated node ID with the ID in the same place of `other`, which may be a default.
    pub(crate) fn node_pairs(&mut self, other: &RonValue) -> Vec<(&mut u32, u32)> {
        match (self, other.resolved()) {
            (RonValue::Node(node), RonValue::Node(other)) => vec![(node, *other)],
            (RonValue::NodeRange(first, last), RonValue::NodeRange(from, to)) => {
                vec![(first, *from), (last, *to)]
            }
            (RonValue::Struct(_, fields), other) => {
                let shared =
                    fields.iter_mut().filter_map(|(name, it)| Some((it, other.field(name)?)));
                shared.flat_map(|(value, other)| value.node_pairs(other)).collect()
            }
            (value, other) if value.children().len() == other.children().len() => {
                let items = value.stated_children().into_iter().zip(other.children());
                items.flat_map(|(value, other)| value.node_pairs(other)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns the files and directories, at any depth.
    pub(crate) fn files_mut(&mut self) -> Vec<&mut FileReference> {
        match self {
            RonValue::File(file) => vec![file],
            RonValue::Default(value) => value.files_mut(),
            value => value.stated_children().into_iter().flat_map(RonValue::files_mut).collect(),
        }
    }

    /// Returns the field `name` of a struct.
    pub(crate) fn field(&self, name: &str) -> Option<&RonValue> {
        let RonValue::Struct(_, fields) = self.resolved() else {
            return None;
        };
        fields.iter().find(|(key, _)| *key == name).map(|(_, it)| it)
    }

    /// Returns the part that one segment of a `--set` path selects.
    pub(crate) fn child(&self, segment: &str) -> Option<&RonValue> {
        let is_named = |item: &&RonValue| matches!(item, RonValue::Struct(name, _) | RonValue::Tuple(name, _) if *name == segment);
        match (self.resolved(), segment.parse::<usize>()) {
            (RonValue::Map(entries), _) => {
                entries.iter().find(|(key, _)| key == segment).map(|(_, value)| value)
            }
            (RonValue::List(items), Ok(index)) => items.get(index),
            (RonValue::List(items), Err(_)) => items.iter().find(is_named),
            _ => self.field(segment),
        }
    }

    /// Lists the parts that differ from those of `original`, each as `path: value`.
    pub(crate) fn differences(&self, path: &str, original: &RonValue) -> Vec<String> {
        if self.to_line() == original.to_line() {
            return Vec::new();
        }
        let keys = |value: &RonValue| match value.resolved() {
            RonValue::Struct(_, fields) => fields.iter().map(|it| it.0.to_owned()).collect(),
            RonValue::Map(entries) => entries.iter().map(|it| it.0.clone()).collect(),
            _ => Vec::new(),
        };
        let is_same_kind = match (self.resolved(), original.resolved()) {
            (RonValue::Struct(own, _), RonValue::Struct(other, _)) => own == other,
            (RonValue::Map(_), RonValue::Map(_)) => true,
            _ => false,
        };
        if !is_same_kind && !path.is_empty() {
            return vec![format!("{path}: {}", self.without_defaults().to_line())];
        }
        let mut all = keys(self);
        all.extend(keys(original).into_iter().filter(|it| self.child(it).is_none()));
        let compare = |key: String| {
            let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
            match (self.child(&key), original.child(&key)) {
                (Some(own), Some(other)) => own.differences(&path, other),
                (Some(own), None) => vec![format!("{path}: {}", own.without_defaults().to_line())],
                (None, _) => vec![format!("no {path}")],
            }
        };
        all.into_iter().flat_map(compare).collect()
    }

    /// Returns the field `name`, even if it has its default value.
    pub(crate) fn field_mut(&mut self, name: &str) -> Option<&mut RonValue> {
        let RonValue::Struct(_, fields) = self.expand_default() else {
            return None;
        };
        let (_, value) = fields.iter_mut().find(|(key, _)| *key == name)?;
        Some(value)
    }

    /// Marks a default value as explicitly specified.
    pub(crate) fn expand_default(&mut self) -> &mut RonValue {
        if let RonValue::Default(value) = self {
            *self = std::mem::replace(&mut **value, RonValue::List(Vec::new()));
        }
        self
    }

    /// Removes a field of a struct, if it exists.
    pub(crate) fn remove(&mut self, name: &str) {
        if let RonValue::Struct(_, fields) = self.expand_default() {
            fields.retain(|(key, _)| *key != name);
        }
    }

    /// Sets a field, adding it if necessary.
    pub(crate) fn set(&mut self, name: &'static str, value: RonValue) {
        if let RonValue::Tuple(keyword, items) = self.expand_default()
            && items.is_empty()
        {
            *self = RonValue::Struct(keyword, Vec::new());
        }
        if let RonValue::Struct(_, fields) = self.expand_default() {
            match fields.iter_mut().find(|(key, _)| *key == name) {
                Some((_, old)) => *old = value,
                None => fields.push((name, value)),
            }
        }
    }

    /// Returns the value without its default fields.
    pub(crate) fn without_defaults(&self) -> RonValue {
        match self {
            RonValue::Default(value) => value.without_defaults(),
            RonValue::Struct(name, fields) => {
                // A default path depends on the scenario's location, so a copy elsewhere must state
                // it.
                let is_path = |value: &RonValue| matches!(value.resolved(), RonValue::File(_));
                let explicit =
                    fields.iter().filter(|(_, value)| !value.is_default() || is_path(value));
                let explicit: Vec<_> =
                    explicit.map(|(key, value)| (*key, value.without_defaults())).collect();
                if explicit.is_empty() && !name.is_empty() {
                    RonValue::Tuple(name, Vec::new())
                } else {
                    RonValue::Struct(name, explicit)
                }
            }
            RonValue::List(items) => {
                RonValue::List(items.iter().map(RonValue::without_defaults).collect())
            }
            RonValue::Map(entries) => {
                let entries =
                    entries.iter().map(|(key, value)| (key.clone(), value.without_defaults()));
                RonValue::Map(entries.collect())
            }
            other => other.clone(),
        }
    }

    /// Returns whether the value is a default. An anonymous struct is a default if all its fields
    /// are.
    pub(crate) fn is_default(&self) -> bool {
        match self {
            RonValue::Default(_) => true,
            RonValue::Struct("", fields) => fields.iter().all(|(_, value)| value.is_default()),
            _ => false,
        }
    }

    /// Marks the value of an optional field as present. If the value is a struct whose fields all
    /// have their defaults, its first field is made explicit, so that the struct is not omitted
    /// from the output. For example, `budget: ()` enables a budget, whereas omitting `budget` does
    /// not.
    pub(crate) fn mark_present(mut self) -> RonValue {
        if self.is_default()
            && let RonValue::Struct(_, fields) = &mut self
            && let Some((_, first)) = fields.first_mut()
        {
            first.expand_default();
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brief_form_omits_defaults() {
        let leaf = |text: &str| RonValue::Leaf(text.to_owned());
        let default = |value| RonValue::Default(Box::new(value));
        let eager_protocol = |relay, cores| {
            let server = RonValue::Struct("", vec![("cores", cores)]);
            let fields = vec![("relay", relay), ("server", server)];
            RonValue::Struct("Eager", fields)
        };
        let plain = eager_protocol(default(leaf("true")), default(leaf("1")));
        assert_eq!(plain.to_line(), "Eager(relay: true, server: (cores: 1))");
        assert_eq!(plain.to_brief_line(), "Eager");
        let other = eager_protocol(default(leaf("true")), leaf("2"));
        assert_eq!(other.to_brief_line(), "Eager(server: (cores: 2))");
        let budget = RonValue::Struct("", vec![("ratio", default(leaf("0.1")))]);
        let retry_policy = |budget| RonValue::Struct("Retry", vec![("budget", budget)]);
        assert_eq!(retry_policy(budget.clone()).to_brief_line(), "Retry");
        assert_eq!(
            retry_policy(budget.mark_present()).to_brief_line(),
            "Retry(budget: (ratio: 0.1))"
        );
        let lists = |count: usize| {
            let short = RonValue::List(vec![leaf("1")]);
            let long = RonValue::List(vec![leaf("12345678"); count]);
            let fields = vec![("a", short), ("b", long)];
            RonValue::Struct("Queue", fields).to_brief_line()
        };
        assert_eq!(lists(3), "Queue(a: [1], b: [12345678, 12345678, 12345678])");
        assert_eq!(lists(50), "Queue(a: [1], b: [..])");
    }

    #[test]
    fn strings_round_trip() {
        for text in ["", "a\"b\\c\n\t\r", "\u{0}\u{1b}\u{202e}", "åß∂ 🦀", r"'a' \' \\'"] {
            assert_eq!(ron::from_str::<String>(&RonValue::text(text).to_line()).unwrap(), text);
        }
    }
}
