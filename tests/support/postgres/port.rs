//! Reserves TCP ports across test processes.

use std::fs::{File, create_dir_all};
use std::net::TcpListener;

use crate::support::scratch::base;

/// Below the kernel's ephemeral range, so that no outgoing connection takes the port while its server is stopped.
const RANGE: std::ops::Range<u16> = 20_000..32_000;

/// A port that no other test process takes until this is dropped, even while no server listens on it.
#[derive(Debug)]
pub struct Port {
    number: u16,
    /// Holds the file lock, which the kernel releases when the process exits.
    _reservation: File,
}

impl Port {
    /// Reserves a port that is currently free.
    pub fn reserve() -> Self {
        let folder = base().join("ports");
        create_dir_all(&folder).expect("the test directory is writable");
        for _ in 0..1000 {
            let number = fastrand::u16(RANGE);
            let file = File::create(folder.join(number.to_string())).expect("the test directory is writable");
            if file.try_lock().is_ok() && TcpListener::bind(("127.0.0.1", number)).is_ok() {
                return Self { number, _reservation: file };
            }
        }
        panic!("no port of 127.0.0.1 is free in {RANGE:?}");
    }

    pub fn number(&self) -> u16 {
        self.number
    }
}
