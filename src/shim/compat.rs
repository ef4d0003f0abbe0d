//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::ChildSnapshot as CarriedChild;
pub use super::CommandReader as Reader;
pub use super::DaemonProcess as Service;
pub use super::DescriptorNumber as Number;
pub use super::InheritedState as Legacy;
pub use super::ProcessRole as Part;
pub use super::ShimStopCause as OwnStop;
pub use super::SpawnerSnapshot as CarriedSpawner;
pub use super::VariableSource as VariableFrom;
pub use super::VerbatimCommand as Called;
pub use super::reencode_message as read_again;
pub use super::run_fork_server_if_requested as enter;
pub use super::take_inherited_state as inherited;
pub use super::trim_heap as give_memory_back;
use super::{CallersStreams, Child, Descriptors, Executable, SpawnError, SpawnRequest};

#[doc(hidden)]
#[rustfmt::skip]
impl super::Child {
    pub fn leave(self, to: &mut Descriptors) -> Option<CarriedChild> { self.into_snapshot(to) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::DaemonProcess {
    pub fn ended(&mut self) -> Option<std::process::ExitStatus> { self.exit_status() }
    pub fn signal_part(&self, part: Part, choose: impl FnOnce(usize) -> usize, signal: rustix::process::Signal) -> Option<std::os::fd::OwnedFd> { self.signal_descendant(part, choose, signal) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Spawner {
    pub fn start_again(executable: Executable, carried: &CarriedSpawner, from: &mut Descriptors) -> std::io::Result<Self> { Self::resume(executable, carried, from) }
    pub fn leave(&self, to: &mut Descriptors) -> std::io::Result<CarriedSpawner> { self.snapshot(to) }
    pub async fn gone(&self) { self.exited().await }
    pub async fn spawn_on(&self, request: &SpawnRequest, streams: Option<&CallersStreams>, given_up: impl Future<Output = ()>) -> Result<Child, SpawnError> { self.spawn_with_streams(request, streams, given_up).await }
}
