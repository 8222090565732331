//! Reads, writes and polls. The kernel executes such a call only when it can return immediately.

use libc::*;
use rustix::fs::{Stat, fstat};
use rustix::io::Errno;
use rustix::net::sockopt::socket_type;
use rustix::net::{SendFlags, SocketType};

use super::Supervisor;
use super::durations::MILLISECOND;
use super::outcome::{Outcome, SPIN_THRESHOLD};
use super::sys::{self, Descriptor};
use super::thread::{State, Thread};
use super::time::{TIMESPEC, TIMEVAL, read_time};

/// Maximum number of bytes that one emulated call transfers.
pub const TRANSFER_MAX: u64 = 1 << 24;
/// Maximum number of descriptors in one `poll` or `select`, and of buffers in one `writev`.
const ENTRIES_MAX: u64 = 1 << 16;
/// The number of calls without progress that one write offsets. A logger reads the clock for each
/// line.
const CALLS_PER_WRITE: u32 = 16;
/// The device numbers of `/dev/random` and `/dev/urandom`.
const RANDOM_DEVICES: [u64; 2] = [makedev(1, 8), makedev(1, 9)];

/// The arguments of any kind of read or write. Of several messages, only the first is transferred.
#[derive(Default)]
pub struct Transfer {
    /// The address and the length of each buffer.
    buffers: Vec<[u64; 2]>,
    pub flags: c_int,
    has_control_data: bool,
    /// The address of the `msghdr`, if there is one.
    pub header: Option<u64>,
    /// The addresses of the peer's socket address and, for a read, of its length.
    pub peer: [u64; 2],
}

impl Transfer {
    pub fn of(thread: &Thread) -> Transfer {
        let (number, [_, second, third, fourth, fifth, sixth]) = thread.call();
        let vector = |start: u64, count: u64| {
            (0..count.min(ENTRIES_MAX))
                .map(|it| thread.id.read_words(start.wrapping_add(16 * it)))
                .collect()
        };
        let message = |flags: u64| {
            let [name, _, start, count, _, control_length] = thread.id.read_words(second);
            Transfer {
                buffers: vector(start, count),
                flags: flags as c_int,
                header: Some(second),
                has_control_data: control_length > 0,
                peer: [name, second.wrapping_add(8)],
            }
        };
        let plain = |buffers| Transfer { buffers, ..Transfer::default() };
        match number {
            SYS_read | SYS_write | SYS_pwrite64 => plain(vec![[second, third]]),
            SYS_readv | SYS_writev | SYS_pwritev | SYS_pwritev2 => plain(vector(second, third)),
            SYS_recvfrom | SYS_sendto => Transfer {
                flags: fourth as c_int,
                peer: [fifth, sixth],
                ..plain(vec![[second, third]])
            },
            SYS_recvmsg | SYS_sendmsg => message(third),
            SYS_recvmmsg | SYS_sendmmsg => message(fourth),
            _ => Transfer::default(),
        }
    }

    pub fn length(&self) -> u64 {
        self.buffers.iter().fold(0, |sum, it| it[1].saturating_add(sum))
    }

    pub fn can_block(&self, file: &Descriptor) -> bool {
        self.flags & MSG_DONTWAIT == 0 && !file.is_nonblocking()
    }

    pub fn gather(&self, thread: &Thread) -> Vec<u8> {
        let mut bytes = Vec::new();
        for [address, length] in &self.buffers {
            bytes.extend(
                thread.id.read(*address, (TRANSFER_MAX - bytes.len() as u64).min(*length) as usize),
            );
        }
        bytes
    }

    pub fn scatter(&self, thread: &Thread, mut bytes: &[u8]) {
        for [address, length] in &self.buffers {
            let (part, rest) = bytes.split_at(bytes.len().min(*length as usize));
            thread.id.write(*address, part);
            bytes = rest;
        }
    }
}

/// Returns the outcome of a read or write that has transferred `length` bytes.
pub fn transferred(thread: &Thread, length: usize) -> Outcome {
    let (SYS_sendmmsg | SYS_recvmmsg, [_, header, ..]) = thread.call() else {
        return Outcome::Return(length as i64);
    };
    thread
        .id
        .write(header.wrapping_add(size_of::<msghdr>() as u64), &(length as u32).to_ne_bytes());
    Outcome::Return(1)
}

pub const fn is_read(number: c_long) -> bool {
    matches!(
        number,
        SYS_read | SYS_readv | SYS_recvfrom | SYS_recvmsg | SYS_recvmmsg | SYS_accept | SYS_accept4
    )
}

pub const fn is_write(number: c_long) -> bool {
    matches!(
        number,
        SYS_write | SYS_writev | SYS_sendto | SYS_sendmsg | SYS_sendmmsg | SYS_sendfile
    )
}

impl Supervisor {
    /// Handles a call on one file descriptor.
    pub(super) fn descriptor_call(&mut self, thread: &mut Thread) -> Option<Outcome> {
        let (number, arguments) = thread.call();
        let file = thread.file(match number {
            SYS_splice | SYS_copy_file_range => arguments[2],
            SYS_mmap => arguments[4],
            _ => arguments[0],
        })?;
        let status = fstat(&file).ok()?;
        if is_write(number) {
            thread.idle_calls =
                thread.idle_calls.min(SPIN_THRESHOLD).saturating_sub(CALLS_PER_WRITE);
        }
        let output =
            self.outputs.iter_mut().find(|it| it.identity == (status.st_dev, status.st_ino));
        // A copy cannot block on a full pipe.
        if let (Some(output), SYS_write | SYS_writev) = (output, number) {
            let bytes = Transfer::of(thread).gather(thread);
            output.bytes.extend(&bytes);
            return Some(transferred(thread, bytes.len()));
        }
        match (status.st_mode & S_IFMT, self.machine.clone()) {
            (S_IFCHR, _) if is_read(number) && RANDOM_DEVICES.contains(&status.st_rdev) => {
                let [address, length] = *Transfer::of(thread).buffers.first()?;
                Some(self.random_bytes(thread.id, address, length))
            }
            (S_IFREG | S_IFDIR, machine) => self.file_call(&machine?, thread, &file, &status),
            (S_IFSOCK, Some(machine)) if machine.network().find(status.st_ino).is_some() => {
                machine.network().socket_call(thread, file, &status)
            }
            (S_IFSOCK, Some(machine)) => {
                transfer(thread, file, &status, None).or_else(|| machine.unix_socket_call(thread))
            }
            _ => transfer(thread, file, &status, None),
        }
    }
}

/// Handles a read or a write on a file that can block.
pub fn transfer(
    thread: &mut Thread,
    file: Descriptor,
    status: &Stat,
    timeout: Option<u64>,
) -> Option<Outcome> {
    let (number, [first, second, third, fourth, ..]) = thread.call();
    let transfer = Transfer::of(thread);
    let event = if is_read(number) { POLLIN } else { is_write(number).then_some(POLLOUT)? };
    if !transfer.can_block(&file) {
        return (event == POLLIN).then_some(Outcome::Idle(None));
    }
    if number == SYS_read && third == 0 {
        return None;
    }
    let is_ready = file.is_ready(event);
    let is_stream = || socket_type(&file) == Ok(SocketType::STREAM);
    let is_pipe = status.st_mode & S_IFMT == S_IFIFO;
    // A writable file has room for this many bytes. A socket that is not writable can have room
    // too.
    let room = if is_pipe { PIPE_BUF as u64 } else { 1 << 16 };
    let may_block =
        event == POLLOUT && (!is_ready || transfer.length() > room || thread.transferred > 0);
    if may_block && transfer.length() > 0 && !transfer.has_control_data && (is_pipe || is_stream())
    {
        write_all(thread, file, is_pipe, timeout)
    } else if !is_ready {
        Some(Outcome::Block(State::Retrying(file, event), timeout))
    } else if number == SYS_sendfile {
        Some(Outcome::Return(
            thread.execute_instead(number, &[first, second, third, fourth.min(room)]),
        ))
    } else if event == POLLIN
        && transfer.flags & (MSG_WAITALL | MSG_PEEK) == MSG_WAITALL
        && is_stream()
    {
        Some(receive_all(thread, file, &transfer, timeout))
    } else {
        None
    }
}

/// Continues a blocking write to a pipe or a stream.
fn write_all(
    thread: &mut Thread,
    file: Descriptor,
    is_pipe: bool,
    timeout: Option<u64>,
) -> Option<Outcome> {
    let bytes = Transfer::of(thread).gather(thread);
    while let Some(rest @ [_, ..]) = bytes.get(thread.transferred..) {
        let result = if !is_pipe {
            rustix::net::send(&file, rest, SendFlags::DONTWAIT | SendFlags::NOSIGNAL)
        } else if file.is_ready(POLLOUT) {
            rustix::io::write(&file, &rest[..rest.len().min(PIPE_BUF)])
        } else {
            Err(Errno::AGAIN)
        };
        match result {
            Ok(length) => thread.transferred += length,
            Err(Errno::AGAIN) => {
                return Some(Outcome::Block(State::Retrying(file, POLLOUT), timeout));
            }
            Err(_) => break,
        }
    }
    // If the file is broken, the thread's own call raises the signal.
    let total = std::mem::take(&mut thread.transferred);
    (total > 0).then(|| transferred(thread, total))
}

/// Continues a read with `MSG_WAITALL` on a readable stream.
fn receive_all(
    thread: &mut Thread,
    file: Descriptor,
    transfer: &Transfer,
    timeout: Option<u64>,
) -> Outcome {
    let mut bytes = transfer.gather(thread);
    let length = rustix::io::read(&file, bytes.get_mut(thread.transferred..).unwrap_or_default())
        .unwrap_or(0);
    thread.transferred += length;
    transfer.scatter(thread, &bytes);
    if length > 0 && thread.transferred < bytes.len() {
        return Outcome::Block(State::Retrying(file, POLLIN), timeout);
    }
    let total = std::mem::take(&mut thread.transferred);
    transferred(thread, total)
}

/// Handles the calls that wait for several files.
pub fn poll_call(thread: &mut Thread) -> Option<Outcome> {
    let id = thread.id;
    let (number, [first, second, third, fourth, fifth, sixth]) = thread.call();
    let milliseconds = |count: u64| u64::try_from(count as c_int).ok().map(|it| it * MILLISECOND);
    let mut updated = |address, unit| {
        thread.wait.remainder = Some((address, unit));
        read_time(id, address, unit)
    };
    let (timeout, mask) = match number {
        SYS_epoll_wait => (milliseconds(fourth), 0),
        SYS_epoll_pwait => (milliseconds(fourth), fifth),
        SYS_epoll_pwait2 => (read_time(id, fourth, TIMESPEC), fifth),
        SYS_poll => (milliseconds(third), 0),
        SYS_ppoll => (updated(third, TIMESPEC), fourth),
        SYS_select => (updated(fifth, TIMEVAL), 0),
        SYS_pselect6 => (updated(fifth, TIMESPEC), id.read_word(sixth)),
        _ => return None,
    };
    if timeout == Some(0) {
        return Some(Outcome::Idle(None));
    }
    thread.wait.mask = (mask != 0).then(|| id.read_word(mask));
    thread.is_signaled |= mask != 0;
    let (events, timeout_writes) = match number {
        SYS_poll | SYS_ppoll => poll_interests(thread, first, second),
        SYS_select | SYS_pselect6 => select_interests(thread, first, [second, third, fourth]),
        _ => (vec![(first as c_int, POLLIN)], Vec::new()),
    };
    let open = |(descriptor, events)| Some((thread.process.descriptors.file(descriptor)?, events));
    Some(match events.into_iter().map(open).collect::<Option<Vec<_>>>() {
        // Polling a `signalfd` from here would remove its event.
        Some(files) if thread.is_signaled || !is_any_ready(&files) => {
            Outcome::Block(State::Polling(files, timeout_writes), timeout)
        }
        _ => Outcome::Idle(thread.wait.remainder.zip(timeout).map(|((address, unit), timeout)| {
            let result = thread.execute();
            super::time::write_time(id, address, timeout, unit);
            result
        })),
    })
}

pub fn is_any_ready(files: &[(Descriptor, i16)]) -> bool {
    sys::poll(files.iter().map(|(file, events)| (file, *events))).any(|it| it != 0)
}

/// The events of each descriptor, and the bytes that a timeout writes to each address.
type Interests = (Vec<(c_int, i16)>, Vec<(u64, Vec<u8>)>);

fn poll_interests(thread: &Thread, address: u64, count: u64) -> Interests {
    let mut bytes = thread.id.read(address, count.min(ENTRIES_MAX) as usize * size_of::<pollfd>());
    let mut events = Vec::new();
    for entry in bytes.as_chunks_mut::<8>().0 {
        let [a, b, c, d, low, high, ..] = *entry;
        events.push((c_int::from_ne_bytes([a, b, c, d]), i16::from_ne_bytes([low, high])));
        // A timeout clears `revents`.
        entry[6..].fill(0);
    }
    events.retain(|(descriptor, _)| *descriptor >= 0);
    (events, vec![(address, bytes)])
}

fn select_interests(thread: &Thread, count: u64, sets: [u64; 3]) -> Interests {
    let count = (count as u32 as usize).min(ENTRIES_MAX as usize);
    let mut events = Vec::new();
    let mut cleared_sets = Vec::new();
    for (address, event) in sets.into_iter().zip([POLLIN, POLLOUT, POLLPRI]) {
        let bits = thread.id.read(address, count.div_ceil(8));
        let members = (0..count).filter(|index| bits[index / 8] >> (index % 8) & 1 == 1);
        events.extend(members.map(|descriptor| (descriptor as c_int, event)));
        cleared_sets.push((address, vec![0; bits.len()]));
    }
    (events, cleared_sets)
}
