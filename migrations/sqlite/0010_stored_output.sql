-- Job output that every host can read. The columns are described in ../postgres/0010_stored_output.sql.

CREATE TABLE run_outputs (
    run         TEXT    PRIMARY KEY,
    written     INTEGER NOT NULL,
    is_complete INTEGER NOT NULL,
    lacks_start INTEGER NOT NULL,
    is_pruned   INTEGER NOT NULL DEFAULT 0,
    size        INTEGER NOT NULL DEFAULT 0,
    updated_at  TEXT    NOT NULL CHECK (updated_at GLOB '????-??-??T??:??:??.???Z')
);

CREATE INDEX run_outputs_by_age ON run_outputs (updated_at, size) WHERE size > 0;

CREATE TABLE run_output_chunks (
    run        TEXT    NOT NULL,
    first_byte INTEGER NOT NULL,
    end_byte   INTEGER NOT NULL,
    data       BLOB    NOT NULL,
    PRIMARY KEY (run, first_byte)
);
