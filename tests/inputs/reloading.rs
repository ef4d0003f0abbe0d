//! Changes to the files of a running daemon.
