//! Two nodes exchange thousands of messages over a path with loss, duplication, delay or an attacker. These tests are
//! CPU-bound. They have their own binary because they would make the real-time tests in `udp` miss deadlines.

#[path = "../common/mod.rs"]
mod common;
#[cfg(target_os = "linux")] // binds 127.77.0.1 and reads /proc
mod hostile;
mod lossy_path;
#[cfg(target_os = "linux")]
mod netns;
mod pair;
