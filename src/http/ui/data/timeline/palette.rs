//! Assigns a color and pattern to each host or job.

use std::collections::BTreeSet;

use crate::contention::Holder;
use crate::http::auth::HTTP_USER;

/// The number of solid colors. As many hosts again get the same colors with stripes.
pub const COLORS: usize = 6;
const STYLES: usize = 2 * COLORS;

/// Returns the holder's host, or `None` for a lock acquired over HTTP, whose recorded host only served the request.
pub fn host_of(holder: &Holder) -> Option<&str> {
    let is_http_client = holder.command.as_ref().is_some_and(|command| command.user == HTTP_USER);
    holder.host.as_deref().filter(|_| !is_http_client)
}

/// A host or job has the same style in every chart as long as the set of current ones is unchanged.
#[derive(Debug)]
pub struct Palette(Vec<String>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostStyle {
    Plain(usize),
    Striped(usize),
    /// Shared by the remaining names and by holds that have no single one.
    Other,
}

impl Palette {
    /// Assigns styles to the current names in order, then to those that appear only in the history.
    pub fn new(fleet: impl IntoIterator<Item = String>, in_history: impl IntoIterator<Item = String>) -> Self {
        let current = BTreeSet::from_iter(fleet);
        let past: BTreeSet<_> = in_history.into_iter().filter(|host| !current.contains(host)).collect();
        Self(current.into_iter().chain(past).collect())
    }

    pub fn style(&self, host: Option<&str>) -> HostStyle {
        match host.and_then(|host| self.0.iter().position(|name| name == host)) {
            Some(index @ ..COLORS) => HostStyle::Plain(index),
            Some(index @ ..STYLES) => HostStyle::Striped(index - COLORS),
            _ => HostStyle::Other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn past_hosts_do_not_change_the_styles_of_current_hosts() {
        let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let fleet = names(&["web-2", "web-1", "web-1"]);
        let palette = Palette::new(fleet.clone(), names(&["gone", "web-1"]));
        assert_eq!(palette.style(Some("web-1")), HostStyle::Plain(0));
        assert_eq!(palette.style(Some("web-2")), Palette::new(fleet, names(&["a"])).style(Some("web-2")));
        assert_eq!(
            (palette.style(Some("gone")), palette.style(Some("new")), palette.style(None)),
            (HostStyle::Plain(2), HostStyle::Other, HostStyle::Other)
        );
        let many = Palette::new((0..20).map(|host| format!("h{host:02}")), []);
        assert_eq!((many.style(Some("h06")), many.style(Some("h12"))), (HostStyle::Striped(0), HostStyle::Other));
    }
}
