//! The thread that overwrites the heartbeat of a recording.

use std::fs::{File, OpenOptions};
use std::io::{self, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use kernel::time::SimTime;

use super::{FRAMES, MAGIC};
use crate::clock::Clock;

const PERIOD: Duration = Duration::from_millis(20);

/// A running thread, which ends when this value is dropped.
#[derive(Debug)]
pub(super) struct Heartbeat {
    stop: Sender<()>,
    thread: Option<JoinHandle<io::Result<()>>>,
}

impl Heartbeat {
    #[expect(clippy::disallowed_methods, reason = "the writer has just created this file")]
    pub(super) fn start(path: &Path, clock: Clock) -> io::Result<Heartbeat> {
        let mut file = OpenOptions::new().write(true).open(path)?;
        let (stop, stopped) = mpsc::channel();
        let beat = move || {
            while stopped.recv_timeout(PERIOD) == Err(RecvTimeoutError::Timeout) {
                overwrite(&mut file, clock.now())?;
            }
            Ok(())
        };
        let thread = thread::Builder::new().name("heartbeat".to_owned()).spawn(beat)?;
        Ok(Heartbeat { stop, thread: Some(thread) })
    }
}

impl Drop for Heartbeat {
    fn drop(&mut self) {
        // The process has ended in order, so its entries state the time and a failure is harmless.
        let _ = self.stop.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn overwrite(file: &mut File, now: SimTime) -> io::Result<()> {
    file.seek(SeekFrom::Start(MAGIC.len() as u64))?;
    file.write_all(&encode(now)?)
}

/// Returns the frame of a heartbeat, whose length is constant.
pub(super) fn encode(at: SimTime) -> io::Result<Vec<u8>> {
    let mut frame = Vec::new();
    FRAMES.begin(&mut frame);
    frame.extend(at.as_nanos().to_le_bytes());
    FRAMES.seal(&mut frame)?;
    Ok(frame)
}

/// Returns the time in the body of a frame, unless the body is malformed.
pub(super) fn decode(body: &[u8]) -> Option<SimTime> {
    Some(SimTime::from_nanos(u64::from_le_bytes(body.try_into().ok()?)))
}
