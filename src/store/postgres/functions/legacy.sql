-- Functions that only older daemons call. This version must not call them. They stay so that hosts can be upgraded one
-- at a time: the migrations' min_reader (see ../schema.rs), now 2, still admits those daemons. Drop a function only
-- when min_reader excludes all its callers, including the earlier bodies of other functions: a call that waits for a
-- migration continues with its old body. The definitions are in migrations/postgres.

-- Superseded by migration 0003.
--   cronlatch_claim_v2(uuid, text, timestamptz, text, text, integer, text, text, uuid, text, text, text, bigint,
--       timestamptz, timestamptz, bigint, bigint, integer)
--   cronlatch_take_v2(uuid, text, uuid, text, text, text, bigint, timestamptz, timestamptz)
--   cronlatch_finish_v2(uuid, text, text, text, bigint, text, integer, integer, text, timestamptz, timestamptz, text,
--       uuid, text)
--   cronlatch_give_back_v1(uuid, text, text, text, bigint, text)
--   cronlatch_lose_v1(uuid, uuid)
--   cronlatch_rerun_v1(uuid, uuid)
--   cronlatch_prune_age_v2(bigint, bigint)
--   cronlatch_prune_count_v1(text, bigint, bigint)

-- Superseded by migration 0004.
--   cronlatch_claim_v3(uuid, text, timestamptz, text, text, integer, text, text, uuid, text, text, text, bigint,
--       timestamptz, timestamptz, text, bigint, bigint, integer)
--   cronlatch_take_v3(uuid, text, uuid, text, text, text, bigint, timestamptz, timestamptz)
--   cronlatch_retry_v1(uuid, text, text, text, bigint, text, integer, integer, text, timestamptz, timestamptz, text,
--       bigint, bigint, uuid)
--   cronlatch_finish_v3(uuid, text, text, text, bigint, text, integer, integer, text, timestamptz, timestamptz, text,
--       bigint, bigint, uuid, text)
--   cronlatch_lose_v2(uuid, uuid)
--   cronlatch_acquire_v1(text, text, bigint, timestamptz)
--   cronlatch_register_v2(uuid, text[], text[], text[], boolean[], bigint[])
--   cronlatch_pause_v1(text, text, text, timestamptz)
--   cronlatch_prune_count_v2(text, bigint, bigint)

-- Superseded by migration 0013.
--   cronlatch_claim_at_once_v1(uuid, text, timestamptz, text, text, integer, text, text, uuid, text, text, text, bigint,
--       timestamptz, timestamptz, text, bigint, bigint, integer)
--   cronlatch_claim_v4(uuid, text, timestamptz, text, text, integer, text, text, uuid, text, text, text, bigint,
--       timestamptz, timestamptz, text, bigint, bigint, integer)
--   cronlatch_take_v4(uuid, text, uuid, text, text, text, bigint, timestamptz, timestamptz)

-- Superseded by migration 0017.
--   cronlatch_give_back_v3(uuid, text, text, text, bigint, text)
--   cronlatch_is_waiting_v1(text, text)

-- Superseded by migration 0019.
--   cronlatch_retry_v2(uuid, text, text, text, bigint, text, integer, integer, text, timestamptz, timestamptz, text,
--       bigint, bigint, uuid, bigint)

-- Superseded by migration 0031.
--   cronlatch_pause_v2(text, text, text, timestamptz)
--   cronlatch_resume_v1(text)
--   cronlatch_apply_pause_window_v1(text)
--   cronlatch_close_waiting_v1(text, timestamptz)
--   cronlatch_behind_backfill_v1(text, text, text)
--   cronlatch_is_for_host_v1(text, text)
--   cronlatch_owes_older_v1(text, text, timestamptz, text)
--   cronlatch_run_turn_v1(uuid, text, text, text, integer, text, timestamptz)
--   cronlatch_backfill_v1(text, text, text, boolean, boolean, uuid[], uuid[], timestamptz[], text[], uuid[])

-- Superseded by migration 0032.
--   cronlatch_blocker_v1(uuid, text, integer)
--   cronlatch_chain_of_v1(runs)
--   cronlatch_waits_v1(text, uuid[])

-- Superseded by migration 0034.
--   cronlatch_prune_age_v3(bigint, bigint)

-- Superseded by migration 0046.
--   cronlatch_other_run_v1(text, text, text)
