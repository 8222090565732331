//! Single messages, named in a scenario: those that alone arrive, and those that are late.

use sim_core::kernel::time::Span;
use std::fmt;
use std::str::FromStr;

/// One message: `0->2 Vote #1` is the first Vote from 0 to 2. It stays the same if others are added or left out.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SingleMessage {
    /// The sender.
    pub from: u32,
    /// The receiver.
    pub to: u32,
    /// The word with which a trace begins the text of the message; may be empty.
    pub kind: String,
    /// Which of those it is, from 1.
    pub number: u64,
}

impl fmt::Display for SingleMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}->{} ", self.from, self.to)?;
        if !self.kind.is_empty() {
            write!(f, "{} ", self.kind)?;
        }
        write!(f, "#{}", self.number)
    }
}

impl FromStr for SingleMessage {
    type Err = ();

    fn from_str(text: &str) -> Result<SingleMessage, ()> {
        let (way, rest) = text.trim().split_once(char::is_whitespace).ok_or(())?;
        let (from, to) = way.split_once("->").ok_or(())?;
        let (kind, number) = rest.split_once('#').ok_or(())?;
        let number = number.trim().parse().map_err(|_| ())?;
        if number == 0 {
            return Err(());
        }
        Ok(SingleMessage {
            from: from.parse().map_err(|_| ())?,
            to: to.parse().map_err(|_| ())?,
            kind: kind.trim().to_owned(),
            number,
        })
    }
}

/// A timer that runs out, where it is written out which do: `0 election at 150ms`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// Whose timer.
    pub node: u32,
    /// The word with which a trace begins its name, or its whole name; may be empty.
    pub kind: String,
    /// When, since the start.
    pub at: Span,
}

impl fmt::Display for Expiry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ", self.node)?;
        if !self.kind.is_empty() {
            write!(f, "{} ", self.kind)?;
        }
        write!(f, "at {}", self.at)
    }
}

impl FromStr for Expiry {
    type Err = ();

    fn from_str(text: &str) -> Result<Expiry, ()> {
        let (who, at) = text.rsplit_once(" at ").ok_or(())?;
        let (node, kind) = who.trim().split_once(' ').unwrap_or((who.trim(), ""));
        Ok(Expiry {
            node: node.parse().map_err(|_| ())?,
            kind: kind.trim().to_owned(),
            at: at.parse().map_err(|_| ())?,
        })
    }
}

/// A message that arrives, where it is written out which do: `0->2 Vote #1 at 5ms`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The message.
    pub message: SingleMessage,
    /// When it arrives, since the start; none if that is left to the network.
    pub at: Option<Span>,
}

impl fmt::Display for Delivery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message.fmt(f)?;
        self.at.map_or(Ok(()), |at| write!(f, " at {at}"))
    }
}

impl FromStr for Delivery {
    type Err = ();

    fn from_str(text: &str) -> Result<Delivery, ()> {
        let (message, at) = match text.split_once(" at ") {
            Some((message, at)) => (message, Some(at.parse().map_err(|_| ())?)),
            None => (text, None),
        };
        let message = message.parse()?;
        Ok(Delivery { message, at })
    }
}

/// A message that takes longer than others: `0->2 Vote #1 by 200ms`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Late {
    /// The message.
    pub message: SingleMessage,
    /// How much longer.
    pub by: Span,
}

impl fmt::Display for Late {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} by {}", self.message, self.by)
    }
}

impl FromStr for Late {
    type Err = ();

    fn from_str(text: &str) -> Result<Late, ()> {
        let (message, by) = text.split_once(" by ").ok_or(())?;
        Ok(Late {
            message: message.parse()?,
            by: by.parse().map_err(|_| ())?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timer_is_read_as_it_is_written() {
        for text in ["3 heartbeat at 150ms", "0 at 5ms"] {
            let expiry: Expiry = text.parse().expect("a timer");
            assert_eq!(expiry.to_string(), text);
        }
        for text in ["heartbeat at 5ms", "1 heartbeat", "1 heartbeat at noon"] {
            assert_eq!(text.parse::<Expiry>(), Err(()));
        }
    }
}
