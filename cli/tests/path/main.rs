//! Two nodes that exchange thousands of messages over a path that loses, doubles and delays them, or on which an attacker sits. These keep a
//! processor busy: beside the tests of `udp`, which wait for real time to pass, they would make those late.

#[cfg(target_os = "linux")] // binds 127.77.0.1 and reads /proc
mod hostile;
mod lossy_path;
#[cfg(target_os = "linux")]
mod netns;
mod pair;
