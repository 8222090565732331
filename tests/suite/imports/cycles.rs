//! Finds import cycles between sibling modules.
//!
//! A module depends on a sibling if it or one of its descendants names something in that sibling,
//! directly or through a re-export of a common ancestor. A parent and its child may use each other.
//! Method calls are not followed, because that would need type inference.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;

use petgraph::algo::tarjan_scc;
use petgraph::graph::DiGraph;

use super::modules::{Modules, Segments, parse_crate};

/// A maximal set of sibling modules that all depend on each other, directly or indirectly.
pub struct Cycle {
    /// The modules in the syntax of a `use` declaration, such as `net::{receive, send}`.
    pub name: String,
    dependencies: Dependencies,
}

impl fmt::Display for Cycle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.name)?;
        for (Edge { from, to }, items) in &self.dependencies {
            let items = Vec::from_iter(items.iter().map(String::as_str));
            writeln!(f, "    {from} -> {to}: {}", items.join(", "))?;
        }
        Ok(())
    }
}

/// The items that the children of one module import from each other.
type Dependencies = BTreeMap<Edge, BTreeSet<String>>;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Edge {
    from: String,
    to: String,
}

/// Returns the cycles of the crate with this root file, sorted by name.
pub fn find_cycles(root_file: &Path) -> Vec<Cycle> {
    let mut cycles = Vec::new();
    for (parent, dependencies) in dependencies_by_parent(&parse_crate(root_file)) {
        for members in cyclic_components(&dependencies) {
            let mut path = parent.clone();
            path.push(format!("{{{}}}", members.join(", ")));
            let mut dependencies = dependencies.clone();
            dependencies.retain(|it, _| members.contains(&it.from) && members.contains(&it.to));
            cycles.push(Cycle { name: path.join("::"), dependencies });
        }
    }
    cycles.sort_by(|a, b| a.name.cmp(&b.name));
    cycles
}

fn dependencies_by_parent(modules: &Modules) -> BTreeMap<Segments, Dependencies> {
    let mut by_parent = BTreeMap::<Segments, Dependencies>::new();
    for (origin, module) in modules {
        for reference in &module.references {
            let mut resolver = Resolver { modules, origin, active_lookups: BTreeSet::new() };
            let Some(target) = resolver.resolve(origin, reference) else {
                continue;
            };
            // A lone name is a variable, even if a module of that name is in scope.
            if reference.len() == 1 && modules.contains_key(&target) {
                continue;
            }
            let Some(depth) = origin.iter().zip(&target).position(|(a, b)| a != b) else {
                continue;
            };
            if !modules.contains_key(&target[..=depth]) {
                continue;
            }
            let edge = Edge { from: origin[depth].clone(), to: target[depth].clone() };
            let item = match &target[depth + 1..] {
                [] => "self".to_owned(),
                segments => segments.join("::"),
            };
            let dependencies = by_parent.entry(origin[..depth].to_vec()).or_default();
            dependencies.entry(edge).or_default().insert(item);
        }
    }
    by_parent
}

/// Returns the sorted members of each strongly connected component that has several.
fn cyclic_components(dependencies: &Dependencies) -> Vec<Vec<String>> {
    let mut graph = DiGraph::<&String, ()>::new();
    let mut nodes = BTreeMap::new();
    for Edge { from, to } in dependencies.keys() {
        let from = *nodes.entry(from).or_insert_with(|| graph.add_node(from));
        let to = *nodes.entry(to).or_insert_with(|| graph.add_node(to));
        graph.add_edge(from, to, ());
    }
    let mut components = Vec::new();
    for component in tarjan_scc(&graph) {
        if component.len() > 1 {
            let mut members = Vec::from_iter(component.iter().map(|it| graph[*it].clone()));
            members.sort();
            components.push(members);
        }
    }
    components
}

/// Name resolution for the paths in one module.
struct Resolver<'a> {
    modules: &'a Modules,
    origin: &'a [String],
    /// The names that are being resolved. Glob imports can form a loop.
    active_lookups: BTreeSet<Segments>,
}

impl Resolver<'_> {
    /// Returns the absolute path of the module or item that `path` names in the module `scope`, or
    /// `None` if it is not part of this crate.
    fn resolve(&mut self, scope: &[String], path: &[String]) -> Option<Segments> {
        let mut target = scope.to_vec();
        for segment in path {
            if !self.modules.contains_key(&target) {
                break; // The rest is a variant or an associated item.
            }
            match segment.as_str() {
                "crate" => target.clear(),
                "self" => {}
                "super" => {
                    target.pop();
                }
                name if self.origin.starts_with(&target) || target == scope => {
                    target = self.look_up(&target, name)?;
                }
                // A sibling's re-export is a dependency on that sibling, so it is not followed.
                name => target.push(name.to_owned()),
            }
        }
        Some(target)
    }

    /// Returns the absolute path of a name that the module `scope` defines or imports.
    fn look_up(&mut self, scope: &[String], name: &str) -> Option<Segments> {
        let module = self.modules.get(scope)?;
        let mut path = scope.to_vec();
        path.push(name.to_owned());
        if self.modules.contains_key(&path) || module.definitions.contains(name) {
            return Some(path);
        }
        if !self.active_lookups.insert(path.clone()) {
            return None;
        }
        let target = match module.imports.get(name) {
            Some(import) => self.resolve(scope, import),
            None => module.globs.iter().find_map(|glob| {
                let source = self.resolve(scope, glob)?;
                self.look_up(&source, name)
            }),
        };
        self.active_lookups.remove(&path);
        target
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// Returns the cycles of a crate, given the path and the text of each file.
    fn cycles_in_files(files: &[(&str, &str)]) -> Vec<Cycle> {
        let directory = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = directory.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        find_cycles(&directory.path().join("lib.rs"))
    }

    fn cycle_names(source: &str) -> Vec<String> {
        cycles_in_files(&[("lib.rs", source)]).into_iter().map(|it| it.name).collect()
    }

    /// Returns whether `code` in the module `b` closes a cycle with `a`, which imports `b`.
    fn closes_cycle(parent_code: &str, code: &str) -> bool {
        let a = "mod a { use crate::b::B; pub struct A; }";
        cycle_names(&format!("{parent_code} {a} mod b {{ pub struct B; {code} }}")) == ["{a, b}"]
    }

    #[test]
    fn every_form_of_path_is_a_dependency() {
        for code in [
            "use crate::a::A;",
            "use super::a::A as Other;",
            "use crate::{a::{self}};",
            "use super::a::*;",
            "use super::*; fn f(_: a::A) {}",
            "fn f(_: Vec<crate::a::A>) {}",
            "fn f() { use crate::a::A; }",
            "fn f() { assert!(g(super::a::A::new() < 1)); }",
            "fn f() { vec![crate::a::A::<u8>::new()]; }",
            "macro_rules! m { () => { $crate::a::A }; }",
            "mod child { use super::super::a::A; }",
            "#[cfg(not(test))] use crate::a::A;",
            "#[cfg(any(test, unix))] use crate::a::A;",
        ] {
            assert!(closes_cycle("", code), "{code}");
        }
    }

    #[test]
    fn reexports_of_the_parent_are_followed() {
        assert!(closes_cycle("pub use a::A;", "use super::A;"));
        assert!(closes_cycle("use self::a::A as Other;", "use crate::Other;"));
        assert!(closes_cycle("pub use b::*; pub use a::*;", "use crate::A;"));
        assert!(closes_cycle("pub use b::*; pub use a::*;", "use super::*; fn f(_: A) {}"));
        assert!(!closes_cycle("pub use a::*; struct A;", "use super::A;"));
        assert!(!closes_cycle("pub use a::A;", "use super::*;"));
    }

    #[test]
    fn test_code_is_ignored() {
        for code in [
            "#[cfg(test)] use crate::a::A;",
            "#[cfg(test)] mod tests;",
            "#[cfg(all(unix, test))] mod tests { use crate::a::A; }",
            "#[test] fn f() { crate::a::A; }",
            "impl B { #[cfg(test)] fn f(_: crate::a::A) {} }",
            "struct C { #[cfg(test)] a: crate::a::A }",
            "fn f() { #[cfg(test)] let _ = crate::a::A; }",
        ] {
            assert!(!closes_cycle("", code), "{code}");
        }
    }

    #[test]
    fn similar_text_is_not_a_dependency() {
        for code in [
            "/// See [`crate::a::A`].\nfn f() {}",
            "const PATH: &str = \"crate::a::A\";",
            "use a::A;", // another crate
            "use super::*; use ::a::A;",
            "use super::*; fn f(a: u8) -> u8 { a }",
        ] {
            assert!(!closes_cycle("", code), "{code}");
        }
    }

    #[test]
    fn a_parent_and_its_child_may_use_each_other() {
        let source = "struct Parent(a::A); mod a { pub struct A(Box<super::Parent>); }";
        assert!(cycle_names(source).is_empty());
    }

    #[test]
    fn a_cycle_contains_only_its_members() {
        let source = "
            mod a { use crate::b::C; }
            mod b { pub use crate::c::C; }
            mod c { use crate::{a, d}; pub struct C; }
            mod d { use crate::e; }
            mod e { use crate::d; }
            mod user { use crate::a; }";
        assert_eq!(cycle_names(source), ["{a, b, c}", "{d, e}"]);
    }

    #[test]
    fn a_cycle_across_files_lists_its_items() {
        let cycles = cycles_in_files(&[
            ("lib.rs", "mod net;"),
            ("net.rs", "mod a; mod b; #[path = \"other.rs\"] mod c;"),
            ("net/a.rs", "use super::b::{B, f};"),
            ("net/b/mod.rs", "mod child;"),
            ("net/b/child.rs", "use crate::net::c::C::Variant;"),
            ("other.rs", "use super::a;"),
        ]);
        let expected = "net::{a, b, c}\n    a -> b: B, f\n    b -> c: C\n    c -> a: self\n";
        assert_eq!(Vec::from_iter(cycles.iter().map(Cycle::to_string)), [expected]);
    }
}
