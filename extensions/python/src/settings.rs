//! The settings of the protocol `Python(..)`.

use std::path::PathBuf;
use std::time::Duration;

use kernel::prelude::*;
use kernel::protocol_spec::{HostContext, Permit};
use kernel::settings::metadata::{Kind, Parameter, Value as Argument};
use kernel::settings::{Named, SettingError, Settings, SpannedText, Variation};
use macros::Settings;
use serde_json::Value as Json;

use crate::channel::{Failure, Limits};
use crate::name::Name;
use crate::object::{Object, Policy};
use crate::program::{PortName, Program, Source};
use crate::value::Fields;

/// The parameters that every Python protocol has.
#[derive(Settings)]
struct Location {
    /// File with the node class, such as `"eager.py"`, or `"eager.py:Eager"` if it has several.
    /// Each public class attribute that is a number, a string or a boolean is a further parameter.
    node: String,
    /// Classes of the last nodes, each with its number of nodes: `{"Client": 2}`. A class of another
    /// file is written like `node`.
    groups: Option<Named<u32>>,
    /// File with further properties. Default: the file of `node`.
    properties: Option<String>,
    /// Directory at which these paths start, relative to the scenario file.
    directory: PathBuf,
    /// CPU time of one handler after which its lines are counted, to find an endless loop.
    #[setting(default = "10s", positive)]
    busy_timeout: SimDuration,
}

/// A loaded node class, with the attributes that a scenario sets.
#[derive(Clone, Debug)]
pub struct PythonSettings {
    pub(crate) program: &'static Program,
    pub(crate) attributes: Fields,
    /// The number of nodes of each class except the first, which has all others.
    pub(crate) group_sizes: Vec<u32>,
    pub(crate) nodes: u32,
    busy_timeout: Duration,
    pub(crate) permit: Option<Permit>,
    pub(crate) context: HostContext,
}

impl PythonSettings {
    /// Reads the parameters, and imports the Python code unless this process already has. Returns
    /// `None` after reporting an error or a missing permit.
    pub fn load(reader: &mut dyn Reader) -> Option<PythonSettings> {
        let location = Location::read(reader);
        let busy_timeout = Duration::from_nanos(location.busy_timeout.as_nanos());
        let groups = location.groups.iter().flat_map(|it| &it.0);
        let group_sizes = Vec::from_iter(groups.map(|(_, size)| *size));
        let nodes = reader.nodes();
        let others: u64 = group_sizes.iter().map(|it| u64::from(*it)).sum();
        let is_valid = others < nodes.into() && !group_sizes.contains(&0);
        if !is_valid && nodes > 0 {
            let label = format!("the cluster has {nodes} nodes");
            reader.error(
                ErrorKind::OutOfRange,
                "groups",
                "each class needs at least one node",
                label,
            );
        }
        let Some(program) = is_valid.then(|| load_program(location, reader)).flatten() else {
            reader.skip_remaining();
            return None;
        };
        for (class, size) in program.description.groups[1..].iter().zip(&group_sizes) {
            if let Some(reason) = class.reject_size(*size) {
                reader.error(ErrorKind::OutOfRange, "groups", reason, "wrong number of nodes");
            }
        }
        let settings = program.description.settings.iter();
        let attributes = settings
            .filter_map(|(name, default)| {
                Some((name.0.into(), read_attribute(reader, *name, default)?.into()))
            })
            .collect();
        Some(PythonSettings {
            program,
            attributes,
            group_sizes,
            nodes,
            busy_timeout,
            permit: None,
            context: HostContext::default(),
        })
    }

    /// Returns the attributes that the scenario sets to the values that all classes have anyway.
    pub(crate) fn redundant_attributes(&self) -> Vec<&'static str> {
        let is_stated = |(name, default): &&(Name, Json)| {
            self.attributes.contains(&(name.0.into(), default.clone().into()))
        };
        let defaults = self.program.description.defaults.iter();
        defaults.filter(is_stated).map(|(name, _)| name.0).collect()
    }

    /// Returns a node or a property before its first event.
    pub(crate) fn new_object(&self) -> Object {
        let HostContext { memory_limit: memory, reuses_steps, compares_attributes, .. } =
            self.context;
        let limits = Limits { busy_timeout: self.busy_timeout, memory };
        let policy = Policy { limits, reuses_steps, compares_attributes };
        Object::new(self.program.lease(self.permit), policy)
    }

    /// Returns the port that the class implements.
    #[must_use]
    pub const fn port(&self) -> PortName {
        self.program.description.port
    }
}

fn load_program(
    Location { node, groups, properties, directory, .. }: Location,
    reader: &mut dyn Reader,
) -> Option<&'static Program> {
    let report = |reader: &dyn Reader, Failure { message, location, .. }| {
        let mut lines = message.lines().map(|it| it.trim_start().to_owned());
        let error = SettingError::new(
            ErrorKind::OutOfRange,
            "node",
            lines.next().unwrap_or_default(),
            "cannot load the Python code",
        );
        reader.report_error(SettingError {
            notes: lines.collect(),
            code_location: location,
            ..error
        });
    };
    if node.is_empty() {
        let message = "`node` must name a file, as in `Python(\"node.py\")`";
        report(reader, Failure::fatal(message.to_owned()));
        return None;
    }
    let others = groups.into_iter().flat_map(|it| it.0).map(|(class, _)| class.as_str().to_owned());
    let classes = Vec::from_iter([node].into_iter().chain(others));
    let file = |class: &String| Some(directory.join(&class[..class.rfind(".py")? + ".py".len()]));
    let files = Vec::from_iter(classes.iter().chain(&properties).filter_map(file));
    let directory = dunce::canonicalize(&directory).unwrap_or(directory);
    let source = Source { directory, classes, properties };
    Program::find(&source).or_else(|| {
        // Text from the playground has no permit, but shows the error of the user's own file.
        let result = Program::find_error(&source)
            .map(Err)
            .or_else(|| Some(Program::load(reader.request_permit(&files)?, &source)))?;
        result.map_err(|it| report(reader, it)).ok()
    })
}

pub(crate) fn read_parameter(
    reader: &mut dyn Reader,
    name: Name,
    help: &'static str,
    kind: Kind<'_>,
    is_optional: bool,
) -> Option<Argument> {
    let argument = reader.read(&Parameter {
        name: name.0,
        help,
        kind,
        is_optional,
        is_list: false,
        is_map: false,
        default: None,
        computed_default: None,
        only: &[],
        variation: Variation::of(&[]),
    });
    if is_optional { argument.take() } else { Some(argument) }
}

/// Reads a class attribute, if the scenario sets it. The type of the default determines the
/// accepted values.
fn read_attribute(reader: &mut dyn Reader, name: Name, default: &Json) -> Option<Json> {
    let mut read = |kind| read_parameter(reader, name, "Attribute of the node class", kind, true);
    Some(match default {
        Json::Bool(_) => read(Kind::Flag)?.take::<bool>().into(),
        Json::String(_) => read(Kind::Text)?.take::<SpannedText>().as_str().into(),
        _ => {
            let number: f64 = read(Kind::Number(f64::MIN..=f64::MAX))?.take();
            #[expect(
                clippy::cast_possible_truncation,
                reason = "the result is used only if it is exact"
            )]
            let integer = number as i64;
            if !default.is_f64() && integer as f64 == number {
                integer.into()
            } else {
                number.into()
            }
        }
    })
}
