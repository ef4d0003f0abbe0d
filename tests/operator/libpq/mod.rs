//! Runs psql and cronlatch with the same URL and environment, and compares how they connect.

mod tls;
mod urls;
