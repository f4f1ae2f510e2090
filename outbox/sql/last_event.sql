-- The id of the last change that only the application can write again. If a restore of the cluster loses only later
-- ones, the relay brings them back from their tables, and need not report a loss. A new column or table would stop
-- logical subscribers, and the trigger also covers the relays of an earlier release.
DO $$
BEGIN
    IF to_regclass('changeagent.last_event') IS NULL THEN
        CREATE SEQUENCE changeagent.last_event MINVALUE 0;
    END IF;
    IF NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = 'changeagent.relay'::regclass AND tgname = 'note_event'
                   AND tgenabled = 'A') THEN
        PERFORM setval('changeagent.last_event', coalesce(
            (SELECT substring(split_part(sent, '.', 4), '^[0-9]{1,18}$')::bigint FROM changeagent.relay), 0));
    END IF;
    IF NOT has_sequence_privilege('public', 'changeagent.last_event', 'SELECT') THEN
        GRANT SELECT ON changeagent.last_event TO PUBLIC;
    END IF;
END $$;

-- The relay sets `sent` while the rows of its put are still in the outbox. A row that is not visible counts as an event.
CREATE OR REPLACE FUNCTION changeagent.note_event() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    change_id bigint := substring(split_part(NEW.sent, '.', 4), '^[0-9]{1,18}$');
    patterns text := (SELECT '^(' || replace(replace(replace(string_agg(pattern, '|'), '.', '[.]'), '+', '[+]'),
                                               '*', '[^/]+') || ')$' FROM changeagent.published WHERE columns IS NOT NULL);
BEGIN
    IF NEW.sent IS NULL AND OLD.sent IS NOT NULL THEN  -- the database may move to a log that has other rows
        UPDATE changeagent.published SET equal_in = NULL WHERE equal_in IS NOT NULL;
    END IF;
    IF change_id > 0 AND cardinality(NEW.ids) > (
            SELECT count(*) FROM changeagent.outbox WHERE patterns IS NOT NULL AND id = ANY (NEW.ids)
                AND (key COLLATE "C" ~ patterns OR headers ?| '{outbox-repair,outbox-receipt}')) THEN
        PERFORM setval('changeagent.last_event', change_id);
    END IF;
    RETURN NULL;
END $$;
DROP TRIGGER IF EXISTS note_event ON changeagent.relay;
CREATE TRIGGER note_event AFTER UPDATE OF sent ON changeagent.relay FOR EACH ROW EXECUTE FUNCTION changeagent.note_event();
ALTER TABLE changeagent.relay ENABLE ALWAYS TRIGGER note_event;
