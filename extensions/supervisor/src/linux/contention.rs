//! The calls that wait for another process of the machine: file locks, System V semaphores and
//! message queues.
//!
//! The kernel executes a variant that fails instead of blocking. The thread then repeats its call
//! whenever another thread has run, because nothing else can end the wait.

use libc::*;
use rustix::fs::{StatVfsMountFlags, fstatvfs};

use super::Supervisor;
use super::outcome::{Outcome, error};
use super::sys::Descriptor;
use super::thread::{State, Thread};
use super::time::{TIMESPEC, read_time};

/// The commands of `fcntl` that wait for a lock, each with its variant.
pub const LOCK_COMMANDS: [[c_int; 2]; 2] = [[F_SETLKW, F_SETLK], [F_OFD_SETLKW, F_OFD_SETLK]];
/// Maximum number of operations of a `semop` that fit in [`Thread::scratch`].
const OPERATIONS_MAX: u64 = 40;

impl Supervisor {
    /// Handles a call on a lock, a semaphore or a message queue.
    pub(super) fn contended_call(&mut self, thread: &Thread) -> Option<Outcome> {
        let (number, mut arguments) = thread.call();
        // Other machines and runs would share a lock on a file of the host. `fcntl` cannot lock it
        // exclusively, because it is read-only.
        let is_exclusive = number == SYS_flock && arguments[1] as c_int & LOCK_EX != 0;
        if is_exclusive && thread.file(arguments[0]).is_some_and(|it| is_read_only(&it)) {
            return Some(self.reject(thread));
        }
        let mut add_flag = |index: usize, flag: c_int| {
            let can_block = arguments[index] as c_int & flag == 0;
            arguments[index] |= flag as u64;
            can_block
        };
        let mut timeout = None;
        let (can_block, busy): (_, &[c_int]) = match number {
            SYS_flock => (add_flag(1, LOCK_NB), &[EAGAIN]),
            SYS_msgsnd => (add_flag(3, IPC_NOWAIT), &[EAGAIN]),
            SYS_msgrcv => (add_flag(4, IPC_NOWAIT), &[ENOMSG]),
            SYS_fcntl => {
                let command = arguments[1] as c_int;
                let [_, variant] = LOCK_COMMANDS.iter().find(|it| it.contains(&command))?;
                arguments[1] = *variant as u64;
                (command != *variant, &[EAGAIN, EACCES])
            }
            SYS_semctl => (false, &[]),
            SYS_semop | SYS_semtimedop if arguments[2] <= OPERATIONS_MAX => {
                if number == SYS_semtimedop {
                    timeout = read_time(thread.id, std::mem::take(&mut arguments[3]), TIMESPEC);
                }
                let can_block = copy_operations(thread, arguments[1], arguments[2])?;
                arguments[1] = thread.scratch();
                (can_block, &[EAGAIN])
            }
            _ => return None,
        };
        let result = thread.execute_instead(number, &arguments);
        let is_busy = busy.contains(&(-result as c_int));
        if is_busy && can_block {
            return Some(Outcome::Contend(timeout));
        }
        if is_busy {
            return Some(Outcome::Idle(Some(result)));
        }
        // An earlier attempt has found the ID, so it has been removed since.
        if result == (-EINVAL).into() && thread.contention.is_some() {
            return Some(error(EIDRM));
        }
        let command = arguments[2] as c_int;
        if number == SYS_semctl && matches!(command, GETNCNT | GETZCNT) && result >= 0 {
            let waiters = self.threads.iter().filter(|it| waits_for_semaphore(it, arguments));
            return Some(Outcome::Return(waiters.count() as i64));
        }
        thread.set_result(result);
        // A thread that releases a lock must not take it again before the waiting ones have tried.
        let has_waiters = self.threads.iter().any(|it| matches!(it.state, State::Contending(_)));
        Some(if has_waiters { Outcome::Block(State::Throttled, Some(0)) } else { Outcome::Execute })
    }
}

/// Returns whether a `semctl` with `GETNCNT` or `GETZCNT` counts a thread. The kernel does not know
/// that the thread waits.
fn waits_for_semaphore(thread: &Thread, [set, index, command, ..]: [u64; 6]) -> bool {
    let (number, [own_set, address, count, ..]) = thread.call();
    let is_waiting = matches!(number, SYS_semop | SYS_semtimedop) && thread.contention.is_some();
    if !is_waiting || own_set as c_int != set as c_int {
        return false;
    }
    let operations = thread.id.read(address, count as usize * size_of::<sembuf>());
    operations.as_chunks::<{ size_of::<sembuf>() }>().0.iter().any(|bytes| {
        let semaphore = c_ushort::from_ne_bytes([bytes[0], bytes[1]]);
        let change = c_short::from_ne_bytes([bytes[2], bytes[3]]);
        let is_counted = if command as c_int == GETZCNT { change == 0 } else { change < 0 };
        semaphore == index as c_ushort && is_counted
    })
}

fn is_read_only(file: &Descriptor) -> bool {
    fstatvfs(file).is_ok_and(|it| it.f_flag.contains(StatVfsMountFlags::RDONLY))
}

/// Copies the operations of a `semop` to the thread's scratch memory, with `IPC_NOWAIT`. Returns
/// whether they can block, or `None` if only some can, because the result would be ambiguous.
fn copy_operations(thread: &Thread, address: u64, count: u64) -> Option<bool> {
    const FLAGS: usize = std::mem::offset_of!(sembuf, sem_flg);
    let mut bytes = thread.id.read(address, count as usize * size_of::<sembuf>());
    let mut blocking = 0;
    for operation in bytes.as_chunks_mut::<{ size_of::<sembuf>() }>().0 {
        let flags = c_short::from_ne_bytes([operation[FLAGS], operation[FLAGS + 1]]);
        blocking += u64::from(flags & IPC_NOWAIT as c_short == 0);
        operation[FLAGS..].copy_from_slice(&(flags | IPC_NOWAIT as c_short).to_ne_bytes());
    }
    thread.id.write(thread.scratch(), &bytes);
    (blocking == 0 || blocking == count).then_some(blocking > 0)
}
