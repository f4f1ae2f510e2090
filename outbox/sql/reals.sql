-- The header outbox-reals, which names the fields of a row that look like integers, but whose columns can have
-- fractions. Asking the catalog for each row would be slow, so the trigger gets those columns as two arguments.

-- Returns those arguments: a list of the floating-point columns, and one of the numeric ones without a precision
-- that are not in the primary key. Returns null if both are empty.
CREATE OR REPLACE FUNCTION changeagent.real_columns(rel regclass, columns text[]) RETURNS text[]
    LANGUAGE plpgsql STABLE STRICT SET jit = off AS $$
BEGIN
    RETURN (
        WITH RECURSIVE typed (name, type, modifier) AS (
            SELECT attname::text COLLATE "C", atttypid, atttypmod FROM pg_attribute
            WHERE attrelid = rel AND attname = ANY (columns)
            UNION ALL
            SELECT name, typbasetype, typtypmod FROM typed JOIN pg_type AS t ON t.oid = type AND typtype = 'd')
        SELECT ARRAY[coalesce(array_agg(name ORDER BY name) FILTER (WHERE type <> 'numeric'::regtype), '{}')::text,
                     coalesce(array_agg(name ORDER BY name) FILTER (WHERE type = 'numeric'::regtype), '{}')::text]
        FROM typed WHERE type IN ('float4'::regtype, 'float8'::regtype) OR type = 'numeric'::regtype AND modifier < 0
            AND name <> ALL (ARRAY(SELECT attname FROM pg_index JOIN pg_attribute ON attrelid = indrelid
                                   WHERE indrelid = rel AND indisprimary AND attnum = ANY (indkey[0:indnkeyatts - 1])))
        HAVING count(*) > 0);
END $$;

-- Returns the header as a JSON array, or null if it would be empty or too long. A numeric that a double could round
-- is left out.
CREATE OR REPLACE FUNCTION changeagent.whole_reals(item jsonb, floats text[], numerics text[]) RETURNS text
    LANGUAGE plpgsql STABLE STRICT AS $$
DECLARE
    name pg_catalog.text;  -- see rights.sql
    names pg_catalog.text[];
BEGIN
    FOREACH name IN ARRAY floats || numerics LOOP
        IF jsonb_typeof(item -> name) = 'number' AND strpos(item ->> name, '.') = 0
                AND (name = ANY (floats) OR length(ltrim(item ->> name, '-')) <= 15) THEN
            names := array_append(names, name);
        END IF;
    END LOOP;
    name := to_json(names);
    RETURN CASE WHEN octet_length(convert_to(to_json(name)::pg_catalog.text, 'UTF8')) <= 15000 THEN name END;
END $$;

-- Returns the arguments of the trigger that writes the rows of a pattern.
CREATE OR REPLACE FUNCTION changeagent.trigger_arguments(pattern text, rel regclass) RETURNS text[]
    LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT changeagent.arguments_of(tgargs) FROM pg_trigger
            WHERE tgrelid = rel AND tgname = changeagent.trigger_name(pattern));
END $$;

CREATE OR REPLACE FUNCTION changeagent.has_stale_reals(pattern text, rel regclass, columns text[]) RETURNS boolean
    LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN columns IS NOT NULL AND nullif((changeagent.trigger_arguments(pattern, rel))[8:9], '{}')
        IS DISTINCT FROM changeagent.real_columns(rel, columns);
END $$;

-- Replaces the triggers of a pattern. `arguments` are their first seven.
CREATE OR REPLACE FUNCTION changeagent.create_triggers(rel regclass, arguments text[], is_tracked boolean)
    RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    trigger name := changeagent.trigger_name(arguments[1]);
    reals text[] := changeagent.real_columns(rel, arguments[5]::text[]);
    for_replicas text;
BEGIN
    IF is_tracked OR reals IS NOT NULL THEN
        arguments := arguments || CASE WHEN is_tracked THEN 'tracked' ELSE '' END || reals;
    END IF;
    SELECT string_agg(format('ALTER TABLE %s ENABLE ALWAYS TRIGGER %I;', tgrelid::regclass, tgname), '') INTO for_replicas
    FROM pg_trigger WHERE tgname IN (trigger, trigger || '_truncate') AND tgenabled = 'A'
        AND tgrelid IN (SELECT rel UNION SELECT relid FROM pg_partition_tree(rel));
    PERFORM changeagent.drop_triggers(trigger);
    EXECUTE format('CREATE TRIGGER %1$s AFTER INSERT OR UPDATE OR DELETE ON %2$s FOR EACH ROW EXECUTE FUNCTION %3$s;'
                   'CREATE TRIGGER %1$s_truncate BEFORE TRUNCATE ON %2$s EXECUTE FUNCTION %3$s', trigger, rel,
                   format('changeagent.capture(%s)', changeagent.list('%L', arguments)))
        || concat(';', for_replicas);
END $$;

-- Gives the triggers the present lists if theirs are stale. It waits at most as briefly as track_migration, and returns
-- false if the table is in use, or the caller does not own it.
CREATE OR REPLACE FUNCTION changeagent.refresh_reals(name text, may_wait boolean) RETURNS boolean LANGUAGE plpgsql
    SET jit = off SET lock_timeout = '100ms' AS $$
DECLARE
    t record;
BEGIN
    FOR t IN SELECT rel, arguments FROM changeagent.tables, changeagent.trigger_arguments(name, rel) AS arguments
            WHERE pattern = name AND broken IS NULL AND changeagent.has_stale_reals(name, rel, columns) LOOP
        BEGIN
            EXECUTE format('LOCK ONLY %1$s %2$s; LOCK %1$s NOWAIT', t.rel, CASE WHEN NOT may_wait THEN 'NOWAIT' END);
            PERFORM changeagent.create_triggers(t.rel, t.arguments[0:6], (t.arguments[7] = 'tracked') IS TRUE);
        EXCEPTION WHEN lock_not_available OR insufficient_privilege THEN
            RETURN false;
        END;
    END LOOP;
    RETURN true;
END $$;

-- For the tables that an earlier release has published. The relay takes care of a tracked one, once it is not in use.
-- It waits only for its first lock, so it cannot be part of a deadlock that fails the application.
CREATE OR REPLACE FUNCTION changeagent.add_reals() RETURNS void LANGUAGE plpgsql SET jit = off AS $$
DECLARE
    t record;
    may_wait boolean := true;
BEGIN
    FOR t IN SELECT pattern, rel FROM changeagent.tables
            WHERE broken IS NULL AND changeagent.has_stale_reals(pattern, rel, columns) LOOP
        PERFORM changeagent.lock_published();
        IF changeagent.is_tracked(t.pattern) THEN
            UPDATE changeagent.tracked SET asked_for = NULL WHERE pattern = t.pattern;
        ELSIF changeagent.refresh_reals(t.pattern, may_wait) THEN
            may_wait := false;
            PERFORM changeagent.repair(t.pattern, delete => 0);
        ELSE
            RAISE WARNING 'the table % is in use or has another owner, so its whole numbers still count as integers', t.rel
                USING HINT = 'Run this again, or call changeagent.publish for it, which waits for its lock.';
        END IF;
    END LOOP;
END $$;
