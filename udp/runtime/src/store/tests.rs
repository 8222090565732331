#![expect(clippy::disallowed_methods, reason = "the tests prepare files in temporary directories")]

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use redb::backends::InMemoryBackend;
use redb::{BackendError, StorageBackend};

use super::*;

const N0: NodeId = NodeId(0);
const N1: NodeId = NodeId(1);

fn identity() -> Identity {
    Identity::hosted("demo", "register/majority")
}

/// Opens a store without the clock-based lower bound, so that incarnation numbers are consecutive.
fn open(path: &Path, mode: OpenMode) -> Result<Store, StoreError> {
    let store = Store::open(path, &identity(), &[N0, N1], mode, &mut |_| true)?;
    Ok(Store { min_incarnation: 0, ..store })
}

fn open_existing(path: &Path) -> Store {
    open(path, OpenMode::Existing).unwrap()
}

/// Returns a temporary directory and an unused path in it.
fn temp_path() -> (tempfile::TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store.redb");
    (directory, path)
}

fn boot_state(
    node: NodeId,
    incarnation: u32,
    snapshot: Option<&str>,
    writes: &[&str],
) -> BootState {
    BootState {
        node,
        incarnation,
        snapshot: snapshot.map(|text| text.as_bytes().to_vec()),
        writes: writes.iter().map(|text| text.as_bytes().to_vec()).collect(),
    }
}

#[test]
fn persists_incarnations_snapshots_and_ordered_writes() {
    let (_directory, path) = temp_path();
    let mut store = open(&path, OpenMode::Fresh).unwrap();
    assert_eq!(store.begin_incarnation(N0), Ok(boot_state(N0, 0, None, &[])));
    store.write(N0, b"a");
    store.write(N1, b"x");
    store.write(N0, b"b");
    store.commit().unwrap();
    store.commit().unwrap();
    store.write(N0, b"lost");
    assert_eq!((store.write_count(N0), store.write_count(N1)), (3, 1));
    drop(store);

    let mut store = open_existing(&path);
    assert_eq!(store.begin_incarnation(N0), Ok(boot_state(N0, 1, None, &["a", "b"])));
    assert_eq!(store.begin_incarnation(N1), Ok(boot_state(N1, 0, None, &["x"])));
    store.write(N0, b"c");
    store.compact(N0, b"abc").unwrap();
    store.write(N0, b"d");
    store.commit().unwrap();
    assert_eq!(store.write_count(N0), 1);
    drop(store);

    let mut store = open_existing(&path);
    assert_eq!(store.begin_incarnation(N0), Ok(boot_state(N0, 2, Some("abc"), &["d"])));
    store.erase(N0).unwrap();
    assert_eq!(store.begin_incarnation(N0), Ok(boot_state(N0, 3, None, &[])));
    store.write(N0, b"e");
    assert_eq!(store.begin_incarnation(N0), Ok(boot_state(N0, 4, None, &["e"])));
    drop(store);
    assert_eq!(open_existing(&path).begin_incarnation(N1), Ok(boot_state(N1, 1, None, &["x"])));
}

/// Peers drop messages from a reused incarnation number, so neither a restored copy nor a new file
/// may reuse one.
#[test]
fn incarnation_numbers_are_never_reused() {
    let (_directory, path) = temp_path();
    let begin = |mode: OpenMode, now: u32| {
        let mut store = open(&path, mode).unwrap();
        store.min_incarnation = now;
        store.begin_incarnation(N0).unwrap().incarnation
    };
    assert_eq!(begin(OpenMode::Fresh, 70), 0);
    let copy = fs::read(&path).unwrap();
    assert_eq!(begin(OpenMode::Existing, 80), 80);
    assert_eq!(
        begin(OpenMode::Existing, 80),
        81,
        "the number should advance even if the clock does not"
    );
    fs::write(&path, copy).unwrap();
    assert_eq!(begin(OpenMode::Existing, 90), 90);
    assert_eq!(
        begin(OpenMode::Existing, 10),
        91,
        "the number should advance even if the clock goes backward"
    );
    fs::remove_file(&path).unwrap();
    assert_eq!(begin(OpenMode::Lost, 100), 100);
    let mut store = open_existing(&path);
    store.record_incarnation(N0, 101).unwrap();
    assert_eq!(store.begin_incarnation(N0).unwrap().incarnation, 102);
}

/// The caller must state whether the file should exist, so that state is never lost by accident.
#[test]
fn open_mode_must_match_file_existence() {
    let (_directory, path) = temp_path();
    let missing = open(&path, OpenMode::Existing).unwrap_err();
    assert_eq!(missing, StoreError::Missing { path: path.clone() });
    assert!(missing.to_string().contains("--fresh"));
    assert!(!path.exists());

    let store = open(&path, OpenMode::Fresh).unwrap();
    let in_use = open(&path, OpenMode::Existing).unwrap_err();
    assert_eq!(in_use, StoreError::InUse { path: path.clone() });
    drop(store);
    let exists = open(&path, OpenMode::Fresh).unwrap_err();
    assert_eq!(exists, StoreError::Exists { path: path.clone() });
    assert!(exists.to_string().contains(&format!("rm '{}'", path.display())));
}

#[test]
fn store_with_different_owner_is_rejected() {
    let (_directory, path) = temp_path();
    drop(open(&path, OpenMode::Fresh).unwrap());
    let open_error = |cluster: &str, program: &str, nodes: &[NodeId]| {
        let identity = Identity::hosted(cluster, program);
        Store::open(&path, &identity, nodes, OpenMode::Existing, &mut |_| true)
            .unwrap_err()
            .to_string()
    };
    let program = "register/majority";
    for (message, expected) in [
        (
            open_error("a\u{1b}b", program, &[N0, N1]),
            "storage belongs to a different cluster: found `demo`, expected `a\\u{1b}b`",
        ),
        (
            open_error("demo", "lease/clocks", &[N0, N1]),
            "a different protocol: found `register/majority`, expected `lease/clocks`",
        ),
        (
            open_error("demo", program, &[N0]),
            "a different set of nodes: found `n0, n1`, expected `n0`",
        ),
        (
            open_error("demo", program, &[NodeId(2), N1, N0]),
            "a different set of nodes: found `n0, n1`, expected `n0, n1, n2`",
        ),
    ] {
        assert!(message.contains(expected), "{message}");
    }
    assert!(Store::open(&path, &identity(), &[N1, N0], OpenMode::Existing, &mut |_| true).is_ok());
}

/// Exhausted incarnation numbers are an error, and a failed store rejects all further calls.
#[test]
fn exhausted_or_failed_store_returns_errors() {
    let (_directory, path) = temp_path();
    let mut store = open(&path, OpenMode::Fresh).unwrap();
    store.nodes.get_mut(&N0).unwrap().next_incarnation = u32::MAX;
    let node = N0;
    let exhausted = StoreError::IncarnationsExhausted { path: path.clone(), node };
    assert_eq!(store.begin_incarnation(N0), Err(exhausted));
    assert_eq!(store.begin_incarnation(N1), Ok(boot_state(N1, 0, None, &[])));
    store.is_poisoned = true;
    let failed = StoreError::Poisoned { path };
    assert_eq!(store.commit(), Err(failed.clone()));
    assert_eq!(store.erase(N0), Err(failed));
}

/// Maximum number of commits that the child makes if it is not killed.
const COMMITS: u32 = 10_000;

/// The child process of the SIGKILL test. It does nothing unless the marker file exists.
#[test]
#[ignore = "slow: runs only as the child of `commits_survive_sigkill`"]
fn sigkill_test_child() {
    let path = Path::new("child.redb");
    if !Path::new("run-as-child").exists() {
        return;
    }
    let mut store = open_existing(path);
    let initial_state = store.begin_incarnation(N0).unwrap();
    let mut out = std::io::stdout();
    let mut number = u32::try_from(initial_state.writes.len()).unwrap();
    while number < COMMITS {
        store.write(N0, &number.to_le_bytes());
        store.write(N1, &number.to_le_bytes());
        store.commit().unwrap();
        number += 1;
        writeln!(out, "\ncommitted {number}").unwrap();
        out.flush().unwrap();
    }
}

#[test]
fn starting_child_process_does_not_keep_store_locked() {
    let (_directory, path) = temp_path();
    fs::write(&path, [7; 8192]).unwrap();
    std::thread::scope(|scope| {
        let starter = scope.spawn(|| {
            for _ in 0..20 {
                let mut child = Command::new(std::env::current_exe().unwrap());
                child.arg("--list").output().unwrap();
            }
        });
        while !starter.is_finished() {
            let error = open(&path, OpenMode::Existing).err();
            assert!(!matches!(error, Some(StoreError::InUse { .. })));
        }
    });
}

/// Committed data survives SIGKILL, and transactions are atomic.
#[test]
fn commits_survive_sigkill() {
    let (directory, _) = temp_path();
    let path = directory.path().join("child.redb");
    fs::write(directory.path().join("run-as-child"), "").unwrap();
    drop(open(&path, OpenMode::Fresh).unwrap());
    for round in 0..8_u32 {
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "store::tests::sigkill_test_child", "--ignored", "--nocapture"])
            .current_dir(directory.path())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let mut last_reported = 0;
        let mut commits = 0;
        for line in BufReader::new(child.stdout.take().unwrap()).lines() {
            let line = line.unwrap();
            let Some(number) = line.strip_prefix("committed ") else {
                continue;
            };
            last_reported = number.parse().unwrap();
            commits += 1;
            if commits == 3 + round {
                child.kill().unwrap();
            }
        }
        child.wait().unwrap();
        assert!(commits >= 3 + round, "round {round}: the child exited before it was killed");
        let store = open_existing(&path);
        assert_eq!(store.metadata(N0).next_incarnation, round + 1);
        let writes = store.read(N0, 0).unwrap().writes;
        assert!((last_reported..COMMITS).contains(&u32::try_from(writes.len()).unwrap()));
        for (number, write) in (0_u32..).zip(&writes) {
            assert_eq!(*write, number.to_le_bytes());
        }
        assert_eq!(store.read(N1, 0).unwrap().writes, writes);
    }
}

/// A copy of an open store's file contains the last commit, so no committed data is only in memory.
#[test]
fn copy_between_commits_is_complete() {
    let (directory, path) = temp_path();
    let copy = directory.path().join("copy.redb");
    let mut store = open(&path, OpenMode::Fresh).unwrap();
    for number in 0..5_u8 {
        store.write(N1, &[number]);
        store.commit().unwrap();
        store.write(N1, b"not yet");
        fs::copy(&path, &copy).unwrap();
        let writes = open_existing(&copy).read(N1, 0).unwrap().writes;
        assert_eq!(writes.last(), Some(&vec![number]));
        assert_eq!(writes.len(), usize::from(number) * 2 + 1);
    }
}

/// Returns a populated store and the expected boot states of its two processes.
fn populated_store(path: &Path) -> (Store, BootState, BootState) {
    let mut store = open(path, OpenMode::Fresh).unwrap();
    store.begin_incarnation(N0).unwrap();
    for _ in 0..3 {
        store.begin_incarnation(N1).unwrap();
    }
    for number in 0..40_u32 {
        store.write(N0, format!("write {number}").repeat(20).as_bytes());
        if number % 7 == 0 {
            store.commit().unwrap();
        }
    }
    store.commit().unwrap();
    store.compact(N1, &[7; 5000]).unwrap();
    store.write(N1, b"the last");
    store.commit().unwrap();
    let writes = (0..40).map(|number| format!("write {number}").repeat(20).into_bytes()).collect();
    let first = BootState { node: N0, incarnation: 1, snapshot: None, writes };
    let second = BootState {
        node: N1,
        incarnation: 3,
        snapshot: Some(vec![7; 5000]),
        writes: vec![b"the last".to_vec()],
    };
    (store, first, second)
}

/// Returns the file's contents after a crash and after a clean shutdown, each with the expected
/// boot states.
fn file_images() -> [(Vec<u8>, BootState, BootState); 2] {
    let (_directory, path) = temp_path();
    let (store, first, second) = populated_store(&path);
    let after_crash = fs::read(&path).unwrap();
    drop(store);
    let after_shutdown = fs::read(&path).unwrap();
    [(after_crash, first.clone(), second.clone()), (after_shutdown, first, second)]
}

/// Writes `bytes` to `path`, opens the store and returns its boot states. If the store rejects the
/// file, checks that the file is unchanged and returns `None`.
fn try_reopen(path: &Path, bytes: &[u8]) -> Option<(BootState, BootState)> {
    fs::write(path, bytes).unwrap();
    match open(path, OpenMode::Existing) {
        Ok(store) => {
            let [first, second] = [N0, N1]
                .map(|node| store.read(node, store.metadata(node).next_incarnation).unwrap());
            Some((first, second))
        }
        Err(error) => {
            assert!(
                matches!(error, StoreError::Corrupted { .. } | StoreError::OwnerMismatch { .. }),
                "{error:?}"
            );
            assert!(error.to_string().len() < 600);
            assert!(fs::read(path).unwrap() == bytes, "a rejected file should not be modified");
            None
        }
    }
}

#[test]
fn truncated_file_is_rejected_or_intact() {
    let (_directory, path) = temp_path();
    for (bytes, first, second) in file_images() {
        assert_eq!(try_reopen(&path, &bytes), Some((first.clone(), second.clone())));
        let lengths = [0, 1, 8, 9, 31, 32, 319, 320, 4095].into_iter();
        let lengths = lengths
            .chain((0..bytes.len()).step_by(4096 * 16))
            .chain((0..bytes.len()).step_by(99_991))
            .chain(bytes.len() - 3..bytes.len());
        let mut rejected = 0;
        for length in lengths {
            match try_reopen(&path, &bytes[..length]) {
                None => rejected += 1,
                Some(boot_states) => {
                    assert_eq!(boot_states, (first.clone(), second.clone()), "{length}")
                }
            }
        }
        assert!(rejected > 0);
    }
}

#[test]
fn corrupted_file_is_rejected_or_intact() {
    check_bit_rot(5);
}

#[test]
#[ignore = "slow: all bits without a checksum"]
fn corrupted_file_is_rejected_or_intact_exhaustive() {
    check_bit_rot(1);
}

/// Corrupts the file at every `stride`th candidate position. The candidates are all header bits
/// that have no checksum, and a sample of the remaining bytes.
fn check_bit_rot(stride: usize) {
    let (_directory, path) = temp_path();
    for (bytes, first, second) in file_images() {
        let header_bits = (0..32).flat_map(|index| (0..8).map(move |bit| (index, 1 << bit)));
        let roots = (32..320).step_by(3).map(|index| (index, 1 << (index % 8)));
        let used = (320..bytes.len()).filter(|index| bytes[*index] != 0);
        let used = used.step_by(397).map(|index| (index, 0x55));
        let mut rejected = 0;
        for (index, mask) in header_bits.chain(roots).chain(used).step_by(stride) {
            let mut corrupted = bytes.clone();
            corrupted[index] ^= mask;
            match try_reopen(&path, &corrupted) {
                None => rejected += 1,
                Some(boot_states) => {
                    assert_eq!(
                        boot_states,
                        (first.clone(), second.clone()),
                        "byte {index}, {mask:#x}"
                    );
                }
            }
        }
        assert!(rejected > 0);
    }
}

/// An operation that the database performed on its file.
#[derive(Clone, Debug)]
enum FileOperation {
    Write(u64, Vec<u8>),
    Length(u64),
    Sync,
    /// A marker added by the test: the number of commits that have returned.
    Committed(u8),
}

/// An in-memory file that logs all operations.
#[derive(Clone, Debug, Default)]
struct Recorder {
    file: Arc<InMemoryBackend>,
    operations: Arc<Mutex<Vec<FileOperation>>>,
}

impl Recorder {
    fn record(&self, operation: FileOperation) {
        self.operations.lock().unwrap().push(operation);
    }
}

impl StorageBackend for Recorder {
    fn len(&self) -> Result<u64, BackendError> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.file.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.record(FileOperation::Length(len));
        self.file.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.record(FileOperation::Sync);
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.record(FileOperation::Write(offset, data.to_vec()));
        self.file.write(offset, data)
    }
}

/// Returns a possible disk state after a power failure. All operations before the last sync
/// survive. For each sector write and each resize after that sync, `survives` decides whether it is
/// kept.
fn after_power_failure(
    operations: &[FileOperation],
    mut survives: impl FnMut() -> bool,
) -> Vec<u8> {
    let synced = operations.iter().rposition(|operation| matches!(operation, FileOperation::Sync));
    let mut disk = Vec::new();
    for (index, operation) in operations.iter().enumerate() {
        let is_synced = Some(index) < synced;
        match operation {
            FileOperation::Length(len) => {
                if is_synced || survives() {
                    disk.resize(usize::try_from(*len).unwrap(), 0);
                }
            }
            FileOperation::Write(offset, data) => {
                let offset = usize::try_from(*offset).unwrap();
                for (sector, bytes) in data.chunks(512).enumerate() {
                    let start = offset + sector * 512;
                    let end = start + bytes.len();
                    // A write past the end of the file is lost if the resize did not survive.
                    if (is_synced || survives()) && end <= disk.len() {
                        disk[start..end].copy_from_slice(bytes);
                    }
                }
            }
            FileOperation::Sync | FileOperation::Committed(_) => {}
        }
    }
    disk
}

/// Power may fail at any time, and any subset of unsynced sectors may survive. The store must still
/// open and contain all completed commits. An interrupted commit must be atomic.
#[test]
fn commits_survive_power_failure() {
    check_power_failures(37);
}

#[test]
#[ignore = "slow: a power failure after every file operation"]
fn commits_survive_power_failure_exhaustive() {
    check_power_failures(1);
}

/// Simulates a power failure after every `stride`th file operation.
fn check_power_failures(stride: usize) {
    let (_directory, path) = temp_path();
    let recorder = Recorder::default();
    let owner = Owner { identity: identity(), nodes: vec![N0, N1] };
    let database = file::with_backend(recorder.clone()).unwrap();
    let mut store = Store::initialize(&path, database, &owner, 0).unwrap();
    for number in 0..60_u8 {
        recorder.record(FileOperation::Committed(number));
        // Some writes are large enough to grow the file.
        let size = if number % 16 == 7 { 300_000 } else { 100 };
        store.write(N0, &vec![number; size]);
        if number % 20 == 19 {
            store.compact(N1, &[number]).unwrap();
        } else {
            store.commit().unwrap();
        }
    }
    recorder.record(FileOperation::Committed(60));
    // Closing the database truncates unused space.
    drop(store);
    let operations = recorder.operations.lock().unwrap().clone();
    let first_commit = operations
        .iter()
        .position(|operation| matches!(operation, FileOperation::Committed(0)))
        .unwrap();
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    for end in (first_commit..operations.len()).step_by(stride) {
        // None, some or all of the unsynced data survives.
        let survival_probability = [0.0, 0.5, 0.5, 1.0].choose(&mut rng).unwrap();
        let survives = || rng.random_bool(*survival_probability);
        let disk = after_power_failure(&operations[..end], survives);
        fs::write(&path, disk).unwrap();
        let committed = operations[..end].iter().rev().find_map(|operation| match operation {
            FileOperation::Committed(number) => Some(*number),
            _ => None,
        });
        let committed = usize::from(committed.unwrap_or(0));
        let store =
            open(&path, OpenMode::Existing).unwrap_or_else(|error| panic!("{end}: {error}"));
        let writes = store.read(N0, 0).unwrap().writes;
        assert!(
            writes.len() == committed || writes.len() == committed + 1,
            "power failure at operation {end}: found {} writes, but {committed} were committed",
            writes.len()
        );
        for (number, write) in (0_u8..).zip(&writes) {
            assert_eq!(write[0], number);
        }
    }
}
