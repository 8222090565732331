//! Counter-based randomness: every draw is a pure function of (seed, purpose, entity, ordinal,
//! lane).
//!
//! There is no shared generator state, so adding or removing a draw for one purpose or entity does
//! not change the others. The *entity* is usually a node, the *ordinal* counts that entity's
//! events, and the *lane* separates the decisions about one event.
//!
//! ```text
//! seed ──ChaCha8──▶ DrawKey (one per purpose) ──at(entity, ordinal)──▶ Draws ──word(lane)──▶ u64
//!                                                                        └─ below, chance, unit, Sampler
//! ```
//!
//! [`DrawKey`] and [`Draws`] define the random function. [`Probability`] is an exact threshold, and
//! [`Delay`] is a distribution of durations. [`detmath`] provides the only logarithm and
//! exponential functions that may influence a trace.
//!
//! This module is part of the simulation model. Changing any bit of any draw requires a new
//! `MODEL_VERSION`.
//!
//! # Examples
//!
//! ```
//! use stormglass::kernel::random::{Delay, DrawKey, Probability, Purpose};
//! use stormglass::kernel::time::SimDuration;
//!
//! // The same inputs always give the same value.
//! let draws = DrawKey::new(42, Purpose::Delay).at(7, 1000);
//! assert_eq!(draws.below(0, 6), draws.below(0, 6));
//! assert!(draws.chance(1, Probability::ALWAYS));
//!
//! let (min, max) = (SimDuration::from_millis(1), SimDuration::from_millis(10));
//! let sampler = Delay::Uniform { min, max }.sampler().unwrap();
//! assert!((min..=max).contains(&sampler.sample(draws, 2)));
//! ```

mod delay;
mod delay_filter;
pub mod detmath;
mod keyed;
mod normal;
mod probability;
#[cfg(test)]
mod statistics;

pub use delay::{Delay, DelayError, Sampler};
pub use delay_filter::DelayFilter;
pub use keyed::{DrawKey, Draws, LazyDrawKey, Purpose, mix};
pub use normal::normal_quantile;
pub use probability::{Probability, ProbabilityError};
