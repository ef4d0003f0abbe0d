//! Parses the `[notify.NAME]` tables, and checks the names by which jobs refer to them.
//!
//! Every value is read as a secret, because URLs and tokens also end up under the wrong key.

mod destination;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::document::{Field, InvalidValue, Located, Location, NOTIFY, Section, Value, all, find_expansion};
use super::job_keys::notifications::RawNotifications;
use super::problem::{Problem, Scope};
use crate::job::webhook::{BodyTemplate, Headers, InvalidTemplate, Reminders, UrlSource, Webhook, Webhooks};
use crate::job::{AlertEvent, Command};
use crate::text::spelling::closest_match;
pub(crate) use destination::Destination;
use destination::{add_header, header_name, parse_webhook_url};
pub(super) use destination::{parse_http_url, read_headers_file, read_url_file};

const MAX_NAME_BYTES: usize = 64;
const MAX_BODY_BYTES: usize = 64 * 1024;

/// Bounds the time to suggest a name for each job that has an unknown one.
const MAX_WEBHOOKS: usize = 1_000;

const TABLE_REMEDY: &str = "Use a header such as [notify.ops], with `url` or `url_file` below it.";

/// The `[notify.NAME]` tables of the main file.
#[derive(Debug, Default)]
pub struct WebhookTables {
    pub valid: Webhooks,
    /// Includes invalid webhooks, so that their jobs are not reported too. `None` if the names could not be read.
    names: Option<BTreeMap<String, Location>>,
    /// These keep their locations so that `check` can report problems with the files.
    pub url_files: Vec<Field<PathBuf>>,
    pub headers_files: Vec<Field<PathBuf>>,
    /// Warnings about variable references and placeholders, which are sent as written.
    pub unexpanded: Vec<Problem>,
}

impl WebhookTables {
    pub fn read(top: &mut Section<'_>) -> Self {
        let mut tables = Self::default();
        if top.secret_field("notify", |value| tables.read_all(value)).is_absent() {
            tables.names = Some(BTreeMap::new());
        }
        tables
    }

    fn read_all(&mut self, value: &Value<'_>) -> Result<Vec<()>, InvalidValue> {
        if !value.is_table() {
            let remedy = format!("{TABLE_REMEDY} To use a webhook for all jobs, set `notify` in [defaults].");
            return Err(value.reject("Expected a table for each webhook.", remedy));
        }
        let entries = value.table()?;
        if entries.iter().any(|(name, entry)| !entry.is_table() && NOTIFY.known.contains(&name.as_str())) {
            return Err(value.reject("The webhook has no name.", TABLE_REMEDY));
        }
        if entries.len() > MAX_WEBHOOKS {
            return Err(value.reject(format!("There are more than {MAX_WEBHOOKS} webhooks."), "Remove some of them."));
        }
        self.names = Some(entries.iter().map(|(name, entry)| (name.clone(), entry.location.clone())).collect());
        all(entries.into_iter().map(|(name, entry)| {
            validate_name(&name, &entry)?;
            let webhook = entry.record(&NOTIFY, TABLE_REMEDY, |section| self.read_one(&name, section))?;
            self.valid.extend(webhook.map(|webhook| (name, Arc::new(webhook))));
            Ok(())
        }))
    }

    fn read_one(&mut self, name: &str, section: &mut Section<'_>) -> Option<Webhook> {
        let url = section.field("url", |value| parse_webhook_url(&value.string()?).map_err(|error| error.at(value)));
        let url_file = section.field("url_file", Value::absolute_path);
        let headers = section.field("headers", read_headers);
        let headers_file = section.field("headers_file", Value::absolute_path);
        let events = section.field("events", read_events);
        let body = section.field("body", read_body);
        let bodies = section.field("bodies", read_bodies);
        let remind_every = section.field("remind_every", read_reminders);
        if url.is_absent() && url_file.is_absent() {
            section.push(section.location().missing_key("url", "Set `url = \"https://HOST/PATH\"` or `url_file`."));
        } else if let (false, Some(file)) = (url.is_absent(), url_file.located()) {
            section.push(file.location.problem("`url` is set too.", "Remove one of the two keys."));
        }
        for (key, file_key) in [("url", "url_file"), ("headers", "headers_file")] {
            let texts = section.strings(&[], &[key]).into_iter().filter(|_| section.is_valid());
            self.unexpanded.extend(texts.filter_map(|text| sent_as_written(&text, file_key)));
        }
        self.url_files.push(url_file.clone());
        self.headers_files.push(headers_file.clone());
        let default_events = || AlertEvent::ALL.into_iter().filter(|event| *event != AlertEvent::Success).collect();
        Some(Webhook {
            name: name.to_owned(),
            url: url.value().map(UrlSource::Inline).or_else(|| url_file.value().map(UrlSource::File))?,
            headers: headers.value().unwrap_or_default(),
            headers_file: headers_file.value(),
            events: events.value().unwrap_or_else(default_events),
            body: body.value(),
            bodies: bodies.value().unwrap_or_default(),
            remind_every: remind_every.value().unwrap_or_default(),
        })
    }

    /// Returns a `notify` key that names every webhook, if there is one.
    pub fn all(&self) -> Option<Located<Vec<Located<String>>>> {
        let names = self.names.iter().flatten();
        let value = Vec::from_iter(names.map(|(name, at)| Located { value: name.clone(), location: at.clone() }));
        Some(Located { location: value.first()?.location.clone(), value })
    }

    /// Reports the mistakes with which the alerts of a job, or of `[defaults]`, would reach no webhook.
    pub fn misuses(&self, keys: &RawNotifications) -> Vec<Problem> {
        let is_webhook = |name: &str| self.names.as_ref().is_some_and(|names| names.contains_key(name));
        let commands = [&keys.on_failure, &keys.on_recovery].into_iter().filter_map(Field::located);
        let as_commands = commands.filter_map(|command| {
            let name = match command.value.as_ref()? {
                Command::Shell(line) => line.trim(),
                // A webhook can have the name of a program, as in `["mail", "root"]`.
                Command::Argv(argv) => argv.first().filter(|_| argv.iter().all(|word| is_webhook(word)))?,
            };
            is_webhook(name).then(|| {
                let message = format!("`{name}` is the name of a webhook, but it is run as a command.");
                let remedy = format!("Replace this key with `notify = [\"{name}\"]`, or give the program's full path.");
                command.location.problem(message, remedy).cross_key()
            })
        });
        as_commands.chain(self.unknown_names(&keys.notify)).collect()
    }

    /// Reports the names in one `notify` key that no table defines.
    pub fn unknown_names(&self, notify: &Field<Vec<Located<String>>>) -> Vec<Problem> {
        let (Some(known), Some(notify)) = (&self.names, notify.located()) else { return Vec::new() };
        let problem = |Located { value: name, location }: &Located<String>| {
            let remedy = match closest_match(name, known.keys().map(String::as_str).filter(|name| is_name(name))) {
                Some(near) => format!("Did you mean `{near}`?"),
                None => format!("Add a [notify.{name}] table to the main configuration file."),
            };
            location.problem(format!("There is no webhook named `{name}`."), remedy).cross_key()
        };
        notify.value.iter().filter(|name| !known.contains_key(&name.value)).map(problem).collect()
    }

    /// Warns about the webhooks that are not in `used`.
    pub fn unused(&self, used: impl Iterator<Item = String>) -> Vec<Problem> {
        let Some(names) = self.names.as_ref().filter(|names| !names.is_empty()) else { return Vec::new() };
        let used: BTreeSet<String> = used.collect();
        let warning = |(name, location): (&String, &Location)| {
            location.problem(
                "No job uses this webhook.",
                format!("Set `notify = [\"{name}\"]` in a job, in [defaults] or in [daemon]."),
            )
        };
        names.iter().filter(|(name, _)| !used.contains(*name)).map(warning).collect()
    }
}

/// Returns whether `problem` is in a `[notify.NAME]` table. It then says nothing about the jobs in the same file.
pub(crate) fn is_webhook_problem(problem: &Problem) -> bool {
    problem.scope == Scope::Settings && problem.key.as_ref().is_some_and(|key| key.split('.').next() == Some("notify"))
}

fn sent_as_written(text: &Located<&str>, file_key: &str) -> Option<Problem> {
    if text.value.contains("{{") {
        let message = "Placeholders are replaced only in `body` and `bodies`, so the value is used as written.";
        return Some(text.location.problem(message, "Move the placeholder to the body."));
    }
    let message = "Variables are not expanded in configuration files, so the value is used as written.";
    let remedy = format!("Write the value in full, or use `{file_key}`.");
    find_expansion(text.value).map(|_| text.location.problem(message, remedy))
}

fn is_name(name: &str) -> bool {
    (1..=MAX_NAME_BYTES).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
}

/// Names are stored in the database and shown in messages.
pub fn validate_name(name: &str, value: &Value<'_>) -> Result<(), InvalidValue> {
    if name.contains("://") {
        return Err(value.reject("Expected the name of a webhook, found a URL.", TABLE_REMEDY));
    }
    if !is_name(name) {
        let remedy = format!("Use 1 to {MAX_NAME_BYTES} ASCII letters, digits, `-` and `_`.");
        return Err(value.reject("Invalid webhook name.", remedy));
    }
    Ok(())
}

fn read_headers(value: &Value<'_>) -> Result<Headers, InvalidValue> {
    let mut headers = Headers::new();
    all(value.table()?.iter().map(|(name, entry)| {
        // An invalid name may be a whole header line, so it must not appear in the path of a problem.
        let name = header_name(name).map_err(|error| error.at(value))?;
        add_header(&mut headers, name, &entry.string()?).map_err(|error| error.at(entry))
    }))?;
    Ok(headers)
}

fn read_reminders(value: &Value<'_>) -> Result<Reminders, InvalidValue> {
    if value.string().is_ok_and(|text| text == "never") {
        return Ok(Reminders::Never);
    }
    value.duration(Duration::from_secs(1)).map(Reminders::Every)
}

/// `failure` selects every problem, like `on_failure`, and `recovery` the end of each.
fn read_events(value: &Value<'_>) -> Result<Vec<AlertEvent>, InvalidValue> {
    let names = AlertEvent::ALL.map(|event| (event.as_str(), event));
    let listed = value.one_or_more(|item| item.keyword(&names))?;
    if listed.is_empty() {
        return Err(
            value.reject("The list is empty, so nothing would be sent.", "List some events, or remove the key.")
        );
    }
    let is_listed = |event: AlertEvent| listed.iter().any(|item| item.value == event);
    let is_selected = |event: &AlertEvent| {
        is_listed(*event)
            || event.is_problem() && is_listed(AlertEvent::Failure)
            || event.is_recovery() && is_listed(AlertEvent::Recovery)
    };
    Ok(AlertEvent::ALL.into_iter().filter(is_selected).collect())
}

fn read_bodies(value: &Value<'_>) -> Result<BTreeMap<AlertEvent, BodyTemplate>, InvalidValue> {
    if !value.is_table() {
        return Err(value.reject("Expected a template for each event.", "Use `bodies.EVENT = '...'`, or `body`."));
    }
    let bodies = all(value.table()?.iter().map(|(name, entry)| {
        let unknown =
            || entry.reject("Unknown event.", suggest(name, "events", &AlertEvent::ALL.map(AlertEvent::as_str)));
        Ok((AlertEvent::parse(name).ok_or_else(unknown)?, read_body(entry)?))
    }))?;
    Ok(bodies.into_iter().collect())
}

fn suggest(name: &str, kind: &str, valid: &[&str]) -> String {
    match closest_match(name, valid.iter().copied()) {
        Some(near) => format!("Did you mean `{near}`?"),
        None => format!("Valid {kind}: {}.", valid.join(", ")),
    }
}

fn read_body(value: &Value<'_>) -> Result<BodyTemplate, InvalidValue> {
    const EXAMPLE: &str =
        r#"Use JSON with each placeholder inside a string, as in `body = '{"message": "{{text}}"}'`."#;
    if !value.is_string() {
        return Err(value.reject("Expected a string that contains JSON.", EXAMPLE));
    }
    let text = value.string()?;
    if text.len() > MAX_BODY_BYTES {
        return Err(value.reject(format!("The template is larger than {MAX_BODY_BYTES} bytes."), "Shorten it."));
    }
    BodyTemplate::parse(&text).map_err(|error| match error {
        InvalidTemplate::Json(error) => value.reject(format!("Invalid JSON: {error} of the template."), EXAMPLE),
        InvalidTemplate::NotAnObject => value.reject("The template is not a JSON object or array.", EXAMPLE),
        InvalidTemplate::Malformed => value.reject("A `{{` is not followed by a field name and `}}`.", EXAMPLE),
        InvalidTemplate::PlaceholderInKey => value.reject("A JSON key cannot contain a placeholder.", EXAMPLE),
        InvalidTemplate::SingleBraces(field) => {
            value.reject(format!("`{{{field}}}` is not a placeholder."), format!("Use `{{{{{field}}}}}`."))
        }
        InvalidTemplate::Filter(field) => value.reject(
            format!("The placeholder `{field}` has an invalid filter."),
            "Use one of `|string`, `|first:N` and `|last:N`, where N is a positive number of bytes.",
        ),
        InvalidTemplate::UnknownField(name) => {
            let remedy = suggest(&name, "placeholders", &Vec::from_iter(BodyTemplate::fields()));
            value.reject(format!("Unknown placeholder `{name}`."), remedy)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn webhook(keys: &str) -> Arc<Webhook> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cronlatch.toml");
        std::fs::write(&path, format!("[notify.ops]\n{keys}\n")).unwrap();
        crate::config::load(&path).reloadable.webhooks["ops"].clone()
    }

    #[test]
    fn cluster_alerts_follow_the_defaults_and_without_any_key_go_everywhere() {
        let notified = |main: &str, job: &str| {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("cronlatch.toml");
            std::fs::write(&path, format!("{main}\n[notify]\na.url = 'https://h'\nb.url = 'https://h'")).unwrap();
            std::fs::create_dir(path.with_file_name("jobs.d")).unwrap();
            let job = format!("[jobs.x]\nschedule = []\nshell = 'true'\n{job}");
            std::fs::write(path.with_file_name("jobs.d/x.toml"), job).unwrap();
            String::from_iter(crate::config::load(&path).reloadable.alerts.notify)
        };
        assert_eq!(notified("", ""), "ab");
        assert_eq!(notified("", "notify = 'a'"), "");
        assert_eq!(notified("defaults.notify = 'b'", "notify = 'a'"), "b");
        assert_eq!(notified("defaults.notify = 'b'\ndaemon.notify = []", ""), "");
    }

    #[test]
    fn failure_selects_every_problem_and_success_is_not_a_default() {
        let wanted = |keys: &str| {
            let webhook = webhook(&format!("url = 'https://h/a'\n{keys}"));
            let events = AlertEvent::ALL.into_iter().filter(|event| webhook.wants(*event));
            events.map(AlertEvent::as_str).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(wanted(""), wanted("events = ['failure', 'recovery']"));
        let problems = "failure overdue too_long too_short on_stop_failed late output database_down database_behind host_down \
             config_invalid problem";
        assert_eq!(wanted("events = ['failure']"), problems);
        assert_eq!(
            wanted("events = ['recovery']"),
            "recovery database_up database_restored host_up config_valid problem_ended"
        );
        assert_eq!(wanted("events = ['success', 'overdue', 'success']"), "overdue success");
    }

    #[test]
    fn defaults_that_are_spelled_out_keep_the_canonical_text() {
        let expected = webhook("url_file = '/a'").canonical_text();
        for keys in ["events = ['failure', 'recovery']", "bodies = {}"] {
            assert_eq!(webhook(&format!("url_file = '/a'\n{keys}")).canonical_text(), expected, "{keys}");
        }
    }

    #[test]
    fn only_recoveries_fall_back_to_the_body_of_another_event() {
        let bodies = "url_file = '/a'\nbodies = { failure = '[1]', recovery = '[2]', host_up = '[3]' }";
        let chosen = |keys: &str| {
            let webhook = webhook(keys);
            ["failure", "overdue", "host_down", "test", "recovery", "database_up", "host_up"]
                .map(|event| webhook.template(AlertEvent::parse(event)).and_then(|body| body.as_secret()[0].as_u64()))
        };
        assert_eq!(chosen(bodies), [Some(1), None, None, None, Some(2), Some(2), Some(3)]);
        assert_eq!(chosen(&format!("{bodies}\nbody = '[0]'")), [1, 0, 0, 0, 2, 2, 3].map(Some));
    }

    #[test]
    fn every_key_changes_the_canonical_text() {
        let variants = [
            "url = 'https://h/a'",
            "url = 'https://h/b'",
            "url_file = '/a'",
            "url_file = '/a'\nheaders_file = '/a'",
            "url_file = '/a'\nheaders = { a = '1' }",
            "url_file = '/a'\nheaders = { a = '2' }",
            "url_file = '/a'\nevents = ['success']",
            "url_file = '/a'\nbody = '{}'",
            "url_file = '/a'\nevents = ['success', 'host_up']",
            "url_file = '/a'\nevents = ['failure']",
            "url_file = '/a'\nevents = ['failure', 'host_up']",
            "url_file = '/a'\nbodies.failure = '{}'",
            "url_file = '/a'\nbodies.failure = '[]'",
            "url_file = '/a'\nbodies.recovery = '{}'",
        ];
        let texts: BTreeSet<_> = variants.iter().map(|keys| webhook(keys).canonical_text()).collect();
        assert_eq!(texts.len(), variants.len());
    }
}
