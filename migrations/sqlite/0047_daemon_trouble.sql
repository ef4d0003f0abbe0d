-- Lets `status` show the problems that a daemon alerts on by itself.
ALTER TABLE hosts ADD COLUMN claim_error TEXT;
ALTER TABLE hosts ADD COLUMN has_invalid_config INTEGER NOT NULL DEFAULT 0;
