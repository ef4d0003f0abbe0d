//! Environment files and passed variables.
