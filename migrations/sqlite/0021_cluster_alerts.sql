-- The problems of the cluster that a destination has been told about, and whose end it has not.
CREATE TABLE incidents (
    name         TEXT    NOT NULL,
    destination  TEXT    NOT NULL,
    -- Set when the host that is down is forgotten.
    is_dismissed INTEGER NOT NULL DEFAULT false,
    PRIMARY KEY (name, destination)
);

-- The state of the last failure that was reported.
ALTER TABLE notices ADD COLUMN told_state TEXT;

-- A new grant must have a higher token than the lock's previous one.
CREATE TRIGGER tokens_increase BEFORE UPDATE OF token ON distributed_locks
WHEN NEW.token < OLD.token OR NEW.token = OLD.token AND (NEW.owner <> OLD.owner OR OLD.released_at IS NOT NULL)
BEGIN
    SELECT RAISE(ABORT, 'the token counter is behind the previous token of the lock; run `cronlatch migrate --after-restore`');
END;
