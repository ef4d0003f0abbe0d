//! A text that is shown again and again, on a terminal.

use std::io::IsTerminal;
use std::time::Duration;

use chrono::{DateTime, Utc};
use rustix::termios::tcgetwinsize;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook_tokio::Signals;
use tokio_stream::StreamExt;

use super::store::Opened;
use super::{Failure, print, when};
use crate::store::{SharedStore, StoreError};

/// The time between two looks.
const INTERVAL: Duration = Duration::from_secs(2);

/// To the upper left corner, and everything after it gone.
const CLEAR: &str = "\x1b[H\x1b[2J";
const HIDE_CURSOR: &str = "\x1b[?25l";
const SHOW_CURSOR: &str = "\x1b[?25h";

/// What is on the screen.
#[derive(Default)]
struct Screen {
    /// The last text that was read, and when.
    seen: Option<(String, DateTime<Utc>)>,
    /// Since when the database is away, and what it said.
    away: Option<(DateTime<Utc>, String)>,
}

/// Shows a text every two seconds, until Ctrl-C or TERM. While the database is away the last one stays, and it is
/// said how old it is.
///
/// # Errors
/// [`Failure`]: standard output is no terminal or can't be written, or the tables are none that this binary knows.
pub(super) fn watch(
    opened: &Opened,
    read: impl AsyncFn(&SharedStore) -> Result<String, StoreError>,
) -> Result<(), Failure> {
    if !std::io::stdout().is_terminal() {
        return Err(Failure::usage("`--watch` requires a terminal; run `cronlatch status` repeatedly instead"));
    }
    print(HIDE_CURSOR)?;
    let done = opened.work(async |store| show_on(store, read).await);
    // Whatever ended it; a terminal that is gone needs no cursor.
    print(SHOW_CURSOR).and(done)
}

async fn show_on(
    store: &SharedStore,
    read: impl AsyncFn(&SharedStore) -> Result<String, StoreError>,
) -> Result<(), Failure> {
    let mut signals = Signals::new([SIGINT, SIGTERM])
        .map_err(|error| Failure::bug(format!("cannot install signal handlers: {error}")))?;
    let mut screen = Screen::default();
    loop {
        let text = async {
            store.check_schema().await?;
            read(store).await
        };
        tokio::select! {
            text = text => screen.learn(text)?,
            _ = signals.next() => return Ok(()),
        }
        print(&screen.drawn(Utc::now(), rows()))?;
        tokio::select! {
            () = tokio::time::sleep(INTERVAL) => {}
            _ = signals.next() => return Ok(()),
        }
    }
}

impl Screen {
    fn learn(&mut self, text: Result<String, StoreError>) -> Result<(), Failure> {
        let now = Utc::now();
        match text.map_err(Failure::from) {
            Ok(text) => (self.seen, self.away) = (Some((text, now)), None),
            Err(failure) if failure.is_unavailable() => {
                let since = self.away.as_ref().map_or(now, |(since, _)| *since);
                self.away = Some((since, failure.to_string()));
            }
            Err(failure) => return Err(failure),
        }
        Ok(())
    }

    /// All of the screen, cut off at its lower edge.
    fn drawn(&self, now: DateTime<Utc>, rows: usize) -> String {
        let head = match &self.away {
            None => format!(
                "Status at {}, refreshed every {}s. Press Ctrl-C to exit.\n\n",
                when::people(now),
                INTERVAL.as_secs()
            ),
            Some((since, error)) => {
                let away = format!(
                    "The database has been unreachable since {} ({}): {error}\n",
                    when::people(*since),
                    when::relative(*since, now)
                );
                match &self.seen {
                    Some((_, at)) => {
                        format!(
                            "{away}Showing the status as of {} ({}).\n\n",
                            when::people(*at),
                            when::relative(*at, now)
                        )
                    }
                    None => away,
                }
            }
        };
        let text = format!("{head}{}", self.seen.as_ref().map_or("", |(text, _)| text));
        let lines: Vec<_> = text.lines().collect();
        // The cursor stands on a line of its own.
        let fit = rows.saturating_sub(1).max(2);
        if lines.len() <= fit {
            return format!("{CLEAR}{}\n", lines.join("\n"));
        }
        let left = lines.len() - (fit - 1);
        format!("{CLEAR}{}\n... and {left} more lines\n", lines[..fit - 1].join("\n"))
    }
}

/// The terminal's height in lines.
fn rows() -> usize {
    const USUAL: usize = 24;
    let rows = tcgetwinsize(std::io::stdout()).map_or(0, |size| usize::from(size.ws_row));
    if rows == 0 { USUAL } else { rows }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timed_out() -> StoreError {
        StoreError::TimedOut { operation: "list hosts", after: Duration::from_secs(5) }
    }

    #[test]
    fn a_screen_keeps_what_was_seen_last_while_the_database_is_away() {
        let mut screen = Screen::default();
        screen.learn(Err(timed_out())).unwrap();
        let away = screen.drawn(Utc::now(), 24);
        assert!(
            away.contains("The database has been unreachable since ") && !away.contains("Showing the status"),
            "{away}"
        );
        screen.learn(Ok("HOST a\n".to_owned())).unwrap();
        let well = screen.drawn(Utc::now(), 24);
        assert!(well.contains("HOST a") && !well.contains("unreachable"), "{well}");
        screen.learn(Err(timed_out())).unwrap();
        let away = screen.drawn(Utc::now(), 24);
        assert!(away.contains("Showing the status as of ") && away.contains("HOST a"), "{away}");
        assert!(screen.learn(Err(StoreError::Unusable("odd".to_owned()))).is_err());
    }

    #[test]
    fn a_screen_is_no_higher_than_the_terminal() {
        let mut screen = Screen::default();
        screen.learn(Ok("line\n".repeat(100))).unwrap();
        for rows in [3, 10, 24, 103, 104] {
            let drawn = screen.drawn(Utc::now(), rows);
            assert!(drawn.lines().count() < rows, "{rows}: {drawn}");
            assert_eq!(drawn.contains("more lines"), rows < 103, "{rows}");
        }
    }
}
