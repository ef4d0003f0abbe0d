-- Both databases have the same tables, but this one stays empty on SQLite: its token counter is a row that commits with
-- each grant, so daemons detect lost commits from the counter.
CREATE TABLE grant_log (
    token      INTEGER PRIMARY KEY,
    owner_hash INTEGER NOT NULL
);
