-- Our inserts draw ids, which changes lastval(), and so the id that an application takes for that of its
-- own row. The trigger therefore reads that value first, and hands it back through this sequence. The
-- functions with SECURITY DEFINER run as the role that has installed the schema.
--
-- The sequence must be logged, although that costs three records of WAL for each row. PostgreSQL corrupts an
-- unlogged one if a recovery ends soon after replaying its creation, and every write would then fail.
CREATE SEQUENCE IF NOT EXISTS changeagent.last_value MINVALUE -9223372036854775808 CYCLE;
GRANT SELECT ON changeagent.last_value TO PUBLIC;

-- If lastval() is undefined, returns a number that is no row's id. Returns null if the installer may not read it.
--
-- lastval() locks its sequence, which may belong to any table. The write does not wait for a migration of that
-- table, so the id is lost. The next higher number says so, until the application draws another id.
CREATE OR REPLACE FUNCTION changeagent.read_last_id(OUT id bigint) LANGUAGE plpgsql SECURITY DEFINER
    SET lock_timeout = '10ms' AS $$
BEGIN
    id := lastval();
    RETURN;  -- a timeout that expires just as the lock is granted is raised by the next statement
EXCEPTION
    WHEN insufficient_privilege THEN id := NULL;
    WHEN lock_not_available THEN id := -9223372036854775807;
    WHEN object_not_in_prerequisite_state THEN
        id := -9223372036854775808;
        BEGIN
            IF currval('changeagent.last_value') = -9223372036854775807 THEN
                id := -9223372036854775807;
            END IF;
        EXCEPTION WHEN object_not_in_prerequisite_state OR lock_not_available THEN
        END;
END $$;

-- The second attempt, as the owner of the published tables.
CREATE OR REPLACE FUNCTION changeagent.read_own_last_id() RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
    RETURN lastval();
EXCEPTION WHEN insufficient_privilege THEN
    RETURN -9223372036854775808;
END $$;

-- nextval makes the sequence the session's last one, and setval sets what this session sees of it. The second
-- setval changes only what other sessions see.
--
-- The application may need a lost id, so lastval() must fail rather than return another number. Only DISCARD
-- achieves that. It also clears currval(), but only of earlier transactions: an id of the present one holds the
-- lock of its sequence, and is never lost.
CREATE OR REPLACE FUNCTION changeagent.restore_last_id(INOUT id bigint) LANGUAGE plpgsql STRICT SECURITY DEFINER AS $$
DECLARE
    drawn bigint;
BEGIN
    IF id = -9223372036854775807 THEN
        DISCARD SEQUENCES;
    ELSE
        drawn := nextval('changeagent.last_value');
    END IF;
    id := setval('changeagent.last_value', id);
    drawn := setval('changeagent.last_value', 0, false);
END $$;

-- Repeats the grant above after pg_restore --no-acl. Without it, lastval() fails for the application's roles.
CREATE OR REPLACE FUNCTION changeagent.share_last_id() RETURNS void LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
    IF changeagent.is_open() AND NOT has_sequence_privilege('public', 'changeagent.last_value', 'SELECT') THEN
        GRANT SELECT ON changeagent.last_value TO PUBLIC;
    END IF;
END $$;
