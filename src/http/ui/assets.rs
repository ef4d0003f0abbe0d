//! The style sheet, script and icons, which are embedded in the binary.

use std::hash::Hasher;
use std::sync::LazyLock;

use axum::extract::Path;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use siphasher::sip::SipHasher13;

use crate::http::problem::Problem;

#[derive(Debug)]
pub struct Asset {
    /// Includes a hash of the content, so browsers can cache the asset indefinitely.
    name: String,
    content_type: &'static str,
    text: &'static str,
}

pub static STYLE: LazyLock<Asset> = LazyLock::new(|| {
    let text = concat!(include_str!("assets/page.css"), include_str!("assets/timeline.css"));
    Asset::new("page", "css", "text/css; charset=utf-8", text)
});
pub static SCRIPT: LazyLock<Asset> = LazyLock::new(|| {
    let text = concat!(include_str!("assets/page.js"), include_str!("assets/timeline.js"));
    Asset::new("page", "js", "text/javascript; charset=utf-8", text)
});
pub static ICON: LazyLock<Asset> =
    LazyLock::new(|| Asset::new("icon", "svg", "image/svg+xml", include_str!("assets/icon.svg")));
/// The icon of a page that reports a problem.
pub static ALERT_ICON: LazyLock<Asset> =
    LazyLock::new(|| Asset::new("wrong", "svg", "image/svg+xml", include_str!("assets/wrong.svg")));

impl Asset {
    fn new(stem: &str, extension: &str, content_type: &'static str, text: &'static str) -> Self {
        Self { name: format!("{stem}.{}.{extension}", content_hash(text)), content_type, text }
    }

    pub fn path(&self) -> String {
        format!("/assets/{}", self.name)
    }
}

pub fn content_hash(text: &str) -> String {
    let mut hasher = SipHasher13::new();
    hasher.write(text.as_bytes());
    format!("{:016x}", hasher.finish())
}

pub async fn serve_asset(Path(name): Path<String>) -> Result<Response, Problem> {
    let all = [&STYLE, &SCRIPT, &ICON, &ALERT_ICON];
    let asset = all.into_iter().find(|asset| asset.name == name).ok_or_else(Problem::unknown_path)?;
    let headers = [(CONTENT_TYPE, asset.content_type), (CACHE_CONTROL, "public, max-age=31536000, immutable")];
    Ok((headers, asset.text).into_response())
}
