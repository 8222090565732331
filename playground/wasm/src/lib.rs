//! The playground's backend with the built-in protocols. `viz/page/src/playground/worker.ts` is its
//! host.

#![cfg(target_family = "wasm")]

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
    // WebAssembly cannot unwind, so a panic ends this instance after the hook.
    std::panic::set_hook(Box::new(|panic| send(&Reply::Crash(panic.to_string()))));
    let mut request = vec![0; length];
    // SAFETY: The buffer has the length of the request.
    unsafe { read_request(request.as_mut_ptr()) }
    let registry = builtin::builtin_registry().clone().with_library(library::FILES);
    Backend::new(&registry, &send).handle(&request);
}
