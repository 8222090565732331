//! The consensus port (Cachin, Guerraoui and Rodrigues, chapter 5).

use core::fmt;
use core::marker::PhantomData;

use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;

/// A request to propose a value: `<c, Propose | v>`. Only the first proposal of a process counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Propose<V>(pub V);

impl<V: fmt::Display> fmt::Display for Propose<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Propose {}", self.0)
    }
}

/// An indication of the decided value: `<c, Decide | v>`. A process that decided before a crash repeats this indication
/// immediately after it restarts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Decide<V>(pub V);

impl<V: fmt::Display> fmt::Display for Decide<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Decide {}", self.0)
    }
}

/// A value in binary consensus.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Bit {
    /// The value 0.
    Zero,
    /// The value 1.
    One,
}

impl fmt::Display for Bit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Bit::Zero => "0",
            Bit::One => "1",
        })
    }
}

/// The port of a single consensus instance with value type `V` and guarantee `G`.
///
/// # Examples
///
/// ```
/// use spec::consensus::{Consensus, Decide, Propose, Uniform};
/// use sim_core::kernel::prelude::*;
///
/// // If every process proposes 7, then 7 is the only valid decision.
/// let request: Req<Consensus<u32, Uniform>> = Propose(7);
/// let indication: Ind<Consensus<u32, Uniform>> = Decide(request.0);
/// assert_eq!(indication.to_string(), "Decide 7");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Consensus<V, G>(PhantomData<fn() -> (V, G)>);

impl<V: Payload, G: Guarantee> Port for Consensus<V, G> {
    type Request = Propose<V>;
    type Indication = Decide<V>;
}

/// Uniform consensus, CGR module 5.2: no two processes decide differently, even if one of them later crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Uniform;

/// Randomized consensus, CGR §5.5: every correct process decides with probability 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Randomized;

impl Guarantee for Uniform {}
impl Guarantee for Randomized {}
