//! Statements for batches. Each returns the columns of the statement for a single request, and `place`.

pub const CLAIM_BATCH: &str = concat!(
    "SELECT b.place, ",
    claim_columns!(),
    grant_columns!("c.lock"),
    "
FROM cronlatch_claim_batch($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, $19, $20) AS b
CROSS JOIN LATERAL (SELECT (b.c).*) AS c"
);

pub const FINISH_BATCH: &str = "
SELECT place, 'yes' AS recorded, lock, NULL::text AS forced, NULL::text[] AS followers, NULL::uuid[] AS followed,
       EXISTS (SELECT FROM lock_waiters) AND cronlatch_has_waiters(($4::text[])[place]) AS has_waiters
FROM cronlatch_finish_batch($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14)";

pub const HOLD_BATCH: &str =
    concat!("SELECT place, ", grant_columns!("g"), " FROM cronlatch_hold_batch($1, $2, $3, $4, $5, $6, $7, $8)");

pub const RELEASE_HOLD_BATCH: &str = "
SELECT place, EXISTS (SELECT FROM lock_waiters) AND cronlatch_has_waiters(($1::text[])[place]) AS has_waiters
FROM cronlatch_let_go_batch($1, $2, $3)";
