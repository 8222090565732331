//! The unit and the direction that the heading of a column or a matrix gives its times.

use kernel::time::SimDuration;

use crate::syntax::message_text::sanitize_input;

/// The path that a time measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    OneWay,
    RoundTrip,
}

impl Direction {
    /// Returns the number of message delays in such a time.
    pub(crate) const fn delays(self) -> u32 {
        match self {
            Direction::OneWay => 1,
            Direction::RoundTrip => 2,
        }
    }

    pub(crate) const fn describe(self) -> &'static str {
        match self {
            Direction::OneWay => "one-way delays",
            Direction::RoundTrip => "round-trip times, which are halved",
        }
    }
}

/// The unit and the direction in a heading such as `rtt_ms` or `Latency (µs)`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Heading {
    pub(crate) unit: Option<SimDuration>,
    pub(crate) direction: Option<Direction>,
}

impl Heading {
    /// Interprets a heading. Fails if it states two units, or both directions.
    pub(crate) fn parse(text: &str) -> Result<Heading, String> {
        let words = split_words(text);
        let has_lowercase = text.contains(char::is_lowercase);
        let has_word = |names: &[&str]| {
            words.iter().any(|word| names.iter().any(|name| word.eq_ignore_ascii_case(name)))
        };
        let is_half = has_word(&["half", "halved"]) || text.replace(' ', "").contains("/2");
        let names_a_time = has_word(&["latency", "delay", "time", "rtt", "ping", "trip", "weight"]);
        let mut heading = Heading::default();
        for (index, word) in words.iter().enumerate() {
            let name = word.to_lowercase();
            let next = words.get(index + 1).map(|next| next.to_lowercase());
            let direction = match (name.as_str(), next.as_deref()) {
                ("rtt" | "rtts" | "srtt" | "ping" | "pings" | "roundtrip" | "twoway", _)
                | ("round", Some("trip" | "trips"))
                | ("two", Some("way")) => {
                    Some(if is_half { Direction::OneWay } else { Direction::RoundTrip })
                }
                ("oneway" | "owd", _) | ("one", Some("way")) => Some(Direction::OneWay),
                _ => None,
            };
            let is_in_brackets = ["()", "[]"]
                .iter()
                .any(|pair| text.contains(&format!("{}{word}{}", &pair[..1], &pair[1..])));
            // A quantity such as `every 10 s` describes something else.
            let follows_number = index > 0 && words[index - 1].parse::<u64>().is_ok();
            let is_unit = match name.as_str() {
                _ if follows_number && !is_in_brackets => false,
                // These are also a country, the end of a plural or a rate, and an ordinal.
                "us" if *word == "US" && has_lowercase && text.ends_with("_US") => {
                    let text = sanitize_input(text);
                    return Err(format!(
                        "`{text}` could name a country; write `us` for microseconds"
                    ));
                }
                "us" if *word == "US" && has_lowercase => false,
                "s" if index > 0 && text.contains(&format!("{}({word})", words[index - 1])) => {
                    names_a_time
                }
                "us" | "s" | "second" => {
                    is_in_brackets
                        || next.is_none()
                            && (index > 0 || name == "us")
                            && !text.contains(['/', '\''])
                }
                // `latency_min` is a minimum, and no network has delays of minutes.
                _ => SimDuration::of_unit(&name) <= Some(SimDuration::from_secs(1)),
            };
            let unit = SimDuration::of_unit(&name).filter(|_| is_unit);
            let stated_twice =
                if heading.unit.zip(unit).is_some_and(|(first, second)| first != second) {
                    "two units"
                } else if heading
                    .direction
                    .zip(direction)
                    .is_some_and(|(first, second)| first != second)
                {
                    "both one-way and round-trip times"
                } else {
                    heading.unit = heading.unit.or(unit);
                    heading.direction = heading.direction.or(direction);
                    continue;
                };
            return Err(format!("`{}` states {stated_twice}; keep one", sanitize_input(text)));
        }
        Ok(heading)
    }
}

/// Splits a text at punctuation, and where a capital follows a small letter, as in `latencyMs`.
fn split_words(text: &str) -> Vec<&str> {
    /// No heading is longer, and a name in a hostile file can be very long.
    const WORDS_MAX: usize = 64;
    let mut words = Vec::new();
    for mut rest in text.split(|next: char| !next.is_alphanumeric()).filter(|word| !word.is_empty())
    {
        while words.len() < WORDS_MAX && !rest.is_empty() {
            let mut pairs = rest.chars().zip(rest.char_indices().skip(1));
            let capital =
                pairs.find(|(previous, (_, next))| previous.is_lowercase() && next.is_uppercase());
            let (word, later) =
                rest.split_at(capital.map_or(rest.len(), |(_, (offset, _))| offset));
            words.push(word);
            rest = later;
        }
    }
    words
}
