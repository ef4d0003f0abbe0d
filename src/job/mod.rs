//! Floor 1: what a job is and when it ticks. The only user of `cron` is [`schedule`]. Pure, except that
//! `tzdata` reads the host's time zone files.

mod definition;
pub mod instant;
mod moment;
mod name;
mod notices;
mod outcome;
mod output;
mod output_path;
mod parameter;
mod placement;
mod process;
pub mod schedule;
mod splay;
pub(crate) mod tzdata;

pub use definition::{CatchUp, Command, Job, OnCrash, Overlap};
pub use moment::{InvalidMoment, Moment};
pub use name::{InvalidJobName, JobName};
pub use notices::{Notices, PingUrl};
pub use outcome::{OnLeaseLost, Retries, SuccessCodes};
pub use output::{OutputFile, OutputKeep, OutputTo};
pub use output_path::{OutputNames, OutputPlace};
pub use parameter::{Accepts, Parameter, Pattern, judge_parameters};
pub use placement::{Placement, RunOn, WhenUnreachable};
pub use process::{Limits, ProcessSetup, Stdin, Umask};
pub use splay::start_delay;
