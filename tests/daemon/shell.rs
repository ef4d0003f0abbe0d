//! Ordinary scripts behave as they do in a shell.
