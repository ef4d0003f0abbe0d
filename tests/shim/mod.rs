//! What the processes between daemon and job promise, held by the real fork server and real shims.
//!
//! The daemon's part is played by the test: it asks for starts and listens. What happens when a whole
//! daemon dies is told in `tests/daemon`.

mod ending;
mod faults;
mod fixtures;
mod linger;
mod order;
mod setup;
mod starting;
