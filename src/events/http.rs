//! Events of the HTTP server.

use super::event;
use super::folding::log_or_count_token;
use super::wording::with_period;

/// The HTTP listener is ready.
pub fn http_listening(address: &str) {
    event!(info, "http.listening", { address = address, }, "Listening for HTTP requests on {address}");
}

/// The HTTP listener could not be opened after an upgrade.
pub fn http_not_listening(error: &str) {
    event!(error, "http.not_listening", {
        error = error,
    }, "The daemon continues without its HTTP listener. Fix the cause and reload it: {}", with_period(error));
}

/// The token file is refused, so only the previous tokens that are still in it stay in use.
pub fn http_tokens_refused(problem: &str) {
    event!(error, "http.tokens_refused", {
        error = problem,
    }, "Cannot reload the HTTP token file, so only the previous tokens that are still in it are valid: {}", with_period(problem));
}

/// An HTTP request was rejected or failed. The client receives the same `request` ID.
pub fn http_refused(request: &str, method: &str, path: &str, status: u16) {
    event!(debug, "http.refused", {
        request, method, path, status,
    }, "Request {method} {path} returned HTTP {status}.");
}

/// A client sent a token that is unknown or does not allow the request. `reason` must not contain the token.
pub(crate) fn http_token_refused(client: String, reason: String) {
    log_or_count_token(client, reason);
}
