//! A minimal browser without scripts: it stores cookies and submits forms.

use std::collections::BTreeMap;

use crate::support::client::{Connection, Endpoint, Reply};

const ACCEPT: (&str, &str) = ("accept", "text/html,application/xhtml+xml,*/*;q=0.8");
const FORM: (&str, &str) = ("content-type", "application/x-www-form-urlencoded");

/// A browser session.
pub struct Browser {
    listener: Endpoint,
    cookies: BTreeMap<String, String>,
}

/// A response and its body as text.
pub struct Page {
    pub reply: Reply,
    pub text: String,
}

impl Browser {
    pub fn new(listener: &Endpoint) -> Self {
        Self { listener: listener.clone(), cookies: BTreeMap::new() }
    }

    /// Returns a session that has signed in with `token`.
    #[track_caller]
    pub fn signed_in(listener: &Endpoint, token: &str) -> Self {
        let mut browser = Self::new(listener);
        let response = browser.send("/sign-in", &[("token", token), ("name", "anna")]);
        assert_eq!(response.reply.status, 303, "{}", response.text);
        browser
    }

    /// Returns the value of the `Cookie` header.
    pub fn cookies(&self) -> String {
        self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("; ")
    }

    #[track_caller]
    pub fn read(&mut self, path: &str) -> Page {
        self.read_with(path, &[])
    }

    #[track_caller]
    pub fn read_with(&mut self, path: &str, headers: &[(&str, &str)]) -> Page {
        self.ask("GET", path, headers, "")
    }

    /// Submits a form as a same-origin request.
    #[track_caller]
    pub fn send(&mut self, path: &str, fields: &[(&str, &str)]) -> Page {
        self.send_from(path, fields, &[("sec-fetch-site", "same-origin")])
    }

    #[track_caller]
    pub fn send_from(&mut self, path: &str, fields: &[(&str, &str)], headers: &[(&str, &str)]) -> Page {
        let body = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        self.ask("POST", path, &[headers, &[FORM]].concat(), &body)
    }

    /// Submits the form for `action` on `page` and follows the redirect.
    #[track_caller]
    pub fn act(&mut self, page: &str, action: &str, fields: &[(&str, &str)]) -> Page {
        let hidden = self.read(page).form(action);
        let hidden: Vec<_> = hidden.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        let done = self.send(&format!("/actions/{action}"), &[&hidden, fields].concat());
        assert_eq!(done.reply.status, 303, "{}", done.text);
        let next = done.reply.header("location").unwrap().to_owned();
        self.read(&next)
    }

    #[track_caller]
    fn ask(&mut self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Page {
        let cookies = self.cookies();
        let mut all = [&[ACCEPT], headers].concat();
        if !cookies.is_empty() {
            all.push(("cookie", &cookies));
        }
        let mut connection = self.listener.connect();
        connection.send(method, path, &all, body.as_bytes());
        let reply = connection.read(method).expect("a response");
        for (_, cookie) in reply.headers.iter().filter(|(name, _)| name == "set-cookie") {
            let (name, value) = cookie.split(';').next().unwrap().split_once('=').unwrap();
            match cookie.contains("Max-Age=0") {
                true => drop(self.cookies.remove(name)),
                false => drop(self.cookies.insert(name.to_owned(), value.to_owned())),
            }
        }
        let text = String::from_utf8(reply.body.clone()).unwrap();
        Page { reply, text }
    }

    /// Opens a server-sent event stream.
    pub fn listen(&self, path: &str) -> Events {
        let mut connection = self.listener.connect();
        let cookies = self.cookies();
        connection.send("GET", path, &[("accept", "text/event-stream"), ("cookie", &cookies)], b"");
        Events(connection)
    }
}

impl Page {
    /// Returns the hidden fields of the form for `action`.
    #[track_caller]
    pub fn form(&self, action: &str) -> Vec<(String, String)> {
        let begin = format!("/actions/{action}\"");
        let at = self.text.find(&begin).unwrap_or_else(|| panic!("no form for {action} in {}", self.text));
        let form = &self.text[at..at + self.text[at..].find("</form>").unwrap()];
        let hidden = form.split("<input type=\"hidden\" ").skip(1);
        let part = |input: &str, name: &str| {
            let value = input.split_once(&format!("{name}=\"")).unwrap().1.split('"').next().unwrap();
            value.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"").replace("&amp;", "&")
        };
        hidden.map(|input| (part(input, "name"), part(input, "value"))).collect()
    }

    /// Asserts that the page contains `text`.
    #[track_caller]
    pub fn has(&self, text: &str) -> &Self {
        assert!(self.text.contains(text), "{text:?} is missing in {}", self.text);
        self
    }

    /// Asserts that the page does not contain `text`.
    #[track_caller]
    pub fn lacks(&self, text: &str) -> &Self {
        assert!(!self.text.contains(text), "{text:?} is in {}", self.text);
        self
    }
}

/// A server-sent event stream.
pub struct Events(Connection);

impl Events {
    /// Reads to the end and returns the last line: `0`, HTTP's final chunk, unless the connection was aborted.
    pub fn last_line(mut self) -> String {
        std::iter::from_fn(|| self.0.line()).filter(|line| !line.is_empty()).last().unwrap_or_default()
    }

    /// Waits for an event whose name and data satisfy `predicate`. Returns `None` if the stream ends first.
    pub fn wait_for(&mut self, predicate: impl Fn(&str, &str) -> bool) -> Option<()> {
        let mut name = String::new();
        loop {
            let line = self.0.line()?;
            if let Some(event) = line.strip_prefix("event: ") {
                name = event.to_owned();
            } else if let Some(data) = line.strip_prefix("data: ")
                && predicate(&name, data)
            {
                return Some(());
            }
        }
    }
}
