-- The lock API counts the requests that it refuses.

CREATE TABLE lock_refusals (
    id       TEXT    NOT NULL PRIMARY KEY,
    resource TEXT    NOT NULL,
    client   TEXT    NOT NULL,
    count    INTEGER NOT NULL,
    first_at TEXT    NOT NULL CHECK (first_at GLOB '????-??-??T??:??:??.???Z'),
    last_at  TEXT    NOT NULL CHECK (last_at GLOB '????-??-??T??:??:??.???Z'),
    holder   TEXT    NOT NULL,
    token    INTEGER NOT NULL
);
CREATE INDEX lock_refusals_by_time ON lock_refusals (last_at);
