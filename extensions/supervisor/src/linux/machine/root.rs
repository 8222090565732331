//! The root directory of a machine: private directories, fixed system files, and the host's files
//! as read-only mounts.

#![expect(clippy::disallowed_methods, reason = "writes only below a machine's new root directory")]

use std::collections::BTreeSet;
use std::ffi::{CStr, CString};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::linux::sys::namespaces::USER_ID;
use crate::{ASSERTIONS, MachineOptions};

/// The top-level directories that are not the host's.
const PRIVATE: [&str; 9] =
    ["data", "dev", "proc", "run", "scenario", "sys", "tmp", ".etc", ".proc"];
/// The directories that are in memory on a real machine. Each boot mounts new file systems there.
pub const VOLATILE: [&CStr; 2] = [c"dev/shm", c"run"];

/// The files in `/proc` that have fixed contents. They describe an idle machine with one CPU and 4
/// GiB of memory.
pub const PROC_FILES: [(&str, &str); 7] = [
    ("cpuinfo", "processor\t: 0\nphysical id\t: 0\ncore id\t\t: 0\ncpu MHz\t\t: 1000.000\n\n"),
    ("loadavg", "0.00 0.00 0.00 1/1 1\n"),
    ("meminfo", "MemTotal: 4194304 kB\nMemFree: 4194304 kB\nMemAvailable: 4194304 kB\n"),
    ("stat", "cpu  0 0 0 0 0 0 0 0 0 0\ncpu0 0 0 0 0 0 0 0 0 0 0\nbtime 1735688600\n"),
    ("sys/net/core/somaxconn", "4096\n"),
    ("sys/vm/overcommit_memory", "1\n"),
    ("self/statm", "1 1 0 0 0 0 0\n"),
];

/// Creates the files below `root`. Returns the source and the target of each mount. Relative paths
/// start at `root`.
pub fn populate(root: &Path, options: &MachineOptions) -> io::Result<Vec<[CString; 2]>> {
    let cpus = "sys/devices/system/cpu";
    for directory in PRIVATE.iter().chain(&[cpus, "dev/antithesis", "dev/shm"]) {
        fs::create_dir_all(root.join(directory))?;
    }
    fs::write(root.join(&ASSERTIONS[1..]), "")?;
    for name in ["online", "possible", "present"] {
        fs::write(root.join(cpus).join(name), "0\n")?;
    }
    for (index, (_, text)) in PROC_FILES.iter().enumerate() {
        fs::write(root.join(format!(".proc/{index}")), text)?;
    }
    for (name, target) in [("fd", ""), ("stdin", "0"), ("stdout", "1"), ("stderr", "2")] {
        symlink(format!("/proc/self/fd/{target}"), root.join("dev").join(name))?;
    }
    let mut mounts = vec![[options.directory.canonicalize()?, "scenario".into()]];
    for source in host_paths()? {
        let target: PathBuf = source.iter().skip(1).collect();
        if let Ok(link) = fs::read_link(&source) {
            symlink(link, root.join(target))?;
            continue;
        }
        if source.is_dir() {
            fs::create_dir(root.join(&target))?
        } else {
            fs::write(root.join(&target), "")?
        }
        mounts.push([source, target]);
    }
    let hosts: String =
        options.hosts.iter().map(|(address, name)| format!("{address} {name}\n")).collect();
    for (name, text) in [
        ("hosts", format!("127.0.0.1 localhost\n{hosts}")),
        ("nsswitch.conf", "hosts: files\npasswd: files\ngroup: files\n".to_owned()),
        ("resolv.conf", String::new()),
        ("passwd", format!("user:x:{USER_ID}:{USER_ID}::/data:/bin/sh\n")),
        ("group", format!("user:x:{USER_ID}:\n")),
    ] {
        fs::write(root.join(".etc").join(name), text)?;
        if Path::new("/etc").join(name).symlink_metadata().is_ok_and(|it| it.is_file()) {
            mounts.push([".etc", "etc"].map(|it| Path::new(it).join(name)));
        }
    }
    let encode = |path: &Path| CString::new(path.as_os_str().as_bytes());
    mounts.iter().map(|[source, target]| Ok([encode(source)?, encode(target)?])).collect()
}

/// Returns the files and directories that a machine shares with the host.
#[expect(clippy::disallowed_methods, reason = "the result is sorted")]
fn host_paths() -> io::Result<BTreeSet<PathBuf>> {
    let entries = fs::read_dir("/")?
        .flatten()
        .filter(|entry| PRIVATE.iter().all(|it| entry.file_name() != *it));
    let mut paths: BTreeSet<_> = entries.map(|it| it.path()).collect();
    // Programs may be installed below a directory that is otherwise private.
    let search_path = std::env::var_os("PATH").unwrap_or_default();
    let hidden = std::env::split_paths(&search_path)
        .filter(|path| ["/tmp", "/data"].iter().any(|it| path.starts_with(it)));
    paths.extend(hidden.filter(|it| it.iter().count() > 2).map(|it| it.iter().take(3).collect()));
    paths.retain(|it| it.is_dir());
    paths.extend(["null", "zero", "random", "urandom"].map(|it| Path::new("/dev").join(it)));
    Ok(paths)
}
