//! The HTTP client for pings and webhooks.
