//! The channel to the interpreter of the sandbox. The other side is
//! `extensions/playground/page/src/sandbox/worker.ts`.

use std::path::Path;

use python::{Channel, Failure, Limits};

/// The function that answers the interpreter's questions during one call.
type Answer<'a> = &'a mut dyn FnMut(&[u8]) -> Vec<u8>;

#[link(wasm_import_module = "python")]
unsafe extern "C" {
    /// Resets the interpreter, and returns the number of its new host. The last write has the
    /// working directory.
    safe fn start_host() -> u32;
    /// Returns the number of the current host.
    safe fn current_host() -> u32;
    /// Copies a request, an answer or a path to the interpreter's side.
    fn write(bytes: *const u8, length: usize);
    /// Copies the latest reply or question to `buffer`.
    fn read(buffer: *mut u8);
    /// Executes the request, and returns the length of the reply. Each question calls
    /// [`answer_question`] with `context`.
    fn call(timeout_ms: f64, context: *mut core::ffi::c_void) -> usize;
}

/// A host, which exists until the next one starts.
struct Pyodide(u32);

pub fn start(directory: &Path) -> Box<dyn Channel> {
    send(directory.to_string_lossy().as_bytes());
    Box::new(Pyodide(start_host()))
}

fn send(bytes: &[u8]) {
    // SAFETY: The host only reads these bytes, and only during the call.
    unsafe { write(bytes.as_ptr(), bytes.len()) }
}

/// # Safety
/// `length` must be the length of the latest reply or question.
unsafe fn receive(length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    // SAFETY: The buffer has the length that the host writes.
    unsafe { read(bytes.as_mut_ptr()) }
    bytes
}

impl Channel for Pyodide {
    fn call(
        &mut self,
        request: &[u8],
        limits: Limits,
        mut answer: Answer<'_>,
    ) -> Result<Vec<u8>, Failure> {
        if self.0 != current_host() {
            let message = "the browser runs one Python program at a time; download the files, and \
                use the command";
            return Err(Failure::fatal(message.to_owned()));
        }
        send(request);
        let timeout_ms = limits.busy_timeout.as_secs_f64() * 1e3;
        // SAFETY: `answer` outlives the call, which returns the length of its reply.
        Ok(unsafe { receive(call(timeout_ms, (&raw mut answer).cast())) })
    }
}

/// Answers the interpreter's latest question.
///
/// # Safety
/// `context` must be that of the running call, and `length` the length of the question in bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn answer_question(context: *mut core::ffi::c_void, length: usize) {
    // SAFETY: The running call points `context` to its function, and does not use it meanwhile.
    let (answer, question) = unsafe { (&mut *context.cast::<Answer<'_>>(), receive(length)) };
    send(&answer(&question));
}
