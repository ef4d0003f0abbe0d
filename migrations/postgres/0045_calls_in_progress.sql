-- Migration 0017 dropped this function. A claim of release 0.2.0 that has waited for the migration's table locks
-- continues with the old body of cronlatch_claim_v5, which calls it.
CREATE OR REPLACE FUNCTION cronlatch_is_waiting_v1(p_job text, p_target text) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    RETURN EXISTS (SELECT FROM runs WHERE job = p_job AND target = p_target AND state = 'waiting'
                   AND reason IN ('lock_held', 'replacing'));
END $$;
