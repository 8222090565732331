//! Two nodes exchange many messages over a path with loss, duplication, delay or an attacker.

#[cfg(target_os = "linux")] // binds 127.77.0.1 and reads /proc
mod hostile;
mod lossy_path;
pub mod pair;
