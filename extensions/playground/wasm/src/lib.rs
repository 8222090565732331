//! The playground's backend with the built-in protocols. Its host is
//! `extensions/playground/page/src/simulator.ts`.
//!
//! With the feature `python`, it also runs Python protocols in the host's interpreter. That build
//! must unwind, because a Python exception ends a run as a panic does.

#![cfg(target_family = "wasm")]

#[cfg(feature = "python")]
mod pyodide;

use playground::{Backend, Reply};

#[link(wasm_import_module = "host")]
unsafe extern "C" {
    /// Copies the request to `buffer`.
    fn read_request(buffer: *mut u8);
    /// Passes a reply in JSON to the page.
    fn send_reply(text: *const u8, length: usize);
}

fn send(reply: &Reply) {
    let text = reply.to_json();
    // SAFETY: The host only reads these bytes, and only during the call.
    unsafe { send_reply(text.as_ptr(), text.len()) }
}

/// Handles the host's current request.
///
/// # Safety
/// `length` must be the length of that request in bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn handle(length: usize) {
    // The host discards this instance after a crash.
    std::panic::set_hook(Box::new(|panic| send(&Reply::Crash(panic.to_string()))));
    let mut request = vec![0; length];
    // SAFETY: The buffer has the length of the request.
    unsafe { read_request(request.as_mut_ptr()) }
    let registry = builtin::builtin_registry().clone().with_library(library::FILES);
    #[cfg(feature = "python")]
    let registry = {
        python::embed_interpreter(pyodide::start);
        registry.and(&builtin::python_registry())
    };
    // The page sends a request to the sandbox only after the user has consented.
    #[cfg(feature = "python")]
    let backend = Backend::new(&registry, &send).with_trust(format::Trust::NamedByUser);
    #[cfg(not(feature = "python"))]
    let backend = Backend::new(&registry, &send);
    backend.handle(&request);
}
