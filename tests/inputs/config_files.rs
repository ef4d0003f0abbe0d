//! Configuration and token files.
