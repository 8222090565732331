//! Parses the name of a scenario, which is also the name of a directory.

use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::file::is_portable_file_name;
use crate::syntax::forms::Leaf;
use crate::syntax::message_text::sanitize_input;
use crate::syntax::scalars::to_quoted_ron;

/// Parses `name`, and appends the selected variant.
pub(super) fn parse_name(f: &mut Fields<'_>, variant: Option<&str>) -> String {
    let variant = variant.map(|name| format!("/{name}")).unwrap_or_default();
    let name = Leaf::new("string", "unnamed".to_owned(), to_quoted_ron, move |at, raw| {
        let name = at.read_string(raw)?;
        if is_valid_scenario_name(&name) {
            return Some(name + &variant);
        }
        let title = format!("invalid scenario name `{}`", sanitize_input(&name));
        let diagnostic = Diagnostic::error(Code::S105, raw.span, title);
        let label =
            invalid_name_label(&name).unwrap_or_else(|| "not a valid directory name".to_owned());
        at.parent.cx.report(diagnostic.label(label).note(at.doc));
        None
    });
    let doc = "Scenario name, also used as a directory name. May contain ASCII letters, digits, `-`, \
        `_` and `.`.";
    f.field("name", name, doc)
}

/// Returns whether `name` is a valid `name` or `name/variant`. No component may be empty, be hidden
/// or escape the parent directory.
fn is_valid_scenario_name(name: &str) -> bool {
    name.len() <= 100
        && name.split('/').count() <= 2
        && name.split('/').all(is_valid_directory_name)
}

/// Returns an error label if `name` has a letter outside ASCII, or if it is well formed but Windows
/// does not allow it as a directory.
pub(super) fn invalid_name_label(name: &str) -> Option<String> {
    if let Some(c) = input::normalized(name).chars().find(|c| !c.is_ascii()) {
        return Some(format!("`{}` is not an ASCII letter", sanitize_input(&c.to_string())));
    }
    let is_reserved =
        |component| has_valid_characters(component) && !is_portable_file_name(component);
    name.split('/')
        .any(is_reserved)
        .then(|| "Windows does not allow this directory name; choose another".to_owned())
}

pub(super) fn is_valid_directory_name(component: &str) -> bool {
    has_valid_characters(component) && is_portable_file_name(component)
}

fn has_valid_characters(component: &str) -> bool {
    component.starts_with(|c: char| c.is_ascii_alphanumeric())
        && component.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
}
