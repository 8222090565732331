//! `stormglass new node`: generates a protocol in Python, with a scenario.

use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::shell::program_name;

use super::scenario::validate_name;
use crate::output::write::create_project;

const NODE: &str = include_str!("../../../template/python/node.py");
const SCENARIO: &str = include_str!("../../../template/python/scenario.ron");
const TEST: &str = include_str!("../../../template/python/test_node.py");

/// Writes the node, its scenario and a test into the new directory `name`.
pub fn create_python_node(out: Console, name: &str) -> Result<Exit, Error> {
    let name = validate_name(name)?;
    let files = [
        (format!("{name}.ron"), SCENARIO.replace("scenario0", name)),
        ("node.py".to_owned(), NODE.to_owned()),
        (format!("test_{}.py", name.replace(['-', '.'], "_")), TEST.replace("scenario0", name)),
    ];
    create_project(name, &files)?;
    let program = program_name();
    out.print(format_args!(
        "created  {name}/   (a node, a scenario, a test)\n\
         run      {program} run {name}/{name}.ron\n\
         edit     {name}/node.py\n"
    ));
    Ok(Exit::Success)
}
