-- Time zone rules that all hosts share. The columns are described in ../postgres/0007_time_zones.sql.

ALTER TABLE hosts ADD COLUMN tzdata_version TEXT;
ALTER TABLE hosts ADD COLUMN tzdata_seen_at TEXT CHECK (tzdata_seen_at GLOB '????-??-??T??:??:??.???Z');

CREATE TABLE time_zone_rules (
    zone           TEXT    NOT NULL,
    revision       INTEGER NOT NULL,
    version        TEXT    NOT NULL,
    offsets        TEXT    NOT NULL,
    schedules      TEXT    NOT NULL,
    effective_from TEXT    NOT NULL CHECK (effective_from GLOB '????-??-??T??:??:??.???Z'),
    switch_from    TEXT    NOT NULL CHECK (switch_from GLOB '????-??-??T??:??:??.???Z'),
    PRIMARY KEY (zone, revision)
);
