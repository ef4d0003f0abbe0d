//! Messages that pages share with the command line.

use maud::{Html, html};

use super::forms;
use super::prose::with_local_times;
use crate::http::ui::viewer::Viewer;
use crate::job::Tz;
use crate::operator::pause::describe_window;
use crate::store::pause_windows::PauseWindow;

/// Shows a maintenance window or a planned pause, with the form that ends it.
pub fn pause_window(viewer: &Viewer, window: &PauseWindow, zone: Tz, back: &str) -> Html {
    html! {
        li data-window {
            p { (with_local_times(describe_window(window).trim_end(), zone)) }
            (forms::end_window(viewer, window, back))
        }
    }
}
