//! Tests `cronlatch lock` with the real binary: the guarantees of flock(1), across a cluster.

/// Generates a PostgreSQL test and a SQLite test for each case.
macro_rules! on_both_databases {
    ($($case:ident),+ $(,)?) => {
        mod postgres {
            $(#[test]
            #[ignore = "needs PostgreSQL"]
            fn $case() {
                super::$case(&crate::lock::fixtures::Fixture::postgres());
            })+
        }
        mod sqlite {
            $(#[test]
            fn $case() {
                super::$case(&crate::lock::fixtures::Fixture::sqlite());
            })+
        }
    };
}

mod contention;
mod endings;
mod fixtures;
mod holders;
mod inheritance;
mod linger;
mod nested;
mod queue;
mod signals;
mod slots;
mod terminal;
