//! Compares the command reference with `--help`.

use std::process::Command;

#[test]
fn the_readme_has_all_commands_and_says_which_of_them_speak_json() {
    let readme = super::page("README.md");
    let help = |command: &[&str]| {
        let answer = Command::new(env!("CARGO_BIN_EXE_cronlatch")).args(command).arg("--help").output();
        String::from_utf8(answer.expect("the binary runs").stdout).expect("commands write UTF-8")
    };
    let listed = help(&[]);
    let listed = listed.split_once("Commands:\n").expect("there are commands").1.split("\n\n").next().expect("a part");
    // Lines that go on with what the one before says are indented further.
    let names = listed.lines().filter_map(|line| line.strip_prefix("  ").filter(|line| !line.starts_with(' ')));
    let names: Vec<&str> = names.filter_map(|line| line.split(' ').next()).filter(|name| *name != "help").collect();
    let unsaid =
        |name: &&str| !readme.contains(&format!("`cronlatch {name}")) && !readme.contains(&format!(", `{name} "));
    assert_eq!(names.iter().copied().filter(|name| unsaid(name)).collect::<Vec<_>>(), [""; 0]);

    let speak = readme.split_once("With `--json` ").expect("a sentence").1.split_once(" write one").expect("its end").0;
    let speak: Vec<&str> = speak.split('`').skip(1).step_by(2).collect();
    let mut found: Vec<&str> = names.into_iter().filter(|name| help(&[name]).contains("One JSON array")).collect();
    found.sort_unstable();
    assert_eq!(speak, found);
}
