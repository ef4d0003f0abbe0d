-- Web UI sessions that were signed out before they expired. A session is a signed cookie, so no other row records it.
CREATE TABLE sign_outs (
    session    TEXT NOT NULL PRIMARY KEY,
    expires_at TEXT NOT NULL CHECK (expires_at GLOB '????-??-??T??:??:??.???Z')
);
