//! Cron expressions and crontabs.
