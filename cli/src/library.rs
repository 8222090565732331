//! The scenario library and its data files, embedded in the binary. `build.rs` lists the files.

use stormglass::scenarios::library::LibraryFile;

macro_rules! library_file {
    ($path:literal) => {
        LibraryFile {
            path: concat!("scenarios/", $path),
            text: include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/", $path)),
        }
    };
}

/// All files, sorted by path.
pub const FILES: &[LibraryFile] = include!(concat!(env!("OUT_DIR"), "/library.rs"));

#[cfg(test)]
mod tests {
    use super::*;

    /// A name is enough to run one.
    #[test]
    fn each_name_means_one_scenario() {
        for file in FILES {
            let Some(name) = file.scenario() else {
                continue;
            };
            let called: Vec<_> = FILES.iter().filter(|one| one.is_called(name)).collect();
            assert_eq!(called, [file]);
            assert!(!file.about().is_empty(), "{name}");
        }
    }
}
