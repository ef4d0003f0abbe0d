//! `cronlatch lock`, held by the real binary: what flock(1) promises on one host, for a cluster.

/// Makes a test of each case on each database.
macro_rules! on_both_databases {
    ($($case:ident),+ $(,)?) => {
        mod postgres {
            $(#[test]
            fn $case() {
                super::$case(&crate::lock::stage::Stage::postgres());
            })+
        }
        mod sqlite {
            $(#[test]
            fn $case() {
                super::$case(&crate::lock::stage::Stage::sqlite());
            })+
        }
    };
}

mod contention;
mod endings;
mod linger;
mod place;
mod signals;
mod stage;
mod terminal;
