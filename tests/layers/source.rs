//! Parses a Rust file and collects its paths, definitions and uses of `unsafe`.

use proc_macro2::{Group, Ident, TokenStream, TokenTree};
use syn::ext::IdentExt;
use syn::parse::{ParseStream, Parser};
use syn::visit::{self, Visit};
use syn::{Item, ItemMod, ItemUse, MetaList, Token, UseTree, Visibility};

/// A path from the crate root, without the leading `crate`.
pub type AbsolutePath = Vec<String>;

/// What the checks need to know about one file.
#[derive(Default)]
pub struct Source {
    /// The file's path under `src`.
    pub file: String,
    /// The file's module; empty for `lib.rs` and `main.rs`.
    pub module: AbsolutePath,
    /// Every path in the file. Each branch of a grouped import is separate.
    pub references: Vec<Reference>,
    /// The items that the file defines, other than modules.
    pub items: Vec<AbsolutePath>,
    /// The modules whose contents are in this file, other than its own.
    pub inline_modules: Vec<AbsolutePath>,
    /// The modules that the file declares with `#[cfg(test)]`.
    pub test_modules: Vec<AbsolutePath>,
    /// The line of each `unsafe` keyword.
    pub unsafe_lines: Vec<usize>,
}

/// One occurrence of a path.
pub struct Reference {
    /// The module in which it occurs, which may be an inline module.
    pub scope: AbsolutePath,
    /// The path as written, without generic arguments. A glob import ends in `*`.
    pub segments: Vec<String>,
    pub kind: Kind,
    pub line: usize,
}

#[derive(PartialEq, Eq)]
pub enum Kind {
    /// Any path outside a `use` declaration.
    Code,
    /// A `use` that binds `name`, which is `*` for a glob. It is a re-export if it has a visibility.
    Use { name: String, is_reexport: bool },
}

impl Source {
    /// Parses `text` as the file at the given path under `src`.
    pub fn parse(file: &str, text: &str) -> Self {
        let syntax = syn::parse_file(text).unwrap_or_else(|e| panic!("src/{file}:{}: {e}", e.span().start().line));
        let module = module_of(file);
        let source = Self {
            file: file.to_owned(),
            module: module.clone(),
            unsafe_lines: unsafe_lines(text.parse().unwrap()),
            ..Self::default()
        };
        let mut collector = Collector { source, scope: module };
        collector.visit_file(&syntax);
        collector.source
    }

    /// Returns the top-level module that contains the file, or `None` for `lib.rs` and `main.rs`.
    pub fn layer(&self) -> Option<&str> {
        self.module.first().map(String::as_str)
    }

    /// Returns whether the file is in `module`, given as a directory under `src`.
    pub fn is_in(&self, module: &str) -> bool {
        self.module.starts_with(&module.split('/').map(str::to_owned).collect::<Vec<_>>())
    }
}

impl Reference {
    /// Returns the absolute form of a path that starts with `crate`, `self` or `super`.
    pub fn absolute(&self) -> Option<AbsolutePath> {
        let (base, rest) = match self.segments.first()?.as_str() {
            "crate" => (&[][..], &self.segments[1..]),
            "self" => (&self.scope[..], &self.segments[1..]),
            "super" => {
                let levels = self.segments.iter().take_while(|segment| *segment == "super").count();
                (&self.scope[..self.scope.len().checked_sub(levels)?], &self.segments[levels..])
            }
            _ => return None,
        };
        Some([base, rest].concat())
    }
}

/// Maps `lock/token.rs` to `lock::token`, and `lock/mod.rs` to `lock`.
fn module_of(file: &str) -> AbsolutePath {
    let mut module: Vec<_> = file.trim_end_matches(".rs").split('/').map(str::to_owned).collect();
    module.pop_if(|last| last == "mod" || ["lib.rs", "main.rs"].contains(&file));
    module
}

/// Returns `path` with `name` appended.
pub fn join(path: &[String], name: &(impl ToString + ?Sized)) -> Vec<String> {
    [path, &[name.to_string()]].concat()
}

/// Searches tokens instead of syntax, to cover blocks, functions, impls, attributes and macro arguments alike.
fn unsafe_lines(tokens: TokenStream) -> Vec<usize> {
    let lines = |token| match token {
        TokenTree::Group(group) => unsafe_lines(group.stream()),
        TokenTree::Ident(ident) if ident == "unsafe" => vec![ident.span().start().line],
        _ => Vec::new(),
    };
    tokens.into_iter().flat_map(lines).collect()
}

/// Removes every `$`, so that `$crate::a` in a macro definition reads as a path.
fn without_dollars(tokens: TokenStream) -> TokenStream {
    let keep = |token| match token {
        TokenTree::Punct(punct) if punct.as_char() == '$' => None,
        TokenTree::Group(group) => Some(Group::new(group.delimiter(), without_dollars(group.stream())).into()),
        token => Some(token),
    };
    tokens.into_iter().filter_map(keep).collect()
}

struct Collector {
    source: Source,
    /// The module being visited.
    scope: AbsolutePath,
}

impl Collector {
    fn record(&mut self, segments: Vec<String>, kind: Kind, span: proc_macro2::Span) {
        self.source.references.push(Reference { scope: self.scope.clone(), segments, kind, line: span.start().line });
    }

    fn record_use_tree(&mut self, prefix: &[String], tree: &UseTree, is_reexport: bool) {
        let path = |last: &Ident| if last == "self" { prefix.to_vec() } else { join(prefix, last) };
        let (segments, alias, span) = match tree {
            UseTree::Path(tree) => return self.record_use_tree(&join(prefix, &tree.ident), &tree.tree, is_reexport),
            UseTree::Group(group) => {
                return group.items.iter().for_each(|tree| self.record_use_tree(prefix, tree, is_reexport));
            }
            UseTree::Name(tree) => (path(&tree.ident), None, tree.ident.span()),
            UseTree::Rename(tree) => (path(&tree.ident), Some(tree.rename.to_string()), tree.ident.span()),
            UseTree::Glob(glob) => (join(prefix, "*"), None, glob.star_token.span),
        };
        let name = alias.or_else(|| segments.last().cloned()).unwrap_or_default();
        self.record(segments, Kind::Use { name, is_reexport }, span);
    }

    /// Finds imports, modules and paths in tokens that have no fixed grammar, such as macro arguments.
    fn scan(&mut self, input: ParseStream<'_>) -> syn::Result<()> {
        let mut follows_dot = false;
        while !input.is_empty() {
            let is_dot = input.peek(Token![.]);
            if input.fork().parse::<ItemUse>().is_ok() || input.fork().parse::<ItemMod>().is_ok() {
                self.visit_item(&input.parse()?);
            } else {
                match input.parse()? {
                    TokenTree::Group(group) => self.visit_token_stream(&group.stream()),
                    TokenTree::Ident(first) => {
                        let mut segments = vec![first.to_string()];
                        while input.peek(Token![::]) && input.peek3(Ident::peek_any) {
                            input.parse::<Token![::]>()?;
                            segments.push(Ident::parse_any(input)?.to_string());
                        }
                        // A single name after a dot is a field or a method.
                        if !follows_dot || segments.len() > 1 {
                            self.record(segments, Kind::Code, first.span());
                        }
                    }
                    TokenTree::Punct(_) | TokenTree::Literal(_) => {}
                }
            }
            follows_dot = is_dot;
        }
        Ok(())
    }
}

impl Visit<'_> for Collector {
    fn visit_item(&mut self, item: &Item) {
        let name = match item {
            Item::Const(item) => Some(&item.ident),
            Item::Enum(item) => Some(&item.ident),
            Item::Fn(item) => Some(&item.sig.ident),
            Item::Macro(item) => item.ident.as_ref(),
            Item::Static(item) => Some(&item.ident),
            Item::Struct(item) => Some(&item.ident),
            Item::Trait(item) => Some(&item.ident),
            Item::Type(item) => Some(&item.ident),
            Item::Union(item) => Some(&item.ident),
            _ => None,
        };
        self.source.items.extend(name.map(|name| join(&self.scope, name)));
        visit::visit_item(self, item);
    }

    fn visit_item_mod(&mut self, item: &ItemMod) {
        self.scope.push(item.ident.to_string());
        let is_cfg_test = |list: &MetaList| list.path.is_ident("cfg") && list.tokens.to_string() == "test";
        if item.attrs.iter().any(|attribute| attribute.meta.require_list().is_ok_and(is_cfg_test)) {
            self.source.test_modules.push(self.scope.clone());
        }
        if item.content.is_some() {
            self.source.inline_modules.push(self.scope.clone());
        }
        visit::visit_item_mod(self, item);
        self.scope.pop();
    }

    fn visit_item_use(&mut self, item: &ItemUse) {
        self.record_use_tree(&[], &item.tree, !matches!(item.vis, Visibility::Inherited));
    }

    fn visit_path(&mut self, path: &syn::Path) {
        let segments = path.segments.iter().map(|segment| segment.ident.to_string()).collect();
        self.record(segments, Kind::Code, path.segments[0].ident.span());
        visit::visit_path(self, path);
    }

    fn visit_token_stream(&mut self, tokens: &TokenStream) {
        let scan = |input: ParseStream<'_>| self.scan(input);
        scan.parse2(without_dollars(tokens.clone())).unwrap();
    }
}
