//! Compares the storage with the host's file system, and checks which states a crash can leave.

use std::collections::BTreeSet;
use std::io::{Read, Seek, SeekFrom, Write};

use kernel::env::{ChoiceSource, Env};
use kernel::prelude::*;
use kernel::random::{DrawKey, Purpose};

use super::{DiskImage, Log, Storage};

fn env(seed: u64) -> Env {
    let key = DrawKey::new(seed, Purpose::Choice);
    Env::new(NodeId(0), 1, ChoiceSource::Keyed { key, choice_count: 0 })
}

/// Starts an incarnation on `disk`, and writes its changes to the disk.
fn incarnation<T>(disk: &mut DiskImage, seed: u64, work: impl FnOnce(&Storage) -> T) -> T {
    let (storage, _) = Storage::recover(disk, &mut env(seed));
    let result = work(&storage);
    storage.take_changes().into_iter().for_each(|change| disk.apply(change));
    result
}

/// Returns the contents that the file `name` can have after `work` and a crash. A missing file is
/// `-`.
fn outcomes(name: &str, work: impl FnOnce(&Storage)) -> Vec<String> {
    let mut disk = DiskImage::default();
    incarnation(&mut disk, 0, work);
    let outcome = |seed| {
        let bytes = incarnation(&mut disk.clone(), seed, |storage| storage.read(name));
        bytes.map_or("-".to_owned(), |bytes| String::from_utf8(bytes).unwrap())
    };
    (0..500).map(outcome).collect::<BTreeSet<_>>().into_iter().collect()
}

#[test]
fn random_operations_match_a_real_file() {
    for seed in 0..100 {
        let mut env = env(seed);
        let mut real = tempfile::tempfile().unwrap();
        let mut disk = DiskImage::default();
        incarnation(&mut disk, seed, |storage| {
            let mut file = storage.open("a");
            for byte in 1..40 {
                let n = env.pick("size", 12);
                let offset = i64::from(n) - 6;
                let mut seek = |to| assert_eq!(file.seek(to).ok(), real.seek(to).ok());
                match env.pick("operation", 6) {
                    0 => seek(SeekFrom::Start(n.into())),
                    1 => seek(SeekFrom::End(offset)),
                    2 => seek(SeekFrom::Current(offset)),
                    3 => file.set_len(n.into()).and(real.set_len(n.into())).unwrap(),
                    4 => {
                        let data = vec![byte; n as usize];
                        file.write_all(&data).and(real.write_all(&data)).unwrap();
                    }
                    _ => {
                        let mut ours = vec![0; n as usize];
                        let mut theirs = vec![0; n as usize];
                        assert_eq!(file.read(&mut ours).unwrap(), real.read(&mut theirs).unwrap());
                        assert_eq!(ours, theirs);
                    }
                }
            }
            file.sync();
        });
        let mut expected = Vec::new();
        real.rewind().and_then(|()| real.read_to_end(&mut expected)).unwrap();
        assert_eq!(incarnation(&mut disk, seed, |storage| storage.read("a")), Some(expected));
    }
}

#[test]
fn crash_loses_or_tears_only_unsynced_writes() {
    let found = outcomes("a", |storage| {
        let mut file = storage.open("a");
        file.write_all(b"ab").unwrap();
        file.sync();
        file.write_all(b"cd").unwrap();
        file.write_all(b"ef").unwrap();
    });
    assert_eq!(found, ["ab", "abc", "abcd", "abcde", "abcdef"]);
}

#[test]
fn sync_does_not_cover_other_files() {
    let found = outcomes("a", |storage| {
        storage.open("a").write_all(b"x").unwrap();
        storage.open("b").sync();
    });
    assert_eq!(found, ["", "x"]);
    assert_eq!(outcomes("a", |storage| drop(storage.open("a"))), ["", "-"]);
}

#[test]
fn rename_replaces_a_file_atomically_only_after_a_sync() {
    let replace = |syncs_file: bool, syncs_directory: bool| {
        outcomes("a", |storage| {
            let mut old = storage.open("a");
            let mut new = storage.open("a.new");
            old.write_all(b"1").unwrap();
            old.sync();
            new.write_all(b"2").unwrap();
            syncs_file.then(|| new.sync());
            storage.rename("a.new", "a").unwrap();
            syncs_directory.then(|| storage.sync_directory());
            assert_eq!(storage.list(), ["a"]);
            assert!(old.write_all(b"3").is_err() && storage.remove("a.new").is_err());
        })
    };
    assert_eq!(replace(false, false), ["", "1", "2"]);
    assert_eq!(replace(true, false), ["1", "2"]);
    assert_eq!(replace(true, true), ["2"]);
}

#[test]
fn background_sync_covers_only_earlier_writes() {
    let found = outcomes("a", |storage| {
        let mut file = storage.open("a");
        file.write_all(b"a").unwrap();
        let completion = file.sync_completion();
        file.write_all(b"b").unwrap();
        storage.lock().changes.push(completion);
    });
    assert_eq!(found, ["a", "ab"]);
}

#[test]
fn log_keeps_a_prefix_that_includes_all_synced_records() {
    let mut losses = 0;
    for seed in 0..100 {
        let mut disk = DiskImage::default();
        let mut written = Vec::new();
        let mut synced = 0;
        for round in 0..5_u64 {
            incarnation(&mut disk, seed * 5 + round, |storage| {
                let (mut log, records) = Log::<(u64, u64)>::open(storage, "log");
                assert!(written.starts_with(&records) && records.len() >= synced);
                losses += written.len() - records.len();
                synced = records.len();
                written = records;
                for number in 0..3 {
                    log.append(&(round, number));
                    written.push((round, number));
                    if (seed + round) % 4 == number {
                        log.sync();
                        synced = written.len();
                    }
                }
            });
        }
    }
    assert!(losses > 100, "only {losses} records were lost");
}

#[test]
fn oversized_file_is_an_error() {
    incarnation(&mut DiskImage::default(), 0, |storage| {
        let mut file = storage.open("a");
        file.seek(SeekFrom::Start(u64::MAX)).unwrap();
        assert!(file.write(b"x").is_err() && file.set_len(u64::MAX).is_err());
        assert_eq!(file.read(&mut [0]).unwrap(), 0);
    });
}
