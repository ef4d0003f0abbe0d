-- Job output that every host can read. There is no foreign key to runs: an offline run has output before it has a row,
-- and deleting a thousand runs must not wait for their chunks.

CREATE TABLE run_outputs (
    run         uuid        PRIMARY KEY,
    -- The number of bytes that the job had written at the last update, including those that are not stored.
    written     bigint      NOT NULL,
    -- Whether the job has exited and the last chunk is stored.
    is_complete boolean     NOT NULL,
    -- Whether the job may have written more before byte 0, under a daemon that did not store it.
    lacks_start boolean     NOT NULL,
    -- Whether chunks were deleted because of the retention or the size budget.
    is_pruned   boolean     NOT NULL DEFAULT false,
    -- What counts towards the budget: the compressed size of the chunks, plus 128 bytes for each.
    size        bigint      NOT NULL DEFAULT 0,
    updated_at  timestamptz NOT NULL
);

CREATE INDEX run_outputs_by_age ON run_outputs (updated_at, size) WHERE size > 0;

-- A chunk holds the bytes from first_byte up to end_byte. A gap between two chunks is an omission. The chunk with
-- first_byte -1 holds the last lines of standard error. src/run/output/stored/chunk.rs defines the format of data.
CREATE TABLE run_output_chunks (
    run        uuid   NOT NULL,
    first_byte bigint NOT NULL,
    end_byte   bigint NOT NULL,
    data       bytea  NOT NULL,
    PRIMARY KEY (run, first_byte)
);

-- The data is already compressed.
ALTER TABLE run_output_chunks ALTER COLUMN data SET STORAGE EXTERNAL;

-- Restricted roles keep working without a new run of postgresql-roles.sql.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN
        SELECT a.privilege_type, CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
        FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'runs'::regclass AND a.privilege_type IN ('SELECT', 'INSERT', 'UPDATE', 'DELETE')
    LOOP
        EXECUTE format('GRANT %s ON run_outputs, run_output_chunks TO %s', granted.privilege_type, granted.grantee);
    END LOOP;
END $$;

-- Applies one write for each element of p_runs, which must be sorted. The last four arrays hold the chunks of all runs.
CREATE OR REPLACE FUNCTION cronlatch_write_output_v1(
    p_runs uuid[], p_written bigint[], p_complete boolean[], p_lacks_start boolean[], p_omit_from bigint[],
    p_omit_to bigint[], p_chunk_runs uuid[], p_first_bytes bigint[], p_end_bytes bigint[], p_data bytea[]
) RETURNS void LANGUAGE plpgsql SET lock_timeout = '500ms' SET enable_seqscan = off SET jit = off AS $$
BEGIN
    FOR i IN 1 .. cardinality(p_runs) LOOP
        INSERT INTO run_outputs AS o (run, written, is_complete, lacks_start, updated_at)
        VALUES (p_runs[i], p_written[i], p_complete[i], p_lacks_start[i], cronlatch_now_v1())
        ON CONFLICT (run) DO UPDATE
        SET written = excluded.written, is_complete = excluded.is_complete, updated_at = excluded.updated_at
        WHERE NOT o.is_complete AND o.written <= excluded.written;
        -- A write that timed out can arrive after its successor.
        CONTINUE WHEN NOT FOUND;
        DELETE FROM run_output_chunks c
        WHERE c.run = p_runs[i] AND c.first_byte >= p_omit_from[i] AND c.first_byte < p_omit_to[i];
        INSERT INTO run_output_chunks (run, first_byte, end_byte, data)
        SELECT n.run, n.first_byte, n.end_byte, n.data
        FROM unnest(p_chunk_runs, p_first_bytes, p_end_bytes, p_data) AS n (run, first_byte, end_byte, data)
        WHERE n.run = p_runs[i]
        ON CONFLICT (run, first_byte) DO UPDATE SET end_byte = excluded.end_byte, data = excluded.data;
        UPDATE run_outputs o
        SET size = (SELECT coalesce(sum(octet_length(c.data) + 128), 0) FROM run_output_chunks c WHERE c.run = o.run)
        WHERE o.run = p_runs[i];
    END LOOP;
END $$;

-- Deletes the chunks of runs, except those that are being written. The row in run_outputs stays as long as the run.
CREATE OR REPLACE FUNCTION cronlatch_prune_output_v1(p_runs uuid[])
RETURNS void LANGUAGE plpgsql SET lock_timeout = '500ms' SET enable_seqscan = off SET jit = off AS $$
DECLARE
    v_run uuid;
BEGIN
    FOR v_run IN SELECT o.run FROM run_outputs o WHERE o.run = ANY (p_runs) FOR UPDATE SKIP LOCKED LOOP
        DELETE FROM run_output_chunks c WHERE c.run = v_run;
        IF EXISTS (SELECT FROM runs r WHERE r.id = v_run) THEN
            UPDATE run_outputs o SET size = 0, is_pruned = true WHERE o.run = v_run;
        ELSE
            DELETE FROM run_outputs o WHERE o.run = v_run;
        END IF;
    END LOOP;
END $$;
