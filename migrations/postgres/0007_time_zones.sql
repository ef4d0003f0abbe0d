-- Time zone rules that all hosts share, whatever tzdata each has installed.

-- A daemon that predates these columns updates only seen_at, so the version counts only while the two times are equal.
ALTER TABLE hosts ADD COLUMN tzdata_version text, ADD COLUMN tzdata_seen_at timestamptz;

-- The history of each zone that a job uses. Rows are only added.
CREATE TABLE time_zone_rules (
    zone           text        NOT NULL,
    revision       bigint      NOT NULL,
    version        text        NOT NULL,
    -- JSON: [initial UTC offset, [[Unix time, UTC offset], ...]], in seconds.
    offsets        text        NOT NULL,
    -- JSON: the fingerprints of the schedules that were registered when the offsets changed.
    schedules      text        NOT NULL,
    -- No trigger up to this time is affected.
    effective_from timestamptz NOT NULL,
    -- The same for the listed schedules. Later, so that every host has polled by then.
    switch_from    timestamptz NOT NULL,
    PRIMARY KEY (zone, revision)
);

-- Restricted roles keep working without a new run of postgresql-roles.sql.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN
        SELECT a.privilege_type, CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
        FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'jobs'::regclass AND a.privilege_type IN ('SELECT', 'INSERT')
    LOOP
        EXECUTE format('GRANT %s ON time_zone_rules TO %s', granted.privilege_type, granted.grantee);
    END LOOP;
END $$;

-- The lock is held until the commit. A reader that misses the row therefore read the clock before this function did,
-- however long the commit takes.
CREATE FUNCTION cronlatch_add_zone_rules_v1(
    p_zone text, p_revision bigint, p_version text, p_offsets text, p_schedules text, p_delay_ms bigint,
    p_switch_delay_ms bigint
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(1668246390, 0);
    INSERT INTO time_zone_rules (zone, revision, version, offsets, schedules, effective_from, switch_from)
    VALUES (p_zone, p_revision, p_version, p_offsets, p_schedules,
            cronlatch_now_v1() + p_delay_ms * interval '1 millisecond',
            cronlatch_now_v1() + p_switch_delay_ms * interval '1 millisecond')
    ON CONFLICT DO NOTHING;
END $$;

CREATE FUNCTION cronlatch_zone_rules_stamp_v1(OUT total bigint, OUT latest timestamptz, OUT now timestamptz)
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(1668246390, 0);
    SELECT count(*), max(effective_from), cronlatch_now_v1() INTO total, latest, now FROM time_zone_rules;
END $$;
