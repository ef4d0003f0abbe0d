-- Stored job output. Both functions lock a run's row in run_outputs before its chunks, and neither locks a row of runs.

-- Applies one write for each element of p_runs, which must be sorted. The last four arrays hold the chunks of all runs.
CREATE OR REPLACE FUNCTION cronlatch_write_output(
    p_runs uuid[], p_written bigint[], p_complete boolean[], p_lacks_start boolean[], p_omit_from bigint[],
    p_omit_to bigint[], p_chunk_runs uuid[], p_first_bytes bigint[], p_end_bytes bigint[], p_data bytea[]
) RETURNS void LANGUAGE plpgsql SET lock_timeout = '500ms' SET enable_seqscan = off SET jit = off AS $$
BEGIN
    FOR i IN 1 .. cardinality(p_runs) LOOP
        INSERT INTO run_outputs AS o (run, written, is_complete, lacks_start, updated_at)
        VALUES (p_runs[i], p_written[i], p_complete[i], p_lacks_start[i], cronlatch_now())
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
CREATE OR REPLACE FUNCTION cronlatch_prune_output(p_runs uuid[])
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
