-- The full owner of a hold, where `owner` has only its public part. A release must match it.
ALTER TABLE holds ADD COLUMN secret_owner TEXT;

UPDATE holds SET secret_owner = l.owner
FROM distributed_locks l
WHERE holds.ended_at IS NULL AND l.resource = holds.resource AND l.token = holds.token AND l.owner <> holds.owner;

-- A trigger, so that holds taken by earlier versions are protected too.
CREATE TRIGGER holds_secret_owner AFTER INSERT ON holds
BEGIN
    UPDATE holds SET secret_owner = l.owner
    FROM distributed_locks l
    WHERE holds.id = NEW.id AND l.resource = NEW.resource AND l.token = NEW.token AND l.owner <> NEW.owner;
END;
