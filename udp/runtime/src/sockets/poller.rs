//! Socket readiness, built on `mio`.
//!
//! `mio` is edge-triggered: it reports a socket again only after a read has returned `WouldBlock`.
//! The poller therefore remembers the readable sockets until they have been drained.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use mio::{Events, Interest, Poll, Token};

use super::Socket;
use crate::platform;

/// Token of the waker. The token of a socket is its index.
const WAKER: Token = Token(usize::MAX);
/// See [`Poller::retry_soon`].
const RETRY_INTERVAL: Duration = Duration::from_millis(1);

/// A handle that wakes the event loop from any thread.
#[derive(Clone, Debug)]
pub struct Waker(Arc<mio::Waker>);

impl Waker {
    /// Ends the current wait, or the next one if the loop is not waiting. Calls may coalesce.
    pub fn wake(&self) {
        // Ignore the error. The loop wakes up periodically anyway, so a failed wakeup only causes a
        // delay.
        let _ = self.0.wake();
    }
}

/// The readiness state of one event loop's sockets.
pub(super) struct Poller {
    poll: Poll,
    events: Events,
    waker: Waker,
    /// Indexes of the sockets that may have unread datagrams, sorted.
    pub(super) readable: Vec<usize>,
    /// Whether the waker has fired since the last wait ended.
    is_woken: bool,
    blocked: Vec<BlockedSocket>,
    needs_retry: bool,
}

/// A socket whose last send returned `WouldBlock`.
#[derive(Clone, Copy, Debug)]
struct BlockedSocket {
    index: usize,
    /// Whether the socket is registered for write readiness.
    is_watched: bool,
}

impl Poller {
    /// Registers `sockets`. Every later call must pass the same slice.
    pub(super) fn new(sockets: &mut [Socket]) -> io::Result<Self> {
        let poll = Poll::new()?;
        let waker = Waker(Arc::new(mio::Waker::new(poll.registry(), WAKER)?));
        for (index, socket) in sockets.iter_mut().enumerate() {
            poll.registry().register(&mut socket.udp, Token(index), Interest::READABLE)?;
        }
        Ok(Poller {
            poll,
            // kqueue reports reading and writing as separate events.
            events: Events::with_capacity(2 * sockets.len() + 1),
            waker,
            readable: Vec::new(),
            is_woken: false,
            blocked: Vec::new(),
            needs_retry: false,
        })
    }

    pub(super) fn waker(&self) -> Waker {
        self.waker.clone()
    }

    /// Records that a socket's send buffer is full.
    pub(super) fn mark_blocked(&mut self, index: usize) {
        if self.blocked.iter().all(|blocked| blocked.index != index) {
            self.blocked.push(BlockedSocket { index, is_watched: false });
        }
    }

    /// Records that a queue is full for which no event reports room, such as that of the device.
    pub(super) fn retry_soon(&mut self) {
        self.needs_retry = true;
    }

    /// Waits for a socket, a signal, the waker or the timeout. See
    /// [`Sockets::wait`](super::Sockets::wait).
    pub(super) fn wait(
        &mut self,
        sockets: &mut [Socket],
        timeout: Option<Duration>,
        want_write: bool,
    ) -> io::Result<()> {
        let can_write = want_write && self.blocked.is_empty() && !self.needs_retry;
        let timeout = if can_write || self.is_woken || !self.readable.is_empty() {
            Some(Duration::ZERO)
        } else if want_write && self.needs_retry {
            Some(timeout.map_or(RETRY_INTERVAL, |timeout| timeout.min(RETRY_INTERVAL)))
        } else {
            timeout
        };
        self.needs_retry = false;
        for blocked in &mut self.blocked {
            if blocked.is_watched != want_write {
                set_write_interest(&self.poll, sockets, blocked.index, want_write)?;
                blocked.is_watched = want_write;
            }
        }
        let coarse_timeout = timeout.map(platform::poll_timeout);
        if !self.poll(sockets, coarse_timeout)?
            && let (Some(Duration::ZERO), Some(timeout)) = (coarse_timeout, timeout)
            && !timeout.is_zero()
        {
            self.wait_precisely(sockets, timeout)?;
        }
        self.is_woken = false;
        Ok(())
    }

    /// Waits for a timeout that is too short for `mio`.
    fn wait_precisely(&mut self, sockets: &mut [Socket], timeout: Duration) -> io::Result<()> {
        let start = Instant::now();
        let mut remaining = timeout;
        while !remaining.is_zero() {
            platform::short_wait(&self.poll, remaining)?;
            if self.poll(sockets, Some(Duration::ZERO))? {
                break;
            }
            remaining = timeout.saturating_sub(start.elapsed());
        }
        Ok(())
    }

    /// Polls once and records the events. Returns whether there were any.
    pub(super) fn poll(
        &mut self,
        sockets: &mut [Socket],
        timeout: Option<Duration>,
    ) -> io::Result<bool> {
        match self.poll.poll(&mut self.events, timeout) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => return Ok(false),
            result => result?,
        }
        for event in &self.events {
            if event.token() == WAKER {
                self.is_woken = true;
                continue;
            }
            let Token(index) = event.token();
            if event.is_writable() {
                self.blocked.retain(|blocked| blocked.index != index);
                set_write_interest(&self.poll, sockets, index, false)?;
            }
            // Treat a socket with a pending error as readable, because a read clears the error.
            if (event.is_readable() || event.is_error())
                && let Err(position) = self.readable.binary_search(&index)
            {
                self.readable.insert(position, index);
            }
        }
        Ok(!self.events.is_empty())
    }
}

/// Adds or removes interest in a socket's write readiness.
fn set_write_interest(
    poll: &Poll,
    sockets: &mut [Socket],
    index: usize,
    want_write: bool,
) -> io::Result<()> {
    let interest =
        if want_write { Interest::READABLE | Interest::WRITABLE } else { Interest::READABLE };
    poll.registry().reregister(&mut sockets[index].udp, Token(index), interest)
}
