//! The sub-path of `[http] public_url`. It is task-local, so that code that builds a link needs no handle to the
//! configuration. A task that is spawned for a request must enter the [`scope`] again.

tokio::task_local! {
    static PREFIX: String;
}

/// Runs `future` with `prefix` as the [`current`] prefix.
pub fn scope<F: Future>(prefix: String, future: F) -> impl Future<Output = F::Output> {
    PREFIX.scope(prefix, future)
}

/// Returns the prefix of the request that is being served, such as `/cron`. It is empty at the root.
pub fn current() -> String {
    PREFIX.try_with(String::clone).unwrap_or_default()
}

/// Returns the rest of `path` if it is below `prefix`.
pub fn strip<'a>(path: &'a str, prefix: &str) -> Option<&'a str> {
    path.strip_prefix(prefix).filter(|rest| rest.is_empty() || rest.starts_with(['/', '?', '#']))
}

/// Adds `prefix` unless `path` has it. This is unambiguous because a prefix cannot start like one of the routes.
pub fn add(path: &str, prefix: &str) -> String {
    if strip(path, prefix).is_some() { path.to_owned() } else { format!("{prefix}{path}") }
}
