//! The web UI. Pages are rendered on the server and work without JavaScript; a small script adds live updates.
//!
//! `routes` maps paths to the handlers in `pages`, `actions` and `live`. They read from the caches in `data` and render
//! with `html`. During a database outage, pages show the last known data and a warning instead of waiting.
//!
//! Pages use no inline or third-party scripts and styles, so the content security policy can forbid both. All text is
//! escaped by `maud`.

mod actions;
mod assets;
pub mod auth;
mod data;
mod fields;
pub mod flash;
mod html;
mod live;
pub mod pages;
mod paths;
pub mod routes;
mod sessions;
pub mod state;
mod viewer;
