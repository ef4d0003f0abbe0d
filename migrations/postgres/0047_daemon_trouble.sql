-- Lets `status` show the problems that a daemon alerts on by itself.
ALTER TABLE hosts ADD COLUMN claim_error text;
ALTER TABLE hosts ADD COLUMN has_invalid_config boolean NOT NULL DEFAULT false;
