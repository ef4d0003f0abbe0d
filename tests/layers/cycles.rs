//! Finds import cycles between files.
//!
//! A file depends on the file that defines each item that it imports or names. Paths are followed through re-exports,
//! aliases and globs. `mod` declarations, re-exports and imports of a module are not dependencies themselves, and
//! `#[cfg(test)]` modules are ignored. Method calls are not resolved, because that requires type information.

use std::collections::{BTreeMap, BTreeSet};

use petgraph::algo::kosaraju_scc;
use petgraph::graph::{DiGraph, NodeIndex};

use super::source::{AbsolutePath, Kind, Reference, Source, join};

/// Describes each group of files that depend on each other, with one example of every dependency in it.
pub fn find(sources: &[Source]) -> Vec<String> {
    let resolver = Resolver::new(sources);
    let test_modules: Vec<_> = sources.iter().flat_map(|source| &source.test_modules).collect();
    let mut edges = BTreeMap::new();
    for (from, source) in sources.iter().enumerate() {
        for reference in &source.references {
            if !matches!(reference.kind, Kind::Use { is_reexport: true, .. })
                && !test_modules.iter().any(|module| reference.scope.starts_with(module))
                && let Some(Target::Item { file: to }) = resolver.resolve(reference, false, &mut BTreeSet::new())
                && to != from
            {
                edges.entry((from, to)).or_insert(reference);
            }
        }
    }

    let graph = DiGraph::<(), (), usize>::from_edges(edges.keys().copied());
    let describe = |files: Vec<NodeIndex<usize>>| {
        let mut text = "import cycle; move the shared items to a file that imports none of these:".to_owned();
        for (&(from, to), Reference { line, segments, .. }) in &edges {
            if files.contains(&from.into()) && files.contains(&to.into()) {
                let (from, to, path) = (&sources[from].file, &sources[to].file, segments.join("::"));
                text += &format!("\n  src/{from}:{line}: `{path}` is defined in src/{to}");
            }
        }
        text
    };
    kosaraju_scc(&graph).into_iter().filter(|files| files.len() > 1).map(describe).collect()
}

enum Target {
    Module(AbsolutePath),
    /// An item, with the index of the source that defines it.
    Item {
        file: usize,
    },
}

/// The imports already followed for one path. Globs can import each other, so resolution needs this to terminate.
type Visited = BTreeSet<(AbsolutePath, bool)>;

#[derive(Default)]
struct Resolver<'a> {
    /// The index of the source that contains each module.
    modules: BTreeMap<&'a AbsolutePath, usize>,
    /// The index of the source that defines each item.
    items: BTreeMap<&'a AbsolutePath, usize>,
    /// The `use` declarations, by the path that they bind. A module's globs are under `*`.
    imports: BTreeMap<AbsolutePath, Vec<&'a Reference>>,
}

impl<'a> Resolver<'a> {
    fn new(sources: &'a [Source]) -> Self {
        let mut resolver = Self::default();
        for (file, source) in sources.iter().enumerate() {
            resolver.modules.extend(source.inline_modules.iter().chain([&source.module]).map(|path| (path, file)));
            resolver.items.extend(source.items.iter().map(|path| (path, file)));
            for reference in &source.references {
                if let Kind::Use { name, .. } = &reference.kind {
                    resolver.imports.entry(join(&reference.scope, name)).or_default().push(reference);
                }
            }
        }
        resolver
    }

    /// Resolves a path up to its first item, or returns `None` if it leads outside the sources.
    ///
    /// `is_prefix` means that more segments follow at the place where the path is used.
    fn resolve(&self, reference: &Reference, is_prefix: bool, visited: &mut Visited) -> Option<Target> {
        let (mut module, segments) = match reference.absolute() {
            Some(path) => (Vec::new(), path),
            None => (reference.scope.clone(), reference.segments.clone()),
        };
        for (position, name) in segments.iter().enumerate().filter(|(_, name)| *name != "*") {
            match self.look_up(&module, name, is_prefix || position + 1 < segments.len(), visited)? {
                Target::Module(inner) => module = inner,
                item @ Target::Item { .. } => return Some(item),
            }
        }
        Some(Target::Module(module))
    }

    fn look_up(&self, module: &[String], name: &str, is_prefix: bool, visited: &mut Visited) -> Option<Target> {
        let path = join(module, name);
        let child = self.modules.contains_key(&path).then(|| Target::Module(path.clone()));
        // A function can share a module's name. Only the module can be followed by `::`.
        if is_prefix && child.is_some() {
            return child;
        }
        if let Some(&file) = self.items.get(&path) {
            return Some(Target::Item { file });
        }
        if !visited.insert((path.clone(), is_prefix)) {
            return child;
        }
        let target = match self.imports.get(&path) {
            Some(imports) => imports.iter().find_map(|import| self.resolve(import, is_prefix, visited)).or(child),
            None => child.or_else(|| {
                self.imports.get(&join(module, "*"))?.iter().find_map(|glob| {
                    match self.resolve(glob, true, visited)? {
                        Target::Module(source) => self.look_up(&source, name, is_prefix, visited),
                        Target::Item { .. } => None,
                    }
                })
            }),
        };
        visited.remove(&(path, is_prefix));
        target
    }
}

/// Returns the cycles among made-up `http/mod.rs`, `http/a.rs` and `http/b.rs`.
fn cycles(root: &str, a: &str, b: &str) -> Vec<String> {
    let root = format!("mod a; mod b; {root}");
    find(&[Source::parse("http/mod.rs", &root), Source::parse("http/a.rs", a), Source::parse("http/b.rs", b)])
}

#[test]
fn a_cycle_is_reported_with_its_imports() {
    let found = cycles("use a::A;", "use super::b::B; pub struct A;", "\nuse crate::http::a::A; pub struct B;");
    assert_eq!(found.len(), 1);
    assert_eq!(
        found[0].lines().skip(1).collect::<Vec<_>>(),
        [
            "  src/http/a.rs:1: `super::b::B` is defined in src/http/b.rs",
            "  src/http/b.rs:2: `crate::http::a::A` is defined in src/http/a.rs"
        ]
    );
    assert_eq!(cycles("use a::A; struct R;", "use super::b::B; pub struct A;", "use super::R; pub struct B;").len(), 1);
}

#[test]
fn paths_are_followed_to_the_defining_file() {
    let b = "use super::a::A; pub struct B; pub fn b() {} pub mod inner { pub struct C; }";
    for (root, a) in [
        ("pub use b::B;", "use super::B;"),
        ("pub use self::b::B as Alias;", "use crate::http::Alias;"),
        ("pub use b::*;", "use super::B;"),
        ("pub use b::b;", "use super::b;"),
        ("pub use b::B;", "use super::*; fn f(_: B) {}"),
        ("", "use super::b::{self}; fn f() { b::b() }"),
        ("", "use super::b::inner::C;"),
        ("", "fn f() { html! { (super::b::B::new()) } }"),
    ] {
        assert_eq!(cycles(root, &format!("{a} pub struct A;"), b).len(), 1, "{root} {a}");
    }
}

#[test]
fn declarations_and_reexports_are_not_dependencies() {
    let a = "use super::{B, Root}; pub struct A;";
    let root = "pub use a::A; pub(crate) use b::B; struct Root;";
    assert_eq!(cycles(root, a, "pub struct B;").len(), 0);
    assert_eq!(cycles(&format!("{root} fn f(_: A) {{}}"), a, "pub struct B;").len(), 1, "using a re-export counts");
}

#[test]
fn test_modules_other_crates_and_variables_are_not_dependencies() {
    let b = "use super::a::A; pub struct B;";
    assert_eq!(cycles("", "pub struct A; #[cfg(test)] mod tests { use crate::http::b::B; }", b).len(), 0);
    assert_eq!(cycles("pub use b::*;", "pub struct A; use super::*; use other::B; fn f(_: B) {}", b).len(), 0);
    assert_eq!(cycles("struct Root; fn f(a: u8) { g(a) }", "use super::Root;", "").len(), 0);
    assert_eq!(cycles("pub use a::*;", "pub use super::*; fn f(_: Unknown) {}", "").len(), 0, "globs that loop");
}
