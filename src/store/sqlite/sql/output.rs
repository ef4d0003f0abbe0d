//! Statements that store job output.

/// Returns no row if the write is outdated.
pub const WRITE_OUTPUT: &str = "
INSERT INTO run_outputs (run, written, is_complete, lacks_start, updated_at)
VALUES ($1, $2, $3, $4, (SELECT now FROM cronlatch_now))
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

pub const UNUSED_BYTES: &str =
    "SELECT freelist_count * page_size AS unused FROM pragma_freelist_count, pragma_page_size";
