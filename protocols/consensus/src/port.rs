//! The consensus port (Cachin, Guerraoui and Rodrigues, chapter 5).

use core::marker::PhantomData;

use kernel::prelude::*;
use macros::payload;

/// A request to propose a value: `<c, Propose | v>`. Only the first proposal of a process counts.
#[payload]
#[display("Propose {_0}")]
pub struct Propose<V>(pub V);

/// An indication of the decided value: `<c, Decide | v>`. A process that decided before a crash
/// repeats this indication immediately after it restarts.
#[payload]
#[display("Decide {_0}")]
pub struct Decide<V>(pub V);

/// A value in binary consensus.
#[payload(Copy)]
#[derive(macros::Settings)]
pub enum Bit {
    /// The value 0.
    #[display("0")]
    Zero,
    /// The value 1.
    #[display("1")]
    One,
}

/// The port of a single consensus instance with value type `V` and guarantee `G`.
///
/// # Examples
///
/// ```
/// use stormglass::consensus::{Consensus, Decide, Propose, Uniform};
/// use stormglass::prelude::*;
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

/// Uniform consensus, CGR module 5.2: no two processes decide differently, even if one of them
/// later crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Uniform;

/// Randomized consensus, CGR §5.5: every correct process decides with probability 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Randomized;

impl Guarantee for Uniform {}
impl Guarantee for Randomized {}
