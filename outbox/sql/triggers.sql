-- The list of published tables, and the triggers that belong to it. Each has the whole definition of a
-- table, because a transaction with an old snapshot sees only the trigger, and so does a dump without data.

-- A published table owns the keys that match its pattern, such as store/*/customer/*. It is found by the
-- name of its trigger, which survives a rename and a dump.
CREATE TABLE IF NOT EXISTS changeagent.published (
    pattern     text PRIMARY KEY,
    trigger     name NOT NULL,
    table_name  text NOT NULL,                  -- with its schema, at the time of publish
    key         text NOT NULL,                  -- the templates
    tag         text NOT NULL,
    primary_key text[] NOT NULL,
    columns     text[],                         -- null after unpublish
    backfills   boolean NOT NULL DEFAULT true,  -- the relay has yet to add the absent keys
    -- The last finished comparison: its start, the number of keys that differed, and what it compared.
    compared_at timestamptz,
    differences bigint,
    compared_fingerprint text,
    compared_history     text
);

-- The first two say which run of the database was found equal to the log, and which has a successor. The
-- others are the last call of changeagent.repair, whose `outcome` is null until the relay has answered.
DO $$
BEGIN  -- see the locks in outbox.sql
    IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'changeagent.published'::regclass
                   AND attname = 'outcome') THEN
        ALTER TABLE changeagent.published
            ADD COLUMN IF NOT EXISTS equal_in text,  -- the run of the database, a slash, and the table's oid
            ADD COLUMN IF NOT EXISTS equal_history text,  -- see note_successor; a rename would stop logical subscribers
            ADD COLUMN IF NOT EXISTS asked_at timestamptz,
            ADD COLUMN IF NOT EXISTS may_delete bigint,
            ADD COLUMN IF NOT EXISTS outcome text;
    END IF;
END $$;

CREATE OR REPLACE FUNCTION changeagent.trigger_name(pattern text) RETURNS name LANGUAGE sql STABLE AS $$
    SELECT ('changeagent_' || left(encode(sha256(convert_to(pattern, 'UTF8')), 'hex'), 12))::name
$$;

-- Turns pg_trigger.tgargs into what the trigger gets as TG_ARGV.
CREATE OR REPLACE FUNCTION changeagent.arguments_of(stored bytea, OUT arguments text[]) LANGUAGE plpgsql STABLE AS $$
DECLARE
    size int;
BEGIN
    FOR n IN 0 .. 9 LOOP
        size := position(decode('00', 'hex') IN stored) - 1;
        EXIT WHEN size < 0;
        arguments[n] := convert_from(substr(stored, 1, size), getdatabaseencoding());
        stored := substr(stored, size + 2);
    END LOOP;
END $$;

-- Returns the row that publish has written for a trigger with these arguments, or null if they are invalid.
CREATE OR REPLACE FUNCTION changeagent.definition(arguments text[]) RETURNS changeagent.published
    LANGUAGE plpgsql STABLE AS $$
DECLARE
    p changeagent.published;
    names text[];
BEGIN
    names := ARRAY(SELECT '{' || name || '}' FROM unnest(arguments[3]::text[]) AS name);
    SELECT arguments[0], changeagent.trigger_name(arguments[0]), arguments[6], format(arguments[1], VARIADIC names),
        format(arguments[2], VARIADIC names), arguments[5]::text[], arguments[4]::text[], true
    INTO p.pattern, p.trigger, p.table_name, p.key, p.tag, p.primary_key, p.columns, p.backfills;
    RETURN CASE WHEN cardinality(parse_ident(p.table_name)) = 2 THEN p END;
EXCEPTION WHEN data_exception THEN
    RETURN NULL;
END $$;

-- After pg_restore --no-acl, and until this schema is applied again, every role may execute our functions.
CREATE OR REPLACE FUNCTION changeagent.is_open() RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT has_function_privilege('public', to_regproc('changeagent.capture'), 'EXECUTE')
$$;

-- While the functions are open, any role that may create triggers on a table can attach ours. Returns true
-- if the trigger is the one that `listed` describes, or no other role than the owner may create one there.
-- Returns null if the table is not visibly the owner's.
CREATE OR REPLACE FUNCTION changeagent.is_trusted(rel regclass, arguments text[], listed changeagent.published)
    RETURNS boolean LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    is_owned boolean;
BEGIN
    SELECT pg_has_role(relowner, proowner, 'MEMBER') INTO is_owned FROM pg_class AS c, pg_proc AS p
    WHERE c.oid = rel AND p.oid = 'changeagent.capture'::regproc;
    IF is_owned IS NOT TRUE THEN  -- a partition may have another owner, or be newer than the snapshot
        RETURN CASE WHEN pg_partition_root(rel) <> rel
                    THEN changeagent.is_trusted(pg_partition_root(rel), arguments, listed) END;
    END IF;
    BEGIN
        IF arguments[6] = listed.table_name AND arguments[5]::text[] = listed.primary_key
                AND arguments[4]::text[] = listed.columns AND strpos(arguments[1] || arguments[2], '{') = 0
                AND arguments[2] = changeagent.format_of(listed.tag, arguments[3]::text[])
                AND arguments[1] = changeagent.format_of(listed.key, arguments[3]::text[]) THEN
            RETURN true;
        END IF;
    EXCEPTION WHEN data_exception THEN
    END;
    RETURN NOT EXISTS (
        SELECT FROM pg_class, aclexplode(relacl) WHERE privilege_type = 'TRIGGER' AND grantee <> relowner
            AND oid = ANY (ARRAY(SELECT pg_partition_ancestors(rel)) || rel));
END $$;

-- Our triggers, without those that other roles have put on their own tables. A published table that has
-- got another owner is known by its name.
CREATE OR REPLACE VIEW changeagent.triggers AS
SELECT t.oid, t.xmin AS version, tgrelid::regclass AS rel, tgname, replace(tgname, '_truncate', '') AS trigger,
    tgparentid = 0 AS is_root, tgenabled, tgargs,
    NOT (SELECT changeagent.is_open())
        OR changeagent.is_trusted(tgrelid, changeagent.arguments_of(tgargs), p) IS NOT FALSE AS is_trusted
FROM pg_trigger AS t JOIN pg_proc AS f ON f.oid = tgfoid
    LEFT JOIN changeagent.published AS p ON p.trigger = replace(tgname, '_truncate', '')
WHERE tgfoid = (SELECT to_regproc('changeagent.capture')) AND EXISTS (
    SELECT FROM pg_class AS c WHERE c.oid = ANY (ARRAY[tgrelid, pg_partition_root(tgrelid)]) AND relpersistence <> 't'
        AND (pg_has_role(relowner, proowner, 'MEMBER')
             OR parse_ident(format('%s.%I', relnamespace::regnamespace, relname)) = parse_ident(table_name)) OFFSET 0);

-- The tables that have triggers, but no row in changeagent.published, as after a dump without data.
CREATE OR REPLACE VIEW changeagent.unlisted AS
SELECT (array_agg(found ORDER BY oid))[1] AS definition, bool_and(is_trusted) AS is_trusted
FROM (SELECT oid, trigger, is_trusted, changeagent.definition(changeagent.arguments_of(tgargs)) AS found
      FROM changeagent.triggers WHERE is_root AND trigger NOT IN (SELECT trigger FROM changeagent.published) OFFSET 0) AS t
WHERE (found).trigger = trigger GROUP BY trigger;

GRANT SELECT ON changeagent.triggers, changeagent.unlisted TO PUBLIC;

-- Adds what a dump without data or grants has left out.
CREATE OR REPLACE FUNCTION changeagent.complete_restore() RETURNS void LANGUAGE sql SET jit = off AS $$
    SELECT changeagent.share_last_id();
    INSERT INTO changeagent.published SELECT (definition).* FROM changeagent.unlisted WHERE is_trusted
    ON CONFLICT DO NOTHING
$$;

-- DROP TRIGGER locks the partitions before their table, and writers lock them in the opposite order.
CREATE OR REPLACE FUNCTION changeagent.drop_triggers(trigger name) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    command text;
BEGIN
    FOR command IN SELECT format('LOCK %s; DROP TRIGGER %I ON %1$s', rel, tgname) FROM changeagent.triggers AS t
            WHERE t.trigger = drop_triggers.trigger AND is_root LOOP
        EXECUTE command;
    END LOOP;
END $$;

-- Once the functions are closed, every trigger is trusted. So check them here if the functions are open,
-- or may have been closed by a release that lacks this check, and therefore lacks changeagent.repair. A trigger
-- on the table of another role counts too, because capture cannot see the owner of a table that is newer than
-- the transaction's snapshot.
DO $$
DECLARE
    t record;
BEGIN
    FOR t IN SELECT found.tgname, tgrelid::regclass AS rel
            FROM pg_trigger AS found JOIN pg_class AS c ON c.oid = tgrelid AND relpersistence <> 't'
                LEFT JOIN changeagent.triggers AS ours ON ours.oid = found.oid
                LEFT JOIN changeagent.published AS p USING (trigger)
            WHERE (changeagent.is_open() OR to_regproc('changeagent.repair') IS NULL)
                AND tgfoid = to_regproc('changeagent.capture') AND tgparentid = 0 AND (ours.oid IS NULL
                    OR NOT changeagent.is_trusted(tgrelid, changeagent.arguments_of(found.tgargs), p)) LOOP
        RAISE 'another role than the owner may have created the trigger % on %, so nothing was changed', t.tgname, t.rel
            USING HINT = 'Drop the trigger, or call changeagent.publish for that table with its tag and a list of '
                'columns. Then run this again.';
    END LOOP;
END $$;
