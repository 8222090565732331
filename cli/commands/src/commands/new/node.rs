//! `stormglass new node`: generates a protocol in Python, with a scenario.

use std::io::ErrorKind;

use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::shell::program_name;
use run::storage::OutputPath;

use super::scenario::{create_file, validate_name};
use crate::output::write::already_exists;

const NODE: &str = include_str!("../../../template/python/node.py");
const SCENARIO: &str = include_str!("../../../template/python/scenario.ron");
const TEST: &str = include_str!("../../../template/python/test_node.py");

/// Writes the node, its scenario and a test into the new directory `name`.
pub fn create_python_node(out: Console, name: &str) -> Result<Exit, Error> {
    let name = validate_name(name)?;
    OutputPath::named(name).create_new_dir().map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => already_exists(name),
        _ => Error::io(error),
    })?;
    let scenario = SCENARIO.replace("scenario0", name);
    create_file(&format!("{name}/{name}.ron"), &scenario)?;
    create_file(&format!("{name}/node.py"), NODE)?;
    create_file(
        &format!("{name}/test_{}.py", name.replace(['-', '.'], "_")),
        &TEST.replace("scenario0", name),
    )?;
    let program = program_name();
    out.print(format_args!(
        "created  {name}/   (a node, a scenario, a test)\n\
         run      {program} run {name}/{name}.ron\n\
         edit     {name}/node.py\n"
    ));
    Ok(Exit::Success)
}
