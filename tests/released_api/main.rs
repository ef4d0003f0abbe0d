//! A program for each release that uses every public item of it, and so compiles only while the API is compatible.
//!
//! Compiling it is the check; it has no tests to run. See `docs/internals/compatibility.md`.

/// Declares a module with the code that `generate.py` wrote for a release, and the items that this code expects.
macro_rules! release {
    ($module:ident, $file:literal) => {
        #[allow(warnings, clippy::all, rust_2018_idioms, reason = "generated code that is never executed")]
        mod $module {
            use std::marker::PhantomData as Type;

            /// Implements every public trait with only the methods that the release required.
            #[derive(Debug)]
            struct Implementor;

            /// Names the exact type of a value, without the coercions that an assignment allows.
            fn type_of<T>(_: &T) -> Type<T> {
                Type
            }

            include!($file);
        }
    };
}

release!(release_238661b, "238661b.rs");
release!(release_6a52312, "6a52312.rs");
release!(release_b5dff8f, "b5dff8f.rs");
release!(release_56ad9b1, "56ad9b1.rs");

/// The generated code does not check the futures of `async fn`. Programs spawn this one.
#[expect(dead_code, reason = "compiling it is the check")]
fn a_running_daemon_is_send(daemon: cronlatch::daemon::Daemon) -> impl Send {
    daemon.run(tokio::sync::mpsc::channel(1).1, tokio::sync::mpsc::channel(1).1)
}
