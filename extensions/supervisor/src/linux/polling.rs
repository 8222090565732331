//! Deterministic preemption of polling loops that count their iterations.
//!
//! The registers of such a loop never [repeat](super::spin), so only the addresses of its
//! instructions show the cycle. A long computation has such a cycle too, and ends by itself. A loop
//! therefore counts as polling only if it synchronizes with other threads, reads no clock, and
//! keeps its count in memory, so that its registers repeat at some instruction.
//!
//! The count depends on the moment of the interruption. If it affects the program's behavior, the
//! run is reported as nondeterministic.

use std::ffi::c_int;
use std::sync::atomic::Ordering::Relaxed;

use super::stepping::{ITERATIONS, ThreadState, read_state, single_step};
use super::thread::Thread;

/// Maximum number of instructions in a cycle.
const PERIOD_MAX: usize = 2_000;
/// The number of iterations after which a thread is still in a known loop. The first one may read
/// the value that ends the second.
const CONFIRMING_ITERATIONS: usize = 2;

/// The place of an instruction: its address, and the depth of its call. The outermost place is the
/// least, because a thread is least likely to hold a lock there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    depth: u64,
    address: u64,
}

impl Place {
    const fn of(state: &ThreadState) -> Place {
        Place { depth: !state.stack_pointer, address: state.address }
    }
}

/// The places of one iteration, from the canonical one on.
#[derive(Debug)]
pub struct PollingLoop(Vec<Place>);

impl PollingLoop {
    /// Single-steps a thread to find its loop. Without one, returns the signal to deliver, or 0.
    pub fn find(thread: &Thread) -> Result<PollingLoop, c_int> {
        let clock =
            || thread.process.vdso.borrow().as_ref().map(|it| it.clocks().now.load(Relaxed));
        let start = clock();
        let mut states = Vec::new();
        for _ in 0..ITERATIONS * PERIOD_MAX {
            states.push(read_state(thread).ok_or(0)?);
            single_step(thread)?;
        }
        let places = Vec::from_iter(states.iter().map(Place::of));
        let is_period = |it: &usize| places[*it..] == places[..places.len() - it];
        let period = (1..=PERIOD_MAX).find(is_period).ok_or(0)?;
        let has_equal_registers =
            |first: usize| states[first..].iter().step_by(period).all(|it| *it == states[first]);
        let synchronizes = |it: &Place| is_synchronizing(&thread.id.read(it.address, 2));
        if clock() != start
            || !(0..period).any(has_equal_registers)
            || !places[..period].iter().any(synchronizes)
        {
            return Err(0);
        }
        let canonical = places[..2 * period].windows(period).min().ok_or(0)?;
        Ok(PollingLoop(canonical.to_vec()))
    }

    /// Single-steps a thread to the canonical place, if it is still in this loop. Otherwise,
    /// returns the signal to deliver, or 0.
    pub fn follow(&self, thread: &Thread) -> Result<(), c_int> {
        let period = self.0.len();
        // A place can occur several times in an iteration.
        let mut positions = Vec::from_iter(0..period);
        for steps in 0.. {
            let place = Place::of(&read_state(thread).ok_or(0)?);
            positions.retain(|it| self.0[(it + steps) % period] == place);
            let position = (positions.first().ok_or(0)? + steps) % period;
            if position == 0 && steps >= CONFIRMING_ITERATIONS * period {
                break;
            }
            single_step(thread)?;
        }
        Ok(())
    }
}

/// Returns whether an instruction has the `lock` prefix, or is `pause` or `xchg`.
const fn is_synchronizing(code: &[u8]) -> bool {
    matches!(code, [0xf0 | 0x86 | 0x87, _] | [0xf3, 0x90] | [0x40..=0x4f, 0x86 | 0x87])
}
