//! `cronlatch status --watch`: redraws the status on a terminal.

use std::io::IsTerminal;
use std::time::Duration;

use chrono::{DateTime, Utc};
use rustix::termios::tcgetwinsize;
use signal_hook::consts::{SIGINT, SIGQUIT, SIGTERM};
use signal_hook_tokio::Signals;
use tokio_stream::StreamExt;

use crate::cli::output::time_with_age;
use crate::cli::{Database, Failure, internal_error, print, timestamp};
use crate::store::{Store, StoreError};

const REFRESH_INTERVAL: Duration = Duration::from_secs(2);

/// Moves the cursor to the top left corner and clears the screen.
const CLEAR: &str = "\x1b[H\x1b[2J";
const HIDE_CURSOR: &str = "\x1b[?25l";
const SHOW_CURSOR: &str = "\x1b[?25h";

#[derive(Default)]
struct Screen {
    /// The last text that was read successfully, and when.
    last_text: Option<(String, DateTime<Utc>)>,
    /// When the current database outage began, and its latest error.
    outage: Option<(DateTime<Utc>, String)>,
}

/// Redraws the result of `read` until a stop signal. During a database outage the last result stays on the screen
/// with its age.
pub(super) fn watch(db: &Database, read: impl AsyncFn(&Store) -> Result<String, StoreError>) -> Result<(), Failure> {
    if !std::io::stdout().is_terminal() {
        return Err(Failure::usage("`--watch` requires a terminal; run `cronlatch status` repeatedly instead"));
    }
    print(HIDE_CURSOR)?;
    let result = db.block_on(async |store| refresh_loop(store, read).await);
    // Restore the cursor even after a failure.
    print(SHOW_CURSOR).and(result)
}

async fn refresh_loop(store: &Store, read: impl AsyncFn(&Store) -> Result<String, StoreError>) -> Result<(), Failure> {
    let mut signals =
        Signals::new([SIGINT, SIGQUIT, SIGTERM]).map_err(internal_error("cannot install signal handlers"))?;
    let mut screen = Screen::default();
    loop {
        let text = async {
            store.check_schema().await?;
            read(store).await
        };
        tokio::select! {
            text = text => screen.update(text)?,
            _ = signals.next() => return Ok(()),
        }
        print(&screen.render(Utc::now(), terminal_height()))?;
        tokio::select! {
            () = tokio::time::sleep(REFRESH_INTERVAL) => {}
            _ = signals.next() => return Ok(()),
        }
    }
}

impl Screen {
    fn update(&mut self, text: Result<String, StoreError>) -> Result<(), Failure> {
        let now = Utc::now();
        match text.map_err(Failure::from) {
            Ok(text) => (self.last_text, self.outage) = (Some((text, now)), None),
            Err(failure) if failure.is_unavailable() => {
                let since = self.outage.as_ref().map_or(now, |(since, _)| *since);
                self.outage = Some((since, failure.to_string()));
            }
            Err(failure) => return Err(failure),
        }
        Ok(())
    }

    /// Returns the screen's contents, truncated to the terminal's height.
    fn render(&self, now: DateTime<Utc>, rows: usize) -> String {
        let head = match &self.outage {
            None => format!(
                "Status at {}, refreshed every {}s. Press Ctrl-C to exit.\n\n",
                timestamp::display(now),
                REFRESH_INTERVAL.as_secs()
            ),
            Some((since, error)) => {
                let outage =
                    format!("The database has been unreachable since {}: {error}\n", time_with_age(*since, now));
                match &self.last_text {
                    Some((_, at)) => format!("{outage}Showing the status as of {}.\n\n", time_with_age(*at, now)),
                    None => outage,
                }
            }
        };
        let text = format!("{head}{}", self.last_text.as_ref().map_or("", |(text, _)| text));
        let lines: Vec<_> = text.lines().collect();
        // One line is reserved for the cursor.
        let max_lines = rows.saturating_sub(1).max(2);
        if lines.len() <= max_lines {
            return format!("{CLEAR}{}\n", lines.join("\n"));
        }
        let omitted = lines.len() - (max_lines - 1);
        format!("{CLEAR}{}\n... and {omitted} more lines\n", lines[..max_lines - 1].join("\n"))
    }
}

fn terminal_height() -> usize {
    const DEFAULT_HEIGHT: usize = 24;
    let rows = tcgetwinsize(std::io::stdout()).map_or(0, |size| usize::from(size.ws_row));
    if rows == 0 { DEFAULT_HEIGHT } else { rows }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timed_out() -> StoreError {
        StoreError::TimedOut { operation: "list hosts", after: Duration::from_secs(5) }
    }

    #[test]
    fn the_last_status_stays_visible_during_an_outage() {
        let mut screen = Screen::default();
        screen.update(Err(timed_out())).unwrap();
        let outage = screen.render(Utc::now(), 24);
        assert!(
            outage.contains("The database has been unreachable since ") && !outage.contains("Showing the status"),
            "{outage}"
        );
        screen.update(Ok("HOST a\n".to_owned())).unwrap();
        let recovered = screen.render(Utc::now(), 24);
        assert!(recovered.contains("HOST a") && !recovered.contains("unreachable"), "{recovered}");
        screen.update(Err(timed_out())).unwrap();
        let outage = screen.render(Utc::now(), 24);
        assert!(outage.contains("Showing the status as of ") && outage.contains("HOST a"), "{outage}");
        assert!(screen.update(Err(StoreError::Unusable("odd".to_owned()))).is_err());
    }

    #[test]
    fn output_is_truncated_to_the_terminal_height() {
        let mut screen = Screen::default();
        screen.update(Ok("line\n".repeat(100))).unwrap();
        for rows in [3, 10, 24, 103, 104] {
            let drawn = screen.render(Utc::now(), rows);
            assert!(drawn.lines().count() < rows, "{rows}: {drawn}");
            assert_eq!(drawn.contains("more lines"), rows < 103, "{rows}");
        }
    }
}
