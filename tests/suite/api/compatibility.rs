//! The changes of a type that the guide calls compatible or incompatible, and their test.

use std::panic::catch_unwind;
use std::path::Path;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use stormglass::consensus::raft::RaftSettings;
use stormglass::kernel::wire::{decode, encode};
use stormglass::testing::assert_compatible;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Old {
    Put { key: u32, value: u32 },
    Get(u32),
}

const PUT: Old = Old::Put { key: 300, value: 2 };

fn read<T: DeserializeOwned>(value: impl Serialize) -> Option<T> {
    decode(&encode(&value))
}

#[test]
fn compatible_changes() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Key(u32);
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Renamed {
        Write { id: Key, contents: u64 },
        Read(u32),
        Appended,
    }
    let write = Renamed::Write { id: Key(300), contents: 2 };
    assert_eq!(read(&write), Some(PUT));
    assert_eq!(read(PUT), Some(write));
    assert_eq!(read(Old::Get(1)), Some(Renamed::Read(1)));
    assert_eq!(read(u16::MAX), Some(u32::from(u16::MAX)));
    assert_eq!(read(i32::MIN), Some(i64::from(i32::MIN)));
    // An old node drops a new variant, and a number beyond its range.
    assert_eq!(read::<Old>(Renamed::Appended), None);
    assert_eq!(read::<Old>(Renamed::Write { id: Key(1), contents: 1 << 32 }), None);
}

#[test]
fn incompatible_changes() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Added {
        Put {
            key: u32,
            value: u32,
            #[serde(default)]
            ttl: Option<u32>,
        },
    }
    #[derive(Debug, PartialEq, Deserialize)]
    enum Swapped {
        Put { value: u32, key: u32 },
    }
    #[derive(Debug, PartialEq, Deserialize)]
    enum Inserted {
        Put { key: u32, value: u32 },
        Delete(u32),
        Get(u32),
    }
    assert_eq!(read::<Added>(PUT), None);
    assert_eq!(read::<Old>(Added::Put { key: 1, value: 2, ttl: None }), None);
    assert_eq!(read(PUT), Some(Swapped::Put { value: 300, key: 2 }));
    assert_eq!(read(Old::Get(1)), Some(Inserted::Delete(1)));
    assert_eq!(read(2_u32), Some(1_i32));
    assert_eq!(read::<u16>(200_u8), None);
    assert_eq!(read::<Option<u32>>(7_u32), None);
}

fn failure(directory: &Path) -> Option<String> {
    let check =
        || assert_compatible::<RaftSettings>(directory.join("s.ron"), directory.join("samples"));
    catch_unwind(check).err().and_then(|it| it.downcast_ref::<String>().cloned())
}

#[test]
fn every_changed_or_missing_sample_fails_by_its_kind() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let scenario = r#"(name: "s", nodes: 3, protocol: Raft, stop: (at: 2s),
        workload: [(at: 1s, node: 0, do: Append("x"))])"#;
    std::fs::write(directory.join("s.ron"), scenario).unwrap();
    assert!(failure(directory).unwrap().contains("is new"));
    std::fs::rename(directory.join("samples.new"), directory.join("samples")).unwrap();
    assert_eq!(failure(directory), None);

    let stored = std::fs::read_to_string(directory.join("samples")).unwrap();
    assert!(["Message", "Write", "Disk"].iter().all(|it| stored.contains(it)), "{stored}");
    for line in stored.lines().filter(|it| it.contains("role")) {
        let kind = line.split('"').nth(1).unwrap();
        let longer = line.replace("bytes: [", "bytes: [0, 0, ");
        for (replacement, problem) in [("", "is new"), (longer.as_str(), "has changed")] {
            std::fs::write(directory.join("samples"), stored.replace(line, replacement)).unwrap();
            let message = failure(directory).unwrap();
            assert!(message.contains(problem) && message.contains(kind), "{message}");
        }
    }
}
