//! Statements for stored job output.

pub const WRITE_OUTPUT: &str = "SELECT cronlatch_write_output_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)";

pub const READ_OUTPUT: &str = "
SELECT o.written, o.is_complete, o.lacks_start, o.is_pruned, c.first_byte, c.end_byte, c.data
FROM run_outputs o LEFT JOIN LATERAL (
    SELECT first_byte, end_byte, data FROM run_output_chunks WHERE run = o.run AND end_byte > $2
    ORDER BY first_byte LIMIT 64) c ON true
WHERE o.run = $1 ORDER BY c.first_byte";

pub const OLDEST_OUTPUTS: &str = "
SELECT o.run, o.size, o.updated_at, (SELECT state FROM runs WHERE id = o.run) AS state,
       (SELECT cronlatch_now_v1()) AS now, (SELECT sum(size)::bigint FROM run_outputs WHERE size > 0) AS total
FROM run_outputs o WHERE o.size > 0 ORDER BY o.updated_at LIMIT 1000";

pub const OUTPUTS_AFTER: &str = "
SELECT o.run, o.size, o.updated_at, (SELECT state FROM runs WHERE id = o.run) AS state,
       (SELECT cronlatch_now_v1()) AS now
FROM run_outputs o WHERE o.run > $1 ORDER BY o.run LIMIT 1000";

pub const DELETE_OUTPUT: &str = "SELECT cronlatch_prune_output_v1($1)";
