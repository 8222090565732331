//! The steps of an interleaving, and their syntax.

use std::fmt;
use std::str::FromStr;

use kernel::env::ChoiceValue;
use kernel::id::NodeId;
use kernel::spelling::Spelling;
use kernel::summary::{MAX_EXPLAINED_CHARS, summarize_into};
use kernel::time::SimDuration;

use crate::sim::value::ErasedValue;

/// The action of a [`InterleavingStep`]. The variants for messages hold the sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepAction {
    /// The node boots for the first time. Nodes without such a step boot in order, before all other
    /// steps.
    Boot,
    /// The node receives a request of the workload.
    Request,
    /// A timer of the node fires.
    Fire,
    /// The node receives a message.
    Deliver(NodeId),
    /// A message to the node is lost.
    Drop(NodeId),
    /// A message to the node is duplicated. Both copies stay in flight.
    Duplicate(NodeId),
    /// The node crashes.
    Crash,
    /// The node restarts from its disk.
    Restart,
}

/// One step of an interleaving.
///
/// The syntax is `ACTION TARGET [at TIME] [choose A,B] [crash-after K] [#DIGEST][: TEXT]`:
///
/// ```
/// use engine::sim::InterleavingStep;
///
/// for text in [
///     "crash 2",
///     "fire 0: election",
///     "fire 0 at 150ms choose =37,1500us: election",
///     "deliver 0->1 choose 1,0 crash-after 2 #0badcafe: Vote{term: 2}",
/// ] {
///     assert_eq!(
///         text.parse::<InterleavingStep>().map(|step| step.to_string()).as_deref(),
///         Ok(text)
///     );
/// }
/// assert!("deliver 1: Vote".parse::<InterleavingStep>().is_err(), "a message needs a sender");
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InterleavingStep {
    /// The action.
    pub action: StepAction,
    /// The node that takes the step, or the receiver of the message.
    pub node: NodeId,
    /// The earliest time of the step. It is needed only if the nodes' clocks matter.
    pub at: Option<SimDuration>,
    /// The text of the request, timer or message, as in a typed trace. The step applies to the
    /// oldest one with this text, or else to the most similar one of the same kind.
    pub text: String,
    /// The low bits of the digest of the value. It is needed only if different values have the same
    /// text.
    pub digest: Option<u32>,
    /// The results of the handler's random choices. An exact jitter is written as `=37`.
    pub choices: Vec<ChoiceValue>,
    /// If set, the node crashes after this many messages to other nodes, disk writes and
    /// indications of the handler.
    pub crash_after: Option<u32>,
    /// The place of the step in a recorded run. It has no syntax.
    pub origin: Option<StepOrigin>,
}

/// Identifies the message or the timer of a step by the step that created it.
///
/// Removing a step can change the contents of later messages, such as their ballot numbers. A step
/// with an origin still finds its message then, like the wildcards of Scott et al. (2016, section
/// 4.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepOrigin {
    /// The number of the step's first event in the recorded run.
    pub event: u64,
    /// The `event` of the step that sent the message or set the timer, or 0 for a boot.
    pub parent: u64,
    /// The kind of the message or the timer.
    pub kind: &'static str,
    /// The hash of the message, if it is known. Comparing it is faster than formatting the message.
    pub hash: Option<u64>,
}

impl InterleavingStep {
    /// Creates a step without a text or any options.
    #[must_use]
    pub const fn new(action: StepAction, node: NodeId) -> InterleavingStep {
        InterleavingStep {
            action,
            node,
            at: None,
            text: String::new(),
            digest: None,
            choices: Vec::new(),
            crash_after: None,
            origin: None,
        }
    }

    /// Returns whether the node is down after the step, because of that step.
    #[must_use]
    pub const fn crashes(&self) -> bool {
        self.crash_after.is_some() || matches!(self.action, StepAction::Crash)
    }

    /// Returns whether the step delivers a node's message to itself.
    #[must_use]
    pub fn is_loopback(&self) -> bool {
        self.action == StepAction::Deliver(self.node)
    }

    /// Returns whether the step is a loopback without options. If it is not listed, the message
    /// arrives immediately.
    #[must_use]
    pub fn is_plain_loopback(&self) -> bool {
        self.is_loopback() && self.choices.is_empty() && self.crash_after.is_none()
    }

    /// Returns the sender, if the step applies to a message.
    #[must_use]
    pub const fn sender(&self) -> Option<NodeId> {
        match self.action {
            StepAction::Deliver(from) | StepAction::Drop(from) | StepAction::Duplicate(from) => {
                Some(from)
            }
            _ => None,
        }
    }
}

impl fmt::Display for InterleavingStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.action {
            StepAction::Boot => "boot ",
            StepAction::Request => "request ",
            StepAction::Fire => "fire ",
            StepAction::Deliver(_) => "deliver ",
            StepAction::Drop(_) => "drop ",
            StepAction::Duplicate(_) => "duplicate ",
            StepAction::Crash => "crash ",
            StepAction::Restart => "restart ",
        })?;
        if let Some(from) = self.sender() {
            write!(f, "{}->", from.0)?;
        }
        write!(f, "{}", self.node.0)?;
        if let Some(at) = self.at {
            write!(f, " at {at}")?;
        }
        for (index, choice) in self.choices.iter().enumerate() {
            f.write_str(if index == 0 { " choose " } else { "," })?;
            match choice {
                ChoiceValue::Option(index) => write!(f, "{index}")?,
                ChoiceValue::Jitter(value) => write!(f, "={value}")?,
                ChoiceValue::Duration(duration) => write!(f, "{duration}")?,
            }
        }
        if let Some(effects) = self.crash_after {
            write!(f, " crash-after {effects}")?;
        }
        if let Some(digest) = self.digest {
            write!(f, " #{digest:08x}")?;
        }
        match self.text.as_str() {
            "" => Ok(()),
            text => write!(f, ": {text}"),
        }
    }
}

impl FromStr for InterleavingStep {
    type Err = ();

    fn from_str(text: &str) -> Result<InterleavingStep, ()> {
        let number = |text: &str| text.parse::<u32>().map_err(|_| ());
        let (head, text) = text.split_once(": ").unwrap_or((text, ""));
        let mut words = head.split_whitespace();
        let (action, target) = words.next().zip(words.next()).ok_or(())?;
        let (from, node) = match target.split_once("->") {
            Some((from, to)) => (Some(NodeId(number(from)?)), to),
            None => (None, target),
        };
        let node = NodeId(number(node)?);
        let action = match (action, from) {
            ("boot", None) if text.is_empty() => StepAction::Boot,
            ("request", None) => StepAction::Request,
            ("fire", None) => StepAction::Fire,
            ("deliver", Some(from)) => StepAction::Deliver(from),
            ("drop", Some(from)) if from != node => StepAction::Drop(from),
            ("duplicate", Some(from)) if from != node => StepAction::Duplicate(from),
            ("crash", None) if text.is_empty() => StepAction::Crash,
            ("restart", None) if text.is_empty() => StepAction::Restart,
            _ => return Err(()),
        };
        let runs_handler =
            !matches!(action, StepAction::Drop(_) | StepAction::Duplicate(_) | StepAction::Crash);
        let mut step = InterleavingStep::new(action, node);
        text.clone_into(&mut step.text);
        while let Some(word) = words.next() {
            match word {
                "at" if action != StepAction::Boot => {
                    step.at = Some(words.next().ok_or(())?.parse().map_err(|_| ())?)
                }
                "choose" if runs_handler => {
                    let values = words.next().ok_or(())?.split(',');
                    step.choices = values.map(parse_choice).collect::<Option<_>>().ok_or(())?;
                }
                "crash-after" if runs_handler => {
                    step.crash_after = Some(number(words.next().ok_or(())?)?)
                }
                _ => {
                    let digest = word.strip_prefix('#').ok_or(())?;
                    step.digest = Some(u32::from_str_radix(digest, 16).map_err(|_| ())?);
                }
            }
        }
        Ok(step)
    }
}

fn parse_choice(text: &str) -> Option<ChoiceValue> {
    if let Some(jitter) = text.strip_prefix('=') {
        return jitter.parse().ok().map(ChoiceValue::Jitter);
    }
    let option = text.parse().ok().map(ChoiceValue::Option);
    option.or_else(|| text.parse().ok().map(ChoiceValue::Duration))
}

/// Returns the text by which a recorded step names a value.
pub(crate) fn step_text(value: &dyn ErasedValue) -> String {
    spelled(value, Spelling::Numbered)
}

/// Returns the texts by which a step can name a value: that of a trace, and that of a snapshot.
pub(crate) fn step_texts(value: &dyn ErasedValue) -> impl Iterator<Item = String> {
    [Spelling::Numbered, Spelling::Stored].into_iter().map(|spelling| spelled(value, spelling))
}

fn spelled(value: &dyn ErasedValue, spelling: Spelling) -> String {
    let mut text = String::new();
    spelling.apply(|| summarize_into(&mut text, value, MAX_EXPLAINED_CHARS));
    text
}

/// Returns the digest that distinguishes values with the same text.
#[expect(clippy::cast_possible_truncation, reason = "the low bits are enough")]
pub(crate) const fn short_digest(hash: u64) -> u32 {
    hash as u32
}
