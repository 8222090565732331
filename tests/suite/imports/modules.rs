//! Parses the modules of a crate, without their test code.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use proc_macro2::TokenTree;
use syn::parse::{ParseStream, Parser};
use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};
use syn::{Attribute, Expr, ExprLit, ImplItem, Item, Lit, Meta, Stmt, Token, UseTree};

/// The segments of a Rust path.
pub type Segments = Vec<String>;

/// The modules of a crate by their path, which is empty for the root.
pub type Modules = BTreeMap<Segments, Module>;

/// The names that a module declares and uses. All paths are as written.
#[derive(Default)]
pub struct Module {
    /// The names of its own items, except for modules.
    pub definitions: BTreeSet<String>,
    /// The path of each name that a `use` declaration binds.
    pub imports: BTreeMap<String, Segments>,
    /// The path before the `*` of each glob import.
    pub globs: Vec<Segments>,
    /// The paths in its `use` declarations and its code.
    pub references: BTreeSet<Segments>,
}

/// Parses a crate's root file and all modules below it, for every platform and feature.
pub fn parse_crate(root_file: &Path) -> Modules {
    let mut modules = Modules::new();
    parse_file(&mut modules, Segments::new(), root_file, directory_of(root_file));
    modules
}

fn parse_file(modules: &mut Modules, path: Segments, file: &Path, child_directory: PathBuf) {
    let name = file.display();
    let text = fs::read_to_string(file).unwrap_or_else(|error| panic!("{name}: {error}"));
    let syntax = syn::parse_file(&text).unwrap_or_else(|error| panic!("{name}: {error}"));
    if !is_test_code(&syntax.attrs) {
        let attribute_directory = directory_of(file);
        Collector { modules, path, child_directory, attribute_directory }.collect(&syntax.items);
    }
}

/// The visitor that fills in one module.
struct Collector<'a> {
    modules: &'a mut Modules,
    path: Segments,
    /// The directory with the files of the child modules.
    child_directory: PathBuf,
    /// The directory to which a `#[path]` attribute is relative.
    attribute_directory: PathBuf,
}

impl Collector<'_> {
    fn collect(mut self, items: &[Item]) {
        self.module().definitions.extend(items.iter().filter_map(defined_name));
        for item in items {
            self.visit_item(item);
        }
    }

    fn module(&mut self) -> &mut Module {
        self.modules.entry(self.path.clone()).or_default()
    }

    fn add_use_tree(&mut self, mut path: Segments, tree: &UseTree) {
        match tree {
            UseTree::Path(prefix) => {
                path.push(prefix.ident.to_string());
                self.add_use_tree(path, &prefix.tree);
            }
            UseTree::Group(group) => {
                for tree in &group.items {
                    self.add_use_tree(path.clone(), tree);
                }
            }
            UseTree::Name(leaf) => self.add_import(path, &leaf.ident, None),
            UseTree::Rename(leaf) => self.add_import(path, &leaf.ident, Some(&leaf.rename)),
            UseTree::Glob(_) => {
                self.module().references.insert(path.clone());
                self.module().globs.push(path);
            }
        }
    }

    fn add_import(&mut self, mut path: Segments, leaf: &syn::Ident, alias: Option<&syn::Ident>) {
        if leaf != "self" {
            path.push(leaf.to_string());
        }
        let name = match alias {
            Some(alias) => alias.to_string(),
            None => path.last().expect("`self` should follow a path").clone(),
        };
        self.module().references.insert(path.clone());
        self.module().imports.insert(name, path);
    }

    /// Adds the paths among the tokens of a macro, whose grammar is unknown.
    fn add_macro_paths(&mut self, input: ParseStream<'_>) -> syn::Result<()> {
        while !input.is_empty() {
            if input.fork().call(syn::Path::parse_mod_style).is_ok() {
                self.visit_path(&input.call(syn::Path::parse_mod_style)?);
            } else if input.fork().parse::<syn::Path>().is_ok() {
                self.visit_path(&input.parse()?);
            } else if let TokenTree::Group(group) = input.parse()? {
                self.visit_token_stream(&group.stream());
            }
        }
        Ok(())
    }
}

impl Visit<'_> for Collector<'_> {
    fn visit_item(&mut self, item: &Item) {
        if !is_test_code(item_attributes(item)) {
            visit::visit_item(self, item);
        }
    }

    fn visit_impl_item(&mut self, item: &ImplItem) {
        if !is_test_code(impl_item_attributes(item)) {
            visit::visit_impl_item(self, item);
        }
    }

    fn visit_stmt(&mut self, statement: &Stmt) {
        if !is_test_code(statement_attributes(statement)) {
            visit::visit_stmt(self, statement);
        }
    }

    fn visit_field(&mut self, field: &syn::Field) {
        if !is_test_code(&field.attrs) {
            visit::visit_field(self, field);
        }
    }

    fn visit_item_mod(&mut self, child: &syn::ItemMod) {
        let name = child.ident.to_string();
        let child_directory = self.child_directory.join(&name);
        let mut path = self.path.clone();
        path.push(name);
        if let Some((_, items)) = &child.content {
            let attribute_directory = child_directory.clone();
            Collector { modules: self.modules, path, child_directory, attribute_directory }
                .collect(items);
        } else if let Some(file) = path_attribute(&child.attrs) {
            let file = self.attribute_directory.join(file);
            parse_file(self.modules, path, &file, directory_of(&file));
        } else {
            let mut file = child_directory.with_extension("rs");
            if !file.exists() {
                file = child_directory.join("mod.rs");
            }
            parse_file(self.modules, path, &file, child_directory);
        }
    }

    fn visit_item_use(&mut self, item: &syn::ItemUse) {
        if item.leading_colon.is_none() {
            self.add_use_tree(Segments::new(), &item.tree);
        }
    }

    fn visit_path(&mut self, path: &syn::Path) {
        if path.leading_colon.is_none() {
            let segments = path.segments.iter().map(|it| it.ident.to_string()).collect();
            self.module().references.insert(segments);
        }
        visit::visit_path(self, path);
    }

    fn visit_token_stream(&mut self, tokens: &proc_macro2::TokenStream) {
        let parser = |input: ParseStream<'_>| self.add_macro_paths(input);
        parser.parse2(tokens.clone()).expect("the parser should accept any token");
    }
}

fn directory_of(file: &Path) -> PathBuf {
    file.parent().expect("a file should be in a directory").to_owned()
}

fn defined_name(item: &Item) -> Option<String> {
    let name = match item {
        Item::Const(item) => &item.ident,
        Item::Enum(item) => &item.ident,
        Item::Fn(item) => &item.sig.ident,
        Item::Static(item) => &item.ident,
        Item::Struct(item) => &item.ident,
        Item::Trait(item) => &item.ident,
        Item::Type(item) => &item.ident,
        Item::Union(item) => &item.ident,
        _ => return None,
    };
    Some(name.to_string())
}

fn item_attributes(item: &Item) -> &[Attribute] {
    match item {
        Item::Const(it) => &it.attrs,
        Item::Enum(it) => &it.attrs,
        Item::Fn(it) => &it.attrs,
        Item::Impl(it) => &it.attrs,
        Item::Macro(it) => &it.attrs,
        Item::Mod(it) => &it.attrs,
        Item::Static(it) => &it.attrs,
        Item::Struct(it) => &it.attrs,
        Item::Trait(it) => &it.attrs,
        Item::Type(it) => &it.attrs,
        Item::Union(it) => &it.attrs,
        Item::Use(it) => &it.attrs,
        _ => &[],
    }
}

fn impl_item_attributes(item: &ImplItem) -> &[Attribute] {
    match item {
        ImplItem::Const(it) => &it.attrs,
        ImplItem::Fn(it) => &it.attrs,
        ImplItem::Macro(it) => &it.attrs,
        ImplItem::Type(it) => &it.attrs,
        _ => &[],
    }
}

fn statement_attributes(statement: &Stmt) -> &[Attribute] {
    match statement {
        Stmt::Local(it) => &it.attrs,
        Stmt::Macro(it) => &it.attrs,
        Stmt::Expr(Expr::Block(it), _) => &it.attrs,
        Stmt::Expr(Expr::Call(it), _) => &it.attrs,
        Stmt::Expr(Expr::If(it), _) => &it.attrs,
        Stmt::Expr(Expr::MethodCall(it), _) => &it.attrs,
        _ => &[],
    }
}

/// Returns the file that a `#[path]` attribute names.
fn path_attribute(attributes: &[Attribute]) -> Option<String> {
    let attribute = attributes.iter().find(|it| it.path().is_ident("path"))?;
    match &attribute.meta.require_name_value().ok()?.value {
        Expr::Lit(ExprLit { lit: Lit::Str(file), .. }) => Some(file.value()),
        _ => None,
    }
}

fn is_test_code(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|it| requires_test(&it.meta))
}

/// Returns whether an attribute or a `cfg` predicate restricts code to test builds.
fn requires_test(meta: &Meta) -> bool {
    match meta {
        Meta::Path(path) => path.is_ident("test"),
        Meta::List(list) if list.path.is_ident("cfg") || list.path.is_ident("all") => {
            let predicates = list.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated);
            predicates.is_ok_and(|it| it.iter().any(requires_test))
        }
        _ => false,
    }
}
