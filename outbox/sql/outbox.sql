-- The outbox of changeagent. A row that a transaction inserts into changeagent.outbox reaches the log
-- when that transaction commits. Printed by `changeagent-outbox --schema`. Running it again upgrades
-- an existing outbox, and keeps its rows.
SET client_min_messages = warning;
BEGIN;
-- The last statement restores the search_path, because a migration may run this in its own transaction.
DO $$
BEGIN
    PERFORM pg_catalog.set_config('changeagent.search_path', pg_catalog.current_setting('search_path'), true);
    SET LOCAL search_path = pg_catalog, pg_temp;
END $$;
CREATE SCHEMA IF NOT EXISTS changeagent;

-- Inserts queue behind a request for an exclusive lock, so that request must not wait long. The first
-- lock blocks no insert, and may wait until PostgreSQL has cancelled an autovacuum.
--
-- The rest of this script must not wait for a lock of those who then queue for the outbox. Writers hold
-- last_value, skipped and published, so those are locked only if they need a change. Relays hold the views,
-- so those are locked first, by an ALTER that changes nothing: LOCK would include the catalogs that they read.
-- Relays open the views in either order, so an attempt can fail.
DO $$
DECLARE
    tables text := concat_ws(', ', to_regclass('changeagent.outbox'), to_regclass('changeagent.relay'),
                             to_regclass('changeagent.rejected'));
BEGIN
    IF tables <> '' THEN
        SET LOCAL lock_timeout = '5s';
        EXECUTE format('LOCK %s IN SHARE UPDATE EXCLUSIVE MODE', tables);
        SET LOCAL lock_timeout = '500ms';
        FOR attempt IN 1 .. 5 LOOP
            BEGIN
                ALTER VIEW IF EXISTS changeagent.tables RESET (check_option);
                ALTER VIEW IF EXISTS changeagent.unlisted RESET (check_option);
                ALTER VIEW IF EXISTS changeagent.triggers RESET (check_option);
                EXIT;
            EXCEPTION WHEN lock_not_available THEN
                IF attempt = 5 THEN
                    RAISE;
                END IF;
            END;
        END LOOP;
        EXECUTE format('LOCK %s', tables);
    END IF;
EXCEPTION WHEN lock_not_available THEN
    RAISE lock_not_available USING
        MESSAGE = 'another transaction is using the tables of the outbox, so nothing was changed',
        HINT = 'Run this again when that transaction has ended; pg_stat_activity shows it.';
END $$;

-- All limits are in one function, because PostgreSQL parses and plans each CHECK again for every INSERT.
-- It raises the error that separate constraints would: that of the first violated name in the alphabet.
--
-- The limits of the log are in bytes of UTF-8, whatever the encoding of the database. convert_to also
-- rejects text that has no UTF-8 form. A change has at most 64 headers, and the relay adds outbox-id. It
-- leaves out headers that are null.
CREATE OR REPLACE FUNCTION changeagent.check_row(type bigint, key text, removes boolean, tags text[],
        headers jsonb, ctype text, data text, data_bytes bytea) RETURNS boolean
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE AS $$
DECLARE
    tag pg_catalog.text;  -- see rights.sql
    violated pg_catalog.text COLLATE pg_catalog."C" := CASE
        WHEN octet_length(convert_to(ctype, 'UTF8')) > 128 THEN 'ctype_has_128_bytes'
        WHEN octet_length(data_bytes) > 1048576 THEN 'data_bytes_has_1_mib'
        WHEN octet_length(convert_to(data, 'UTF8')) > 1048576 THEN 'data_has_1_mib'
        WHEN data IS NOT NULL AND data_bytes IS NOT NULL THEN 'data_or_data_bytes'
        WHEN removes AND key IS NULL AND ctype IS DISTINCT FROM 'changeagent/order' THEN 'delete_needs_a_key'
        WHEN key = '' OR octet_length(convert_to(key, 'UTF8')) > 1024 THEN 'key_has_1_to_1024_bytes'
        WHEN cardinality(tags) > 64 OR array_ndims(tags) > 1 THEN 'tags_are_64_of_256_bytes'
        WHEN type < 0 THEN 'type_is_not_negative' END;
BEGIN
    IF headers <> '{}' THEN
        violated := least(violated, CASE
            WHEN headers ->> 'outbox-id' IS NOT NULL THEN 'header_outbox_id_is_reserved'
            WHEN jsonb_typeof(headers) <> 'object' THEN 'headers_are_an_object'
            WHEN jsonb_path_query_array(headers, 'strict $.* ? (@ != null)', '{}', true) -> 63 IS NOT NULL
                THEN 'headers_are_at_most_63'
            WHEN octet_length(convert_to(headers::pg_catalog.text, 'UTF8')) > 16000 THEN 'headers_have_16000_bytes'
            WHEN headers ->> 'changeagent-ttl' IS NULL THEN NULL
            WHEN headers ->> 'changeagent-ttl' !~ '^0*[1-9][0-9]{0,8}$' THEN 'ttl_is_1_to_315360000_seconds'
            WHEN (headers ->> 'changeagent-ttl')::int > 315360000 THEN 'ttl_is_1_to_315360000_seconds'
            WHEN key IS NULL OR removes THEN 'ttl_needs_a_written_key' END);
    END IF;
    FOREACH tag IN ARRAY tags LOOP
        CONTINUE WHEN octet_length(tag) BETWEEN 1 AND 256 AND tag !~ '[^ -~]';
        -- The control characters are U+0001 to U+001F and U+007F to U+009F.
        IF tag IS NULL OR octet_length(convert_to(tag, 'UTF8')) NOT BETWEEN 1 AND 256
                OR encode(convert_to(tag, 'UTF8'), 'hex') ~ '^(?:..)*(?:[01]|7f|c2[89])' THEN
            violated := least(violated, 'tags_are_64_of_256_bytes');
        END IF;
    END LOOP;
    IF violated IS NOT NULL THEN
        RAISE check_violation USING SCHEMA = 'changeagent', TABLE = 'outbox', CONSTRAINT = violated,
            MESSAGE = format('new row for relation "outbox" violates check constraint "%s"', violated);
    END IF;
    RETURN true;
END $$;

-- The relay depends on ids that are drawn one by one.
CREATE TABLE IF NOT EXISTS changeagent.outbox (
    xid        xid8 NOT NULL DEFAULT pg_current_xact_id(),
    id         bigint GENERATED ALWAYS AS IDENTITY (CACHE 1) PRIMARY KEY,
    type       bigint NOT NULL DEFAULT 0,
    key        text,
    delete     boolean NOT NULL DEFAULT false,
    tags       text[] NOT NULL DEFAULT '{}',
    headers    jsonb NOT NULL DEFAULT '{}',
    ctype      text,
    data       text,
    data_bytes bytea
);

-- This constraint replaces those of an older schema. It is NOT VALID so that rows that are already
-- waiting can neither delay an upgrade nor make it fail.
ALTER TABLE changeagent.outbox
    DROP CONSTRAINT IF EXISTS ctype_has_128_bytes,
    DROP CONSTRAINT IF EXISTS data_bytes_has_1_mib,
    DROP CONSTRAINT IF EXISTS data_has_1_mib,
    DROP CONSTRAINT IF EXISTS data_or_data_bytes,
    DROP CONSTRAINT IF EXISTS delete_needs_a_key,
    DROP CONSTRAINT IF EXISTS header_outbox_id_is_reserved,
    DROP CONSTRAINT IF EXISTS headers_are_an_object,
    DROP CONSTRAINT IF EXISTS headers_are_at_most_63,
    DROP CONSTRAINT IF EXISTS headers_have_16000_bytes,
    DROP CONSTRAINT IF EXISTS key_has_1_to_1024_bytes,
    DROP CONSTRAINT IF EXISTS tags_are_64_of_256_bytes,
    DROP CONSTRAINT IF EXISTS ttl_is_1_to_315360000_seconds,
    DROP CONSTRAINT IF EXISTS ttl_needs_a_written_key,
    DROP CONSTRAINT IF EXISTS type_is_not_negative,
    DROP CONSTRAINT IF EXISTS within_limits,
    ADD CONSTRAINT within_limits
        CHECK (changeagent.check_row(type, key, delete, tags, headers, ctype, data, data_bytes)) NOT VALID;

-- Users' grants, and the constraints in their copies of an older outbox, name this function.
CREATE OR REPLACE FUNCTION changeagent.tags_are_valid(tags text[]) RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    RETURN changeagent.check_row(0, NULL, false, tags, '{}', NULL, NULL, NULL);
EXCEPTION WHEN check_violation THEN
    RETURN false;
END $$;

-- The predicate is always true. It keeps the planner from scanning this whole index to find an id.
DO $$
BEGIN
    IF (SELECT indpred IS NULL FROM pg_index WHERE indexrelid = to_regclass('changeagent.outbox_transaction')) THEN
        DROP INDEX changeagent.outbox_transaction;
    END IF;
END $$;
CREATE INDEX IF NOT EXISTS outbox_transaction ON changeagent.outbox (xid, id) WHERE xid IS NOT NULL;

-- One row: the put that is under way. `unfinished` is a transaction of which some rows are sent.
CREATE TABLE IF NOT EXISTS changeagent.relay (
    only_row   boolean PRIMARY KEY DEFAULT true CHECK (only_row),
    txid       bytea NOT NULL DEFAULT '',
    born       bigint NOT NULL DEFAULT 0,
    ids        bigint[] NOT NULL DEFAULT '{}',
    unfinished xid8 NOT NULL DEFAULT '0'
);
INSERT INTO changeagent.relay DEFAULT VALUES ON CONFLICT DO NOTHING;
COMMENT ON TABLE changeagent.relay IS 'changeagent @VERSION@';  -- a node replaces only an older schema

-- `sent` is the cursor of the last put whose rows were deleted. If `lost` is not null, a restore or
-- failover of the cluster may have lost the changes after that id. The operator clears it.
ALTER TABLE changeagent.relay ADD COLUMN IF NOT EXISTS sent text, ADD COLUMN IF NOT EXISTS lost bigint;

-- `dropped` counts the orders of repairs that have failed, most recently with `drop_error`.
-- Of several active relays, only `comparer` compares tables. `identity` is that of the database in the
-- last report, by which the relay finds that report after the database has moved to another server.
ALTER TABLE changeagent.relay
    ADD COLUMN IF NOT EXISTS dropped bigint NOT NULL DEFAULT 0, ADD COLUMN IF NOT EXISTS drop_error text,
    ADD COLUMN IF NOT EXISTS comparer text, ADD COLUMN IF NOT EXISTS comparer_seen timestamptz,
    ADD COLUMN IF NOT EXISTS identity text;

-- The rows that a relay with --on-rejection park has set aside. A row is superseded once a later row
-- with its key has reached the log.
CREATE TABLE IF NOT EXISTS changeagent.rejected (
    LIKE changeagent.outbox,
    reason      text NOT NULL,
    rejected_at timestamptz NOT NULL DEFAULT now(),
    superseded  boolean NOT NULL DEFAULT false
);
-- The table has no key, because ids can repeat. If it is published, updates need an identity.
DO $$
BEGIN
    IF pg_get_replica_identity_index('changeagent.rejected') IS NULL THEN
        ALTER TABLE changeagent.rejected REPLICA IDENTITY FULL;
    END IF;
END $$;
CREATE INDEX IF NOT EXISTS rejected_key ON changeagent.rejected (key) WHERE NOT superseded;

-- After TRUNCATE ... RESTART IDENTITY the noted ids would name new rows, and a relay that starts then
-- would remove them as already sent.
CREATE OR REPLACE FUNCTION changeagent.forget_put() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
    UPDATE changeagent.relay SET ids = '{}', unfinished = '0' WHERE only_row;
    IF NOT FOUND AND row_security_active('changeagent.relay') THEN
        RAISE 'row-level security hides changeagent.relay from its owner; give the owner a policy';
    END IF;
    RETURN NULL;
END $$;
DROP TRIGGER IF EXISTS forget_put ON changeagent.outbox;
CREATE TRIGGER forget_put AFTER TRUNCATE ON changeagent.outbox EXECUTE FUNCTION changeagent.forget_put();
ALTER TABLE changeagent.outbox ENABLE ALWAYS TRIGGER forget_put;
