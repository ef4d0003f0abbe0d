//! The style sheet, script and icons, which are embedded in the binary.

use std::hash::Hasher;
use std::sync::LazyLock;

use axum::extract::Path;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use siphasher::sip::SipHasher13;

use super::paths::link;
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
        link(&format!("/assets/{}", self.name))
    }
}

fn content_hash(text: &str) -> String {
    let mut hasher = SipHasher13::new();
    hasher.write(text.as_bytes());
    format!("{:016x}", hasher.finish())
}

/// During a rolling upgrade, a proxy can send the request for another version's asset here. The current asset is better
/// than none, but must not be cached under that name.
pub async fn serve_asset(Path(name): Path<String>) -> Result<Response, Problem> {
    fn without_hash(name: &str) -> Option<(&str, &str)> {
        let (stem, rest) = name.split_once('.')?;
        rest.split_once('.').filter(|(hash, _)| hash.len() == 16).map(|(_, extension)| (stem, extension))
    }
    let all = [&STYLE, &SCRIPT, &ICON, &ALERT_ICON];
    let asset = all.into_iter().find(|asset| without_hash(&asset.name) == without_hash(&name));
    let asset = asset.ok_or_else(Problem::unknown_path)?;
    let caching = if asset.name == name { "public, max-age=31536000, immutable" } else { "no-store" };
    Ok(([(CONTENT_TYPE, asset.content_type), (CACHE_CONTROL, caching)], asset.text).into_response())
}
