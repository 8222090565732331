//! Two nodes exchange thousands of messages over a path with loss, duplication, delay or an attacker.

#[cfg(target_os = "linux")] // binds 127.77.0.1 and reads /proc
mod hostile;
mod lossy_path;
#[cfg(target_os = "linux")]
mod netns;
mod pair;
