//! A program written against the release. It uses every public item, so it compiles only while the API is compatible.
//!
//! Compiling it is the check; it has no tests to run. See `docs/compatibility.md`.

#[allow(warnings, clippy::all, rust_2018_idioms, reason = "generated code that is never executed")]
mod release_238661b {
    use std::marker::PhantomData as Type;

    /// Implements every public trait with only the methods that the release required.
    #[derive(Debug)]
    struct Implementor;

    /// Names the exact type of a value, without the coercions that an assignment allows.
    fn type_of<T>(_: &T) -> Type<T> {
        Type
    }

    include!("238661b.rs");
}

/// The generated code does not check the futures of `async fn`. Programs spawn this one.
#[expect(dead_code, reason = "compiling it is the check")]
fn a_running_daemon_is_send(daemon: cronlatch::daemon::Daemon) -> impl Send {
    daemon.run(tokio::sync::mpsc::channel(1).1, tokio::sync::mpsc::channel(1).1)
}
