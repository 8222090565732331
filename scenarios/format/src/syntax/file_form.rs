//! The form for file paths, which loads the referenced file.

use std::io;
use std::path::{Component, MAIN_SEPARATOR, Path};

use kernel::protocol_spec::Trust;

use super::diagnostic::{Code, Diagnostic};
use super::fields::FieldContext;
use super::file::{
    BUNDLE_MANIFEST, FAILURES_EXTENSION, FileLocation, FileReference, digest, is_inside,
    read_text_file,
};
use super::forms::Leaf;
use super::message_text::sanitize_input;
use super::resolved::RonValue;

/// A referenced file and its content.
#[derive(Clone, Debug, Default)]
pub(crate) struct LoadedFile {
    pub(crate) name: FileReference,
    pub(crate) text: String,
}

/// Returns a form for the path of a text file, relative to the scenario. The path can come from a
/// parameter.
pub(crate) fn file() -> Leaf<LoadedFile> {
    let ron = |file: &LoadedFile| RonValue::File(file.name.clone());
    Leaf::new("string", LoadedFile::default(), ron, |field, raw| {
        let source_path = field.read_string(raw)?;
        let params = field.parent.cx.params.borrow();
        let param_value = params.get(&source_path).and_then(|param| param.value.as_ref());
        let source_path = param_value.map_or(source_path, ToString::to_string);
        read(field, source_path)
    })
}

/// Returns a form for the path of a directory, relative to `base`. The default is `base`.
pub(crate) fn directory(base: &Path) -> Leaf<FileReference> {
    // A built-in scenario has no directory outside a checkout.
    let is_built_in = base.starts_with("scenarios/library") && !base.is_dir();
    // A bundle has no program, so its recipient supplies one in the working directory.
    let is_detached = is_built_in || base.join(BUNDLE_MANIFEST).exists();
    let base = Path::new(".").join(if is_detached { Path::new("") } else { base });
    let reference = move |source_path: String| FileReference {
        location: FileLocation::Directory(base.join(&source_path)),
        source_path,
        digest: 0,
        is_own: false,
    };
    let default = reference(".".to_owned());
    let ron = |it: &FileReference| RonValue::File(it.clone());
    Leaf::new("string", default.clone(), ron, move |field, raw| {
        field.read_string(raw).map(&reference)
    })
    .or(default)
}

/// Reads a built-in file or a file relative to the scenario. Reports an error and returns `None` on
/// failure.
fn read(field: FieldContext<'_, '_>, source_path: String) -> Option<LoadedFile> {
    let sources = field.parent.cx.sources;
    let path = field.parent.cx.directory().join(&source_path);
    // A built-in scenario refers to a built-in file by a relative path, whereas other scenarios use
    // the file's full name. Try both.
    let find_builtin = || {
        let joined = path.to_str()?.replace(MAIN_SEPARATOR, "/");
        let names = [joined.as_str(), source_path.as_str()];
        let location = |name: &str| {
            Some((sources.text_by_name(name)?.to_owned(), FileLocation::BuiltIn(name.to_owned())))
        };
        names.into_iter().find_map(location)
    };
    let leaves_directory = |part| !matches!(part, Component::Normal(_) | Component::CurDir);
    let escapes_bundle = Path::new(&source_path).components().any(leaves_directory)
        && field.parent.cx.directory().join(BUNDLE_MANIFEST).exists();
    let text = if sources.readable_files.as_ref().is_some_and(|it| !it.contains(&path)) {
        Err(io::Error::other(
            "the playground reads only built-in files, and those that the scenario of `view \
             --live` names on disk",
        ))
    } else if escapes_bundle {
        Err(io::Error::other("a scenario from a bundle can read only the files in that bundle"))
    } else {
        read_text_file(&path)
    };
    let result = match text {
        Ok(text) => Ok((text, FileLocation::Disk(path.clone()))),
        Err(error) => find_builtin().ok_or(error),
    };
    let (text, location) = result
        .map_err(|error| {
            let title = format!("cannot read `{}`", sanitize_input(&path.display().to_string()));
            let diagnostic = Diagnostic::error(Code::S107, field.parent.span_of(field.name), title);
            field.parent.report(diagnostic.label(error.to_string()));
        })
        .ok()?;
    let cx = field.parent.cx;
    // A saved failure uses the data files of the scenario that was searched.
    let is_failure = cx.directory().extension().is_some_and(|it| it == FAILURES_EXTENSION);
    let directory = match cx.directory().parent() {
        Some(parent) if is_failure => parent,
        _ => cx.directory(),
    };
    let is_own = cx.trust() == Trust::NamedByUser && is_inside(&path, directory);
    let name = FileReference { source_path, location, digest: digest(&text), is_own };
    Some(LoadedFile { name, text })
}
