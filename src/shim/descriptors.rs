use std::collections::HashMap;
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};

use rustix::io::{Errno, FdFlags, fcntl_getfd, fcntl_setfd};
use serde::{Deserialize, Serialize};

/// The number by which a program finds a descriptor that it has inherited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Number(RawFd);

/// Descriptors that go from a program to the one that it becomes. Those that nobody takes are closed.
#[derive(Debug, Default)]
pub struct Descriptors(HashMap<Number, OwnedFd>);

impl Descriptors {
    /// Those that this program was left, to be called once and before it opens any itself.
    ///
    /// # Errors
    /// One of them is not open, or its number has come twice.
    pub(super) fn inherit(numbers: &[Number]) -> io::Result<Self> {
        let mut inherited = Self::default();
        for number in numbers {
            if number.0 <= 2 || inherited.0.contains_key(number) {
                return Err(io::Error::other(format!("cannot inherit file descriptor {}", number.0)));
            }
            inherited.0.insert(*number, own(number.0)?);
        }
        inherited.stay_open(false)?;
        Ok(inherited)
    }

    /// Puts one by.
    pub fn keep(&mut self, descriptor: impl Into<OwnedFd>) -> Number {
        let descriptor = descriptor.into();
        let number = Number(descriptor.as_raw_fd());
        self.0.insert(number, descriptor);
        number
    }

    /// Takes one out.
    ///
    /// # Errors
    /// It was not put by, or was taken before.
    pub fn take(&mut self, number: Number) -> io::Result<OwnedFd> {
        self.0.remove(&number).ok_or_else(|| {
            io::Error::other(format!("file descriptor {} was not passed on by the previous daemon", number.0))
        })
    }

    /// The numbers of all.
    pub(super) fn numbers(&self) -> Vec<Number> {
        self.0.keys().copied().collect()
    }

    /// Whether the next program has them, too (`FD_CLOEXEC`, `fcntl(2)`).
    pub(super) fn stay_open(&self, stays: bool) -> io::Result<()> {
        let flags = if stays { FdFlags::empty() } else { FdFlags::CLOEXEC };
        self.0.values().try_for_each(|descriptor| Ok(fcntl_setfd(descriptor, flags)?))
    }
}

/// Takes a descriptor over that was open when this program began.
pub(super) fn own(number: RawFd) -> io::Result<OwnedFd> {
    if number <= 2 {
        return Err(Errno::BADF.into());
    }
    // SAFETY: it is only asked about; that it may not be open is what the call answers.
    #[expect(unsafe_code, reason = "nothing in this program has opened it")]
    let borrowed = unsafe { BorrowedFd::borrow_raw(number) };
    fcntl_getfd(borrowed)?;
    // SAFETY: it is open, and nobody else in this program owns it: it was left by the program before, which named it
    // once, and is taken over before this one opens any.
    #[expect(unsafe_code, reason = "nothing in this program has opened it")]
    Ok(unsafe { OwnedFd::from_raw_fd(number) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_descriptor_is_taken_once_under_its_own_number() {
        let (reader, writer) = io::pipe().unwrap();
        let mut descriptors = Descriptors::default();
        let number = descriptors.keep(reader);
        assert_eq!(descriptors.numbers(), [number]);
        descriptors.stay_open(true).unwrap();
        descriptors.stay_open(false).unwrap();
        let reader = descriptors.take(number).unwrap();
        assert_eq!(Number(reader.as_raw_fd()), number);
        assert_eq!(fcntl_getfd(&reader).unwrap(), FdFlags::CLOEXEC);
        assert!(descriptors.take(number).is_err());
        drop(writer);
    }

    #[test]
    fn what_is_not_open_is_not_inherited() {
        assert!(Descriptors::inherit(&[Number(1_000_000)]).is_err());
        assert!(Descriptors::inherit(&[Number(1)]).is_err(), "the standard streams are nobody's");
    }
}
