//! Reads the recipes from the manual.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Deserialize;

use crate::docs::{block, page};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recipe {
    DockerRun,
    DockerExec,
    PodmanRun,
    Ssh,
    SshWithTerminal,
    Psql,
    PsqlWithConnectionCheck,
}

/// The keys of a recipe's job. An unknown key is an error, so that the tests ignore no part of a recipe.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Job {
    #[serde(rename = "schedule")]
    _schedule: String,
    #[serde(rename = "user")]
    _user: String,
    pub shell: Option<String>,
    pub command: Option<Vec<String>>,
    pub on_stop: Option<String>,
    #[serde(default)]
    pub on_stop_local: bool,
    #[serde(default)]
    pub env: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct File {
    jobs: BTreeMap<String, Job>,
}

impl Recipe {
    /// Returns the recipe's job, with `/srv` moved into `directory`.
    pub fn job(self, directory: &Path) -> Job {
        let heading = match self {
            Self::DockerRun => "docker run",
            Self::DockerExec => "docker exec",
            Self::PodmanRun => "podman run",
            Self::Ssh => "ssh",
            Self::SshWithTerminal => "ssh with a terminal",
            Self::Psql => "psql",
            Self::PsqlWithConnectionCheck => "psql with a connection check",
        };
        let page = page("docs/tasks.md");
        let text = block(&page, &format!("### {heading}\n"), "toml");
        let text = text.replace("/srv/", &format!("{}/srv/", directory.display()));
        toml::from_str::<File>(&text).unwrap().jobs.remove("report").unwrap()
    }
}
