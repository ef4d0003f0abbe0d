//! Builds and validates the URLs of pages.

use std::fmt::Write;

use crate::trigger::RunId;

/// Returns the URL that a browser uses for a path of the UI, such as `/runs`. The other functions here return such URLs too.
pub fn link(path: &str) -> String {
    path.to_owned()
}

pub fn job_path(job: &str) -> String {
    format!("/jobs/{}", percent_encode(job))
}

pub fn run_path(run: RunId) -> String {
    format!("/runs/{run}")
}

/// Encodes a path segment or query value. Everything except letters, digits and `-._~` is escaped.
fn percent_encode(text: &str) -> String {
    let mut path = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            path.push(char::from(byte));
        } else {
            write!(path, "%{byte:02X}").expect("writing to a String cannot fail");
        }
    }
    path
}

/// Appends the fields that have a value to `path` as a query string.
pub fn with_query(path: &str, fields: &[(&str, Option<&str>)]) -> String {
    let pairs = fields.iter().filter_map(|(name, value)| Some(format!("{name}={}", percent_encode((*value)?))));
    let pairs: Vec<_> = pairs.collect();
    if pairs.is_empty() { path.to_owned() } else { format!("{path}?{}", pairs.join("&")) }
}

/// Returns `input` if it is a path on this site, or `/` otherwise. This prevents open redirects.
pub fn local_path(input: Option<&str>) -> String {
    let is_local = |path: &&str| {
        let second = path.as_bytes().get(1);
        path.starts_with('/')
            && !matches!(second, Some(b'/' | b'\\'))
            && path.bytes().all(|byte| byte.is_ascii_graphic())
    };
    input.filter(is_local).unwrap_or("/").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_name_is_encoded_as_one_path_segment() {
        assert_eq!(job_path("a/b?c=<ä>&d#e%2F"), "/jobs/a%2Fb%3Fc%3D%3C%C3%A4%3E%26d%23e%252F");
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
