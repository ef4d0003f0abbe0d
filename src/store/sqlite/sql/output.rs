//! Statements for stored job output.

/// Returns no row if the write is outdated.
pub const WRITE_OUTPUT: &str = "
INSERT INTO run_outputs (run, written, is_complete, lacks_start, updated_at)
VALUES ($1, $2, $3, $4, (SELECT now FROM cronlatch_now_v1))
ON CONFLICT (run) DO UPDATE
SET written = excluded.written, is_complete = excluded.is_complete, updated_at = excluded.updated_at
WHERE NOT is_complete AND written <= excluded.written
RETURNING run";

pub const OMIT_CHUNKS: &str = "DELETE FROM run_output_chunks WHERE run = $1 AND first_byte >= $2 AND first_byte < $3";

pub const WRITE_CHUNK: &str = "
INSERT INTO run_output_chunks (run, first_byte, end_byte, data) VALUES ($1, $2, $3, $4)
ON CONFLICT (run, first_byte) DO UPDATE SET end_byte = excluded.end_byte, data = excluded.data";

pub const SET_OUTPUT_SIZE: &str = "
UPDATE run_outputs SET size = (SELECT coalesce(sum(length(data) + 128), 0) FROM run_output_chunks WHERE run = $1)
WHERE run = $1";

pub const READ_OUTPUT: &str = "
SELECT o.written, o.is_complete, o.lacks_start, o.is_pruned, c.first_byte, c.end_byte, c.data
FROM run_outputs o LEFT JOIN run_output_chunks c ON c.run = o.run AND c.end_byte > $2
WHERE o.run = $1 ORDER BY c.first_byte LIMIT 64";

pub const OLDEST_OUTPUTS: &str = "
SELECT o.run, o.size, o.updated_at, (SELECT state FROM runs WHERE id = o.run) AS state,
       (SELECT now FROM cronlatch_now_v1) AS now, (SELECT sum(size) FROM run_outputs WHERE size > 0) AS total
FROM run_outputs o WHERE o.size > 0 ORDER BY o.updated_at LIMIT 1000";

pub const OUTPUTS_AFTER: &str = "
SELECT o.run, o.size, o.updated_at, (SELECT state FROM runs WHERE id = o.run) AS state,
       (SELECT now FROM cronlatch_now_v1) AS now
FROM run_outputs o WHERE o.run > $1 ORDER BY o.run LIMIT 1000";

pub const DELETE_OUTPUT: [&str; 3] = [
    "DELETE FROM run_output_chunks WHERE run IN (SELECT value FROM json_each($1))",
    "DELETE FROM run_outputs
     WHERE run IN (SELECT value FROM json_each($1)) AND NOT EXISTS (SELECT 1 FROM runs WHERE id = run_outputs.run)",
    "UPDATE run_outputs SET size = 0, is_pruned = 1 WHERE run IN (SELECT value FROM json_each($1))",
];
