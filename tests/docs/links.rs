//! Checks the links and the layout of the manual.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use regex::Regex;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn pages_in(directory: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    files.filter(|file| file.extension().is_some_and(|extension| extension == "md")).collect()
}

/// The user pages and those in `docs/internals`.
fn manual() -> Vec<PathBuf> {
    [pages_in(&root().join("docs")), pages_in(&root().join("docs/internals"))].concat()
}

/// The targets of a page's links and images.
fn links(markdown: &str) -> Vec<String> {
    let target = |event| match event {
        Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => Some(dest_url.to_string()),
        _ => None,
    };
    Parser::new_ext(markdown, Options::ENABLE_TABLES).filter_map(target).collect()
}

/// The anchors that GitHub generates for a page's headings.
fn anchors(markdown: &str) -> BTreeSet<String> {
    let (mut anchors, mut text) = (BTreeSet::new(), String::new());
    for event in Parser::new(markdown) {
        match event {
            Event::Start(Tag::Heading { .. }) => text.clear(),
            Event::Text(part) | Event::Code(part) => text += &part,
            Event::End(TagEnd::Heading(_)) => {
                let kept = |c: &char| c.is_alphanumeric() || "-_".contains(*c);
                anchors.insert(text.to_lowercase().replace(' ', "-").chars().filter(kept).collect());
            }
            _ => {}
        }
    }
    anchors
}

/// The links of a page that lead to no file or no heading. Links to other sites are not checked.
fn broken_links(page: &Path) -> Vec<String> {
    let is_broken = |link: &String| {
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        let file = if file.is_empty() { page.to_owned() } else { page.with_file_name(file) };
        !file.exists() || !anchor.is_empty() && !anchors(&fs::read_to_string(file).unwrap()).contains(anchor)
    };
    let links = links(&fs::read_to_string(page).unwrap());
    links.into_iter().filter(|link| !link.contains("://")).filter(is_broken).collect()
}

#[test]
fn every_link_leads_to_a_file_and_heading() {
    let pages = [pages_in(root()), manual()].concat();
    let describe = |page: &PathBuf| -> Vec<_> {
        broken_links(page).iter().map(|link| format!("{}: {link}", page.display())).collect()
    };
    let broken: Vec<_> = pages.iter().flat_map(describe).collect();
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn the_link_check_finds_missing_files_and_headings() {
    let directory = tempfile::tempdir().unwrap();
    let page = directory.path().join("a.md");
    let text = "# The `run_on` key, explained\n\n```sh\n# comment [x](code.md)\n```\n\n\
                [1](#the-run_on-key-explained) [2](a.md#comment) ![3](b.png)\n\n| a |\n|---|\n| [4](c.md) |\n";
    fs::write(&page, text).unwrap();
    assert_eq!(broken_links(&page), ["a.md#comment", "b.png", "c.md"]);
}

#[test]
fn the_readme_is_short_and_links_to_every_page() {
    let readme = super::page("README.md");
    assert!(readme.lines().count() <= 200);
    let linked: BTreeSet<_> = links(&readme).iter().map(|link| root().join(link)).collect();
    let unlinked: Vec<_> = manual().into_iter().filter(|page| !linked.contains(page)).collect();
    assert!(unlinked.is_empty(), "{unlinked:?}");
}

#[test]
fn the_user_manual_stays_short() {
    let pages = pages_in(&root().join("docs"));
    assert!(pages.len() <= 20, "docs/ has {} pages", pages.len());
}

#[test]
fn the_pages_that_examples_and_messages_name_exist() {
    fn files(directory: &Path) -> Vec<PathBuf> {
        let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
        paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
    }
    let mention = Regex::new(r"(?-u)\bdocs/[\w/-]+\.md\b").unwrap();
    let mut named = BTreeSet::new();
    for file in ["config", "systemd", "src"].iter().flat_map(|directory| files(&root().join(directory))) {
        named.extend(mention.find_iter(&fs::read_to_string(file).unwrap()).map(|page| page.as_str().to_owned()));
    }
    assert!(!named.is_empty());
    named.retain(|page| !root().join(page).exists());
    assert!(named.is_empty(), "{named:?}");
}
