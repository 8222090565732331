//! Helpers that several test binaries share.

use std::fs;
use std::path::Path;

/// Makes the scenario library available as `directory/scenarios/library`.
pub fn add_library(directory: &Path) {
    let library = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/library");
    let target = directory.join("scenarios/library");
    fs::create_dir(directory.join("scenarios")).expect("creating the directory should succeed");
    #[cfg(unix)]
    if std::os::unix::fs::symlink(&library, &target).is_ok() {
        return;
    }
    // Creating a symbolic link on Windows requires privileges.
    copy_dir(&library, &target);
}

fn copy_dir(from: &Path, to: &Path) {
    fs::create_dir(to).expect("creating the directory should succeed");
    for entry in fs::read_dir(from).expect("the directory should be readable") {
        let name = entry
            .expect("the directory entry should be readable")
            .file_name();
        if from.join(&name).is_file() {
            fs::copy(from.join(&name), to.join(&name)).expect("copying the file should succeed");
        } else {
            copy_dir(&from.join(&name), &to.join(&name));
        }
    }
}
