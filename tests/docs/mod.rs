//! Checks that the manual matches the binary.

mod commands;
mod examples;
mod links;
mod played;
mod recipes;

use std::path::Path;

/// Reads a page, given its path from the top of the repository.
pub fn page(path: &str) -> String {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    std::fs::read_to_string(file).unwrap_or_else(|error| panic!("cannot read {path}: {error}"))
}

/// Returns the first code block in `language` after a heading.
#[track_caller]
pub fn block<'a>(page: &'a str, heading: &str, language: &str) -> &'a str {
    let Some((_, section)) = page.split_once(heading) else { panic!("the page has no heading {heading:?}") };
    let fence = format!("```{language}\n");
    let Some((_, block)) = section.split_once(&fence) else { panic!("no {language} block follows {heading:?}") };
    block.split_once("```").expect("the block ends").0
}
