//! Builds and validates the URLs of pages.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};

use crate::http::prefix;
use crate::trigger::RunId;

/// Returns the URL that a browser uses for a path of the UI, such as `/runs`. The other functions here return such URLs too.
pub fn link(path: &str) -> String {
    prefix::add(path, &prefix::current())
}

pub fn job_path(job: &str) -> String {
    link(&format!("/jobs/{}", percent_encode(job)))
}

pub fn run_path(run: RunId) -> String {
    link(&format!("/runs/{run}"))
}

/// Encodes a path segment or query value. Everything except letters, digits and `-._~` is escaped.
fn percent_encode(text: &str) -> PercentEncode<'_> {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, ESCAPED)
}

/// Appends the fields that have a value to `path` as a query string.
pub fn with_query(path: &str, fields: &[(&str, Option<&str>)]) -> String {
    add_query(link(path), fields)
}

/// Like [`with_query`], for a URL that another function here has returned.
pub fn add_query(url: String, fields: &[(&str, Option<&str>)]) -> String {
    let pairs = fields.iter().filter_map(|(name, value)| Some(format!("{name}={}", percent_encode((*value)?))));
    let pairs: Vec<_> = pairs.collect();
    if pairs.is_empty() { url } else { format!("{url}?{}", pairs.join("&")) }
}

/// Returns the URL for `input` if it is a path of the UI, or the overview's otherwise. This prevents open redirects.
pub fn local_path(input: Option<&str>) -> String {
    let is_local = |path: &&str| {
        let second = path.as_bytes().get(1);
        path.starts_with('/')
            && !matches!(second, Some(b'/' | b'\\'))
            && !path.split(['/', '\\', '?', '#']).any(|segment| segment.to_lowercase().replace("%2e", ".") == "..")
            && path.bytes().all(|byte| byte.is_ascii_graphic())
    };
    link(input.filter(is_local).unwrap_or("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_name_is_encoded_as_one_path_segment() {
        assert_eq!(job_path("a/b?c=<ä>&d#e%2F"), "/jobs/a%2Fb%3Fc%3D%3C%C3%A4%3E%26d%23e%252F");
    }

    #[tokio::test]
    async fn urls_stay_below_the_prefix() {
        let urls = async {
            let back = ["/cron/runs?a", "/cron", "/crontab", "/cron/%2E./other"].map(|path| local_path(Some(path)));
            ([link("/"), job_path("a"), with_query("/runs", &[("job", Some("a"))])], back)
        };
        let (links, back) = prefix::scope("/cron".to_owned(), urls).await;
        assert_eq!(links, ["/cron/", "/cron/jobs/a", "/cron/runs?job=a"]);
        assert_eq!(back, ["/cron/runs?a", "/cron", "/cron/crontab", "/cron/"]);
    }

    #[test]
    fn paths_that_lead_to_other_sites_are_replaced() {
        for path in ["/", "/jobs/a%2Fb?page=2", "/runs/1"] {
            assert_eq!(local_path(Some(path)), path);
        }
        for foreign in
            ["", "//evil.example", "/\\evil.example", "https://evil.example", "evil", "/a b", "/\r\nset-cookie:a"]
        {
            assert_eq!(local_path(Some(foreign)), "/", "{foreign:?}");
        }
    }
}
