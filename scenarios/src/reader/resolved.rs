//! A resolved value, and how it is written as RON: one canonical text for one value.

use std::fmt::Write;

use super::file::FileName;

/// A value with every default filled in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ron {
    /// A number, a text, a name: as it is written.
    Leaf(String),
    /// The name of a file.
    File(FileName),
    /// `Name(a: 1)`, or `(a: 1)` without a name.
    Struct(String, Vec<(&'static str, Ron)>),
    /// `Name(1, 2)`, or `Name` without arguments, or `(1, 2)`.
    Tuple(String, Vec<Ron>),
    /// `[1, 2]`
    List(Vec<Ron>),
    /// `{ "a": 1 }`
    Map(Vec<(String, Ron)>),
    /// What a field has if nothing is written for it.
    Default(Box<Ron>),
}

/// Opening bracket, closing bracket, and what stands between them, each with its key.
type Parts<'r> = (String, &'static str, Vec<(String, &'r Ron)>);

/// Nor is a list longer than this told where a line would be too long.
const LIST_WIDTH: usize = 20;

/// A line longer than this is broken up.
const WIDTH: usize = 100;

impl Ron {
    /// A text in quotes.
    pub(crate) fn text(text: &str) -> Ron {
        let mut out = String::from("\"");
        for c in text.chars() {
            match c {
                '"' => out.push_str("\\\""),
                '\\' => out.push_str("\\\\"),
                '\n' => out.push_str("\\n"),
                '\t' => out.push_str("\\t"),
                '\r' => out.push_str("\\r"),
                c if super::words::is_harmless(c) => out.push(c),
                c => out.extend(c.escape_unicode()),
            }
        }
        out.push('"');
        Ron::Leaf(out)
    }

    /// The value as a file: the outermost fields one a line.
    pub(crate) fn file(&self) -> String {
        let mut out = String::new();
        self.write(&mut out, 0, true);
        out.push('\n');
        out
    }

    /// The same with each file called as `name` says.
    pub(crate) fn with_files(&self, name: &dyn Fn(&FileName) -> String) -> Ron {
        let inside = |value: &Ron| value.with_files(name);
        let all = |items: &[Ron]| items.iter().map(inside).collect();
        match self {
            Ron::Leaf(_) => self.clone(),
            Ron::File(file) => Ron::text(&name(file)),
            Ron::Struct(word, fields) => {
                let fields = fields.iter().map(|(key, value)| (*key, inside(value)));
                Ron::Struct(word.clone(), fields.collect())
            }
            Ron::Tuple(word, items) => Ron::Tuple(word.clone(), all(items)),
            Ron::List(items) => Ron::List(all(items)),
            Ron::Map(entries) => {
                let entries = entries.iter();
                Ron::Map(
                    entries
                        .map(|(key, value)| (key.clone(), inside(value)))
                        .collect(),
                )
            }
            Ron::Default(value) => Ron::Default(Box::new(inside(value))),
        }
    }

    /// The items of a list, each on one line; none of what is no list. They say what is in a file, not where it is: draws depend on
    /// them.
    pub(crate) fn item_lines(&self) -> Vec<String> {
        let line = |item: &Ron| item.with_files(&FileName::content).line();
        match self {
            Ron::List(items) => items.iter().map(line).collect(),
            Ron::Default(value) => value.item_lines(),
            _ => Vec::new(),
        }
    }

    /// The value on one line.
    pub(crate) fn line(&self) -> String {
        let mut out = String::new();
        self.write_flat(&mut out);
        out
    }

    /// The value on one line, without the fields that have their defaults. If that is too much for a line, neither with what long lists
    /// hold.
    pub(crate) fn brief(&self) -> String {
        let mut brief = self.without_defaults();
        if brief.line().len() > WIDTH
            && let Ron::Struct(_, fields) = &mut brief
        {
            for (_, value) in fields {
                if matches!(value, Ron::List(_)) && value.line().len() > LIST_WIDTH {
                    *value = Ron::Leaf("[..]".to_owned());
                }
            }
        }
        brief.line()
    }

    /// The field of this name, also if it has its default.
    pub(crate) fn field(&mut self, name: &str) -> Option<&mut Ron> {
        let Ron::Struct(_, fields) = self.written() else {
            return None;
        };
        let (_, value) = fields.iter_mut().find(|(key, _)| *key == name)?;
        Some(value)
    }

    /// A default as if somebody had written it.
    pub(crate) fn written(&mut self) -> &mut Ron {
        if let Ron::Default(value) = self {
            *self = std::mem::replace(&mut **value, Ron::List(Vec::new()));
        }
        self
    }

    /// Sets a field, which may not be there.
    pub(crate) fn set(&mut self, name: &'static str, value: Ron) {
        if let Ron::Struct(_, fields) = self.written() {
            match fields.iter_mut().find(|(key, _)| *key == name) {
                Some((_, old)) => *old = value,
                None => fields.push((name, value)),
            }
        }
    }

    /// The value without the fields that have their defaults.
    pub(crate) fn without_defaults(&self) -> Ron {
        match self {
            Ron::Default(value) => value.without_defaults(),
            Ron::Struct(name, fields) => {
                let told = fields.iter().filter(|(_, value)| !value.is_default());
                let told: Vec<_> = told
                    .map(|(key, value)| (*key, value.without_defaults()))
                    .collect();
                match told.is_empty() && !name.is_empty() {
                    true => Ron::Leaf(name.clone()),
                    false => Ron::Struct(name.clone(), told),
                }
            }
            Ron::List(items) => Ron::List(items.iter().map(Ron::without_defaults).collect()),
            other => other.clone(),
        }
    }

    /// Is it what a field has if nothing is written for it? So is a struct without a name if all its fields are.
    pub(crate) fn is_default(&self) -> bool {
        match self {
            Ron::Default(_) => true,
            Ron::Struct(name, fields) if name.is_empty() => {
                fields.iter().all(|(_, value)| value.is_default())
            }
            _ => false,
        }
    }

    /// The value of a field that may be left out, which somebody has written. If all in it has its default, the first of that is
    /// told: `budget: ()` is a budget, and nothing is none.
    pub(crate) fn chosen(mut self) -> Ron {
        if self.is_default()
            && let Ron::Struct(_, fields) = &mut self
            && let Some((_, first)) = fields.first_mut()
        {
            first.written();
        }
        self
    }

    /// The brackets, and what stands between them: a key in front of each value or nothing.
    fn parts(&self) -> Option<Parts<'_>> {
        let part = |value| (String::new(), value);
        match self {
            Ron::Leaf(_) | Ron::File(_) => None,
            Ron::Default(value) => value.parts(),
            Ron::Tuple(name, items) if items.is_empty() && !name.is_empty() => None,
            Ron::Struct(name, fields) => {
                let fields = fields
                    .iter()
                    .map(|(key, value)| (format!("{key}: "), value))
                    .collect();
                Some((format!("{name}("), ")", fields))
            }
            Ron::Tuple(name, items) => {
                Some((format!("{name}("), ")", items.iter().map(part).collect()))
            }
            Ron::List(items) => Some(("[".to_owned(), "]", items.iter().map(part).collect())),
            Ron::Map(entries) => {
                let entries = entries
                    .iter()
                    .map(|(key, value)| (format!("{}: ", Ron::text(key).line()), value))
                    .collect();
                Some(("{".to_owned(), "}", entries))
            }
        }
    }

    fn write_flat(&self, out: &mut String) {
        let mut inside = |name: &str,
                          [open, close]: [char; 2],
                          parts: &mut dyn Iterator<Item = (&str, &Ron)>| {
            out.push_str(name);
            out.push(open);
            for (place, (key, value)) in parts.enumerate() {
                if place > 0 {
                    out.push_str(", ");
                }
                if !key.is_empty() {
                    out.extend([key, ": "]);
                }
                value.write_flat(out);
            }
            out.push(close);
        };
        let item = |value| ("", value);
        match self {
            Ron::Leaf(text) => out.push_str(text),
            Ron::Tuple(name, items) if items.is_empty() && !name.is_empty() => out.push_str(name),
            Ron::File(file) => Ron::text(&file.written).write_flat(out),
            Ron::Default(value) => value.write_flat(out),
            Ron::Struct(name, fields) => {
                inside(
                    name,
                    ['(', ')'],
                    &mut fields.iter().map(|(key, value)| (*key, value)),
                );
            }
            Ron::Tuple(name, items) => inside(name, ['(', ')'], &mut items.iter().map(item)),
            Ron::List(items) => inside("", ['[', ']'], &mut items.iter().map(item)),
            Ron::Map(entries) => {
                let keys: Vec<String> = entries
                    .iter()
                    .map(|(key, _)| Ron::text(key).line())
                    .collect();
                let values = entries.iter().map(|(_, value)| value);
                inside(
                    "",
                    ['{', '}'],
                    &mut keys.iter().map(String::as_str).zip(values),
                );
            }
        }
    }

    fn write(&self, out: &mut String, indent: usize, broken: bool) {
        let flat = self.line();
        let column = out.len() - out.rfind('\n').map_or(0, |at| at + 1);
        match self.parts() {
            Some((open, close, parts))
                if !parts.is_empty() && (broken || column + flat.len() > WIDTH) =>
            {
                out.push_str(&open);
                for (key, value) in parts {
                    let _ = write!(out, "\n{:1$}{key}", "", indent + 4);
                    value.write(out, indent + 4, false);
                    out.push(',');
                }
                let _ = write!(out, "\n{:1$}{close}", "", indent);
            }
            _ => out.push_str(&flat),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn breaks_long_values_and_keeps_short_ones_on_a_line() {
        let long: Vec<Ron> = (0..4).map(|_| Ron::text(&"x".repeat(30))).collect();
        let value = Ron::Struct(
            "S".to_owned(),
            vec![
                ("a", Ron::Tuple("All".to_owned(), vec![])),
                ("b", Ron::List(long)),
            ],
        );
        let x = "x".repeat(30);
        let item = format!("        \"{x}\",\n");
        assert_eq!(
            value.file(),
            format!("S(\n    a: All,\n    b: [\n{}    ],\n)\n", item.repeat(4))
        );
    }

    #[test]
    fn defaults_are_left_out_of_what_is_brief() {
        let leaf = |text: &str| Ron::Leaf(text.to_owned());
        let default = |value| Ron::Default(Box::new(value));
        let of = |relay, cores| {
            let server = Ron::Struct(String::new(), vec![("cores", cores)]);
            let fields = vec![("relay", relay), ("server", server)];
            Ron::Struct("Eager".to_owned(), fields)
        };
        let plain = of(default(leaf("true")), default(leaf("1")));
        assert_eq!(plain.line(), "Eager(relay: true, server: (cores: 1))");
        assert_eq!(plain.brief(), "Eager");
        let other = of(default(leaf("true")), leaf("2"));
        assert_eq!(other.brief(), "Eager(server: (cores: 2))");
        let budget = Ron::Struct(String::new(), vec![("ratio", default(leaf("0.1")))]);
        let some = |budget| Ron::Struct("Retry".to_owned(), vec![("budget", budget)]);
        assert_eq!(some(budget.clone()).brief(), "Retry");
        assert_eq!(some(budget.chosen()).brief(), "Retry(budget: (ratio: 0.1))");
        let lists = |count: usize| {
            let short = Ron::List(vec![leaf("1")]);
            let long = Ron::List(vec![leaf("12345678"); count]);
            let fields = vec![("a", short), ("b", long)];
            Ron::Struct("Queue".to_owned(), fields).brief()
        };
        assert_eq!(lists(3), "Queue(a: [1], b: [12345678, 12345678, 12345678])");
        assert_eq!(lists(50), "Queue(a: [1], b: [..])");
    }

    #[test]
    fn texts_read_back() {
        for text in ["", "a\"b\\c\n\t\r", "\u{0}\u{1b}\u{202e}", "åß∂ 🦀"] {
            assert_eq!(
                ron::from_str::<String>(&Ron::text(text).line()).unwrap(),
                text
            );
        }
    }
}
