//! Probes for the optional prerequisites of some tests. The probes use no Stormglass code, so a bug
//! in Stormglass fails a test instead of skipping it.

use std::io::{self, Write};
use std::net::UdpSocket;
use std::process::{Command, Stdio};
use std::sync::LazyLock;

/// A script that asks the kernel for the features that a supervisor needs. See ptrace(2),
/// seccomp(2) and personality(2).
const PTRACE_PROBE: &str = r#"
import ctypes, os, platform, sys
assert sys.platform == "linux" and platform.machine() == "x86_64"
libc, word = ctypes.CDLL(None), ctypes.c_ulong
allow_all = ctypes.c_uint64(0x7FFF0000 << 32 | 0x06)  # BPF_RET with SECCOMP_RET_ALLOW
program = (word * 2)(1, ctypes.addressof(allow_all))
if os.fork() == 0:
    os._exit(any([
        libc.personality(word(0x40000)) == -1,  # ADDR_NO_RANDOMIZE
        libc.ptrace(0, 0, None, None),  # PTRACE_TRACEME
        libc.prctl(38, word(1), word(0), word(0), word(0)),  # PR_SET_NO_NEW_PRIVS
        libc.prctl(22, word(2), program, word(0), word(0)),  # PR_SET_SECCOMP with SECCOMP_MODE_FILTER
    ]))
assert os.wait()[1] == 0
"#;

/// Returns the path of the interpreter that `python3` starts, or `None` if it does not run. A
/// version manager's script can take longer than a test, so the path is looked up once.
pub fn python_executable() -> Option<&'static str> {
    static PATH: LazyLock<Option<String>> =
        LazyLock::new(|| run_python("import sys; print(sys.executable)"));
    PATH.as_deref().map(str::trim)
}

/// Returns whether `python3` runs. Otherwise, reports that the current test is skipped.
pub fn has_python() -> bool {
    require("python", python_executable().is_some())
}

/// Returns whether `python3` runs and this host lets a process trace its children. Otherwise,
/// reports that the current test is skipped.
pub fn has_python_and_ptrace() -> bool {
    static HAS_PTRACE: LazyLock<bool> = LazyLock::new(|| run_python(PTRACE_PROBE).is_some());
    has_python() && require("ptrace", *HAS_PTRACE)
}

/// Like [`has_python_and_ptrace`], and also requires unprivileged user namespaces.
#[cfg(unix)]
pub fn has_namespaces() -> bool {
    static HAS_NAMESPACES: LazyLock<bool> = LazyLock::new(|| {
        let output = Command::new("unshare").args(["-Urnpf", "--mount-proc", "true"]).output();
        output.is_ok_and(|it| it.status.success())
    });
    has_python_and_ptrace() && require("namespaces", *HAS_NAMESPACES)
}

/// Returns the standard output of a script, or `None` if it fails.
fn run_python(script: &str) -> Option<String> {
    let mut python = Command::new("python3");
    let output = python.args(["-c", script]).stdin(Stdio::null()).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Returns whether the loopback interface has an IPv6 address. Otherwise, reports that the current
/// test is skipped.
pub fn has_ipv6() -> bool {
    require("ipv6", UdpSocket::bind("[::1]:0").is_ok())
}

/// Returns `is_present`. If the prerequisite is missing, prints a notice that the test harness does
/// not capture.
///
/// # Panics
/// Panics instead if the comma-separated list in `STORMGLASS_REQUIRE` contains the missing
/// prerequisite.
fn require(name: &str, is_present: bool) -> bool {
    if !is_present {
        let required = std::env::var("STORMGLASS_REQUIRE").unwrap_or_default();
        assert!(
            required.split(',').all(|it| it != name),
            "STORMGLASS_REQUIRE lists `{name}`, which this host lacks"
        );
        let thread = std::thread::current();
        let test = thread.name().unwrap_or_default();
        let notice = format!("\nSKIPPED {test}: this host lacks `{name}`\n");
        let _ = io::stderr().write_all(notice.as_bytes());
    }
    is_present
}
