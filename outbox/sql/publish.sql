-- The list of published tables, and the functions that users call to change it.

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

CREATE OR REPLACE FUNCTION changeagent.pattern_of(template text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT regexp_replace(template, '[{][^/]+[}]', '*', 'g')
$$;

CREATE OR REPLACE FUNCTION changeagent.named_in(VARIADIC templates text[]) RETURNS text[] LANGUAGE sql STABLE AS $$
    SELECT ARRAY(SELECT DISTINCT name[1]
                 FROM unnest(templates) AS template, regexp_matches(template, '[{]([^/]+)[}]', 'g') AS name ORDER BY 1)
$$;

CREATE OR REPLACE FUNCTION changeagent.format_of(template text, named text[]) RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
    FOR n IN 1 .. cardinality(named) LOOP
        template := replace(template, '{' || named[n] || '}', '%' || n || '$s');
    END LOOP;
    RETURN template;
END $$;

-- Returns true if a key can match both patterns. A key is a pattern too.
CREATE OR REPLACE FUNCTION changeagent.overlap(one text, other text) RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
    SELECT bool_and(a || b IS NOT NULL AND (a = b OR '*' IN (a, b)))
    FROM unnest(string_to_array(one, '/'), string_to_array(other, '/')) AS parts (a, b)
$$;

-- Returns the primary key of a table, and what prevents publishing it, if anything. The functions that
-- read it also run its casts, so their owner must have no right that the table's owner lacks.
CREATE OR REPLACE FUNCTION changeagent.examine(rel regclass, OUT primary_key text[], OUT obstacle text)
    LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    is_immediate boolean;
    is_plain boolean;
BEGIN
    SELECT array_agg(attname ORDER BY n), bool_and(indimmediate),
           bool_and(opcnamespace = 'pg_catalog'::regnamespace AND NOT indisexclusion AND opcname <> 'jsonb_ops'
                    AND typcategory NOT IN ('A', 'C') AND (typtype, typcategory) <> ('d', 'E'))
    INTO primary_key, is_immediate, is_plain
    FROM pg_index CROSS JOIN unnest(indkey::int2[], indclass::oid[]) WITH ORDINALITY AS parts (number, class, n)
        JOIN pg_attribute ON attrelid = rel AND attnum = number
        JOIN pg_opclass ON pg_opclass.oid = class JOIN pg_type ON pg_type.oid = atttypid
    WHERE indrelid = rel AND indisprimary;

    SELECT CASE
        WHEN relkind NOT IN ('r', 'p') OR relpersistence = 't' OR relnamespace = pronamespace
            THEN 'it is not a permanent table of the application; publish the table that holds the data'
        WHEN primary_key IS NULL THEN 'it has no primary key; add one'
        WHEN NOT is_immediate THEN 'its primary key is deferrable; replace it by one that is not'
        WHEN NOT is_plain THEN 'its primary key has an array, a composite, JSON or the type of an extension; '
            'use types such as bigint, uuid or text'
        WHEN relkind = 'r' AND EXISTS (SELECT FROM pg_inherits WHERE inhparent = rel)
            THEN 'other tables inherit from it; publish each of those, or use declarative partitioning'
        WHEN NOT pg_has_role(relowner, proowner, 'MEMBER') OR NOT has_table_privilege(proowner, rel, 'SELECT')
                OR NOT has_schema_privilege(proowner, pronamespace, 'USAGE')
                OR NOT has_table_privilege(proowner, 'changeagent.outbox', 'INSERT')
                OR NOT has_table_privilege(proowner, 'changeagent.skipped', 'INSERT')
            THEN format('its owner must own our functions, and be able to write our tables; as a superuser, run '
                        'SELECT changeagent.set_owner(%L)', relowner::regrole)
        WHEN relrowsecurity AND NOT (rolsuper OR rolbypassrls)
                AND (relforcerowsecurity OR NOT pg_has_role(proowner, relowner, 'USAGE'))
            THEN format('row-level security hides its rows from %I; use NO FORCE ROW LEVEL SECURITY, or give '
                        'that role BYPASSRLS', rolname) END
    INTO obstacle FROM pg_class, pg_proc JOIN pg_roles ON pg_roles.oid = proowner
    WHERE pg_class.oid = rel AND pg_proc.oid = to_regproc('changeagent.capture');
END $$;

-- `server` changes with a restart, restore or failover of the database. The fingerprint also changes with
-- what in the catalog can change rows without the trigger: a rewrite, a partition, a column, the label of
-- an enum, or a trigger or grant that was missing for a while. It only says that a comparison is due.
CREATE OR REPLACE VIEW changeagent.tables AS
SELECT pattern, rel, table_name, key, tag, columns, examined.primary_key, backfills,
    CASE WHEN columns IS NULL THEN NULL
         WHEN rel IS NULL THEN 'the table or its trigger was dropped; call changeagent.publish or unpublish'
         WHEN count > 2 THEN 'a copy of the table has its triggers; drop the copy, or call changeagent.publish again'
         WHEN rel <> (SELECT c.oid FROM parse_ident(table_name) AS name, pg_class AS c, pg_namespace AS n
                      WHERE (nspname, relname, relnamespace) = (name[1], name[2], n.oid) AND relkind IN ('r', 'p'))
             THEN 'another table has taken its name; call changeagent.publish for the right one'
         WHEN obstacle IS NOT NULL THEN obstacle
         WHEN count < 2 OR NOT is_enabled THEN 'a trigger is disabled or missing; call changeagent.publish again'
         WHEN present < cardinality(columns)
             THEN 'a published column was renamed or dropped; call changeagent.publish with the new columns'
         WHEN NOT examined.primary_key <@ p.primary_key
             THEN 'its primary key has changed; call changeagent.publish again' END AS broken,
    skipped, skipped OR compared_fingerprint IS DISTINCT FROM fingerprint AS due,
    compared_at, differences, compared_history, server, fingerprint
FROM changeagent.published AS p
LEFT JOIN (SELECT replace(tgname, '_truncate', '') AS trigger,
               (min(tgrelid) FILTER (WHERE tgparentid = 0))::regclass AS rel,
               bool_and(tgenabled IN ('A', 'O')) AS is_enabled, count(*) FILTER (WHERE tgparentid = 0),
               string_agg(concat_ws('.', t.oid, t.xmin, pg_relation_filenode(tgrelid)), ' ' ORDER BY t.oid) AS files
           FROM pg_trigger AS t WHERE tgfoid = (SELECT to_regproc('changeagent.capture')) GROUP BY 1) AS triggers
    ON triggers.trigger = p.trigger,
changeagent.examine(rel) AS examined,
LATERAL (SELECT count(*) AS present, string_agg(concat(a.xmin, ARRAY(
             SELECT enumlabel FROM pg_enum WHERE enumtypid = atttypid ORDER BY 1)), ' ' ORDER BY attnum) AS versions
         FROM pg_attribute AS a WHERE attrelid = rel AND attname = ANY (columns)) AS attributes,
LATERAL (SELECT (max(seen_at) > coalesce(compared_at, '-infinity')) IS TRUE AS skipped
         FROM changeagent.skipped AS s WHERE s.pattern = p.pattern) AS writes,
concat_ws('.', (1000000 * extract(epoch FROM pg_postmaster_start_time()))::bigint,
          pg_relation_filenode(to_regclass('changeagent.outbox'))) AS server,
hashtextextended(concat_ws(' ', server, files, versions, examined.primary_key,
                           (SELECT xmin FROM pg_class WHERE oid = to_regclass('changeagent.outbox'))), 0) AS hash,
to_hex(hash) AS fingerprint;

-- Fails if a policy keeps the trigger from inserting into our tables, as the application's writes would.
CREATE OR REPLACE FUNCTION changeagent.check_inserts() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO changeagent.skipped (id, pattern, reason) OVERRIDING SYSTEM VALUE VALUES (-1, '', '');
    INSERT INTO changeagent.outbox (key, tags, data) VALUES ('a', '{a}', '{}');
    RAISE SQLSTATE 'CA000';  -- undoes both
EXCEPTION
    WHEN SQLSTATE 'CA000' THEN
    WHEN insufficient_privilege THEN
        RAISE insufficient_privilege USING MESSAGE = format('%I cannot publish: %s', current_user, SQLERRM),
            HINT = 'Give the role BYPASSRLS, or a policy with USING (true) on each table of the schema changeagent.';
END $$;

CREATE OR REPLACE FUNCTION changeagent.check_templates(rel regclass, key text, tag text, columns text[])
    RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    word text := '[A-Za-z0-9_][A-Za-z0-9_.:@+-]*';
    part text := format('(%s|[{][^/{}]+[}])', word);
    primary_key text[] := (changeagent.examine(rel)).primary_key;
    name text;
    other record;
BEGIN
    IF (key ~ format('^%s(/%s)+$', word, part) AND length(changeagent.pattern_of(key)) <= 256) IS NOT TRUE THEN
        RAISE 'the key % is not a valid template', quote_nullable(key) USING HINT = 'Begin with a word, separate '
            'words and columns by slashes, and use at most 256 characters: shop/{tenant}/price/{id}';
    ELSIF tag !~ format('^%s(/%1$s)*$', part) OR length(changeagent.pattern_of(tag)) > 256 THEN
        RAISE 'the tag % is not a valid template', quote_literal(tag)
            USING HINT = 'Separate words and columns by slashes, and use at most 256 characters: {tenant}/prices';
    END IF;
    FOR other IN SELECT t.pattern, t.rel FROM changeagent.tables AS t, changeagent.pattern_of($2) AS wanted
            WHERE t.columns IS NOT NULL AND changeagent.overlap(t.pattern, wanted)
                AND (t.pattern <> wanted OR (t.rel <> $1 AND t.table_name <> $1::text)) LOOP
        RAISE 'these keys can collide with %, which belongs to %', other.pattern, coalesce(other.rel::text, 'no table')
            USING HINT = 'Use another word in the template. Only if it replaces that pattern, unpublish that first.';
    END LOOP;
    FOR name IN SELECT unnest(columns) EXCEPT SELECT unnest(changeagent.columns_of(rel)) LOOP
        RAISE '% has no stored column "%"', rel, name
            USING HINT = format('Give templates and a list of columns that choose from %s.', changeagent.columns_of(rel));
    END LOOP;
    IF NOT primary_key <@ changeagent.named_in(key) THEN
        RAISE 'the key must contain the whole primary key of %', rel
            USING HINT = format('Use %s in the template.', changeagent.list('{%s}', primary_key));
    END IF;
END $$;

-- A trigger does not see virtual generated columns.
CREATE OR REPLACE FUNCTION changeagent.columns_of(rel regclass) RETURNS text[] LANGUAGE sql STABLE AS $$
    SELECT array_agg(attname::text ORDER BY attnum) FROM pg_attribute
    WHERE attrelid = rel AND attnum > 0 AND NOT attisdropped AND attgenerated <> 'v'
$$;

CREATE OR REPLACE FUNCTION changeagent.drop_triggers(trigger name) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    command text;
BEGIN
    FOR command IN SELECT format('DROP TRIGGER %I ON %s', tgname, tgrelid::regclass) FROM pg_trigger
            WHERE tgname IN (trigger, trigger || '_truncate') AND tgparentid = 0 LOOP
        EXECUTE command;
    END LOOP;
END $$;

-- Without `columns`, the first call takes all columns, and a later one keeps them. The same holds for
-- `tag`, whose default is the key up to its last word.
CREATE OR REPLACE FUNCTION changeagent.publish(rel regclass, key text, columns text[] DEFAULT NULL,
        tag text DEFAULT NULL) RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
DECLARE
    pattern text := changeagent.pattern_of(key);
    trigger name := 'changeagent_' || left(encode(sha256(convert_to(pattern, 'UTF8')), 'hex'), 12);
    last_columns text := '(/[{][^/]+[}])+$';
    default_tag text := regexp_replace(key, last_columns, '');
    own_tag text;
    examined record := changeagent.examine(rel);
    earlier record;
    named text[];
    summary text;
    for_replicas text;
BEGIN
    IF examined.obstacle IS NOT NULL THEN
        RAISE '% cannot be published: %', rel, examined.obstacle;
    END IF;
    PERFORM pg_advisory_xact_lock(1667785063, 3);
    SELECT * INTO earlier FROM changeagent.tables AS t WHERE t.pattern = pattern;
    IF earlier.columns IS NOT NULL THEN
        own_tag := nullif(earlier.tag, regexp_replace(earlier.key, last_columns, ''));
    END IF;
    tag := coalesce(tag, own_tag, default_tag);
    named := changeagent.named_in(key, tag);
    columns := ARRAY(SELECT DISTINCT unnest(named || coalesce(columns, earlier.columns, changeagent.columns_of(rel)))
                     COLLATE "C" ORDER BY 1);
    PERFORM changeagent.check_templates(rel, key, tag, columns), changeagent.check_inserts();
    summary := format('%s has the tag %s and the columns %s', pattern, tag, array_to_string(columns, ', '))
        || concat((SELECT '; the table is also published as ' || string_agg(t.pattern, ' and ')
                   FROM changeagent.tables AS t WHERE t.rel = rel AND t.pattern <> pattern));
    IF (earlier.key, earlier.tag, earlier.columns) = (key, tag, columns) AND earlier.broken IS NULL THEN
        RETURN summary || '; nothing has changed';
    END IF;
    -- A row that is written before the repair would never be deleted under its old tag.
    IF earlier.columns IS NOT NULL AND tag <> earlier.tag
            AND changeagent.named_in(earlier.tag) <@ changeagent.columns_of(rel)
            AND (own_tag IS NOT NULL OR tag <> default_tag) THEN
        RAISE 'the tag of % cannot change, because readers of % would keep old rows', pattern, earlier.tag USING HINT =
            'Use another word in the key. Or call changeagent.unpublish, delete the keys with --repair, and publish.';
    END IF;

    SELECT string_agg(format('ALTER TABLE %s ENABLE ALWAYS TRIGGER %I;', rel, tgname), '') INTO for_replicas
    FROM pg_trigger WHERE tgrelid = rel AND starts_with(tgname, trigger) AND tgenabled = 'A';
    PERFORM changeagent.drop_triggers(trigger);
    EXECUTE format('CREATE TRIGGER %1$s AFTER INSERT OR UPDATE OR DELETE ON %2$s FOR EACH ROW EXECUTE FUNCTION %3$s;'
                   'CREATE TRIGGER %1$s_truncate BEFORE TRUNCATE ON %2$s EXECUTE FUNCTION %3$s', trigger, rel,
                   format('changeagent.capture(%L, %L, %L, %L, %L, %L, %L)', pattern, changeagent.format_of(key, named),
                          changeagent.format_of(tag, named), named, columns, examined.primary_key, rel))
        || concat(';', for_replicas);
    PERFORM changeagent.fix_currency() WHERE NOT EXISTS (TABLE changeagent.published);
    DELETE FROM changeagent.published AS p WHERE p.pattern = pattern;
    INSERT INTO changeagent.published
    VALUES (pattern, trigger, rel, key, tag, examined.primary_key, columns, coalesce(earlier.backfills, true));
    RETURN summary || CASE WHEN earlier.pattern IS NULL THEN '; the relay adds the existing rows'
                           ELSE '; the existing rows need changeagent-outbox --repair' END;
END $$;

-- `what` is a table, a template or a pattern. The keys stay in the log until a repair deletes them.
CREATE OR REPLACE FUNCTION changeagent.unpublish(what text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    patterns text[];
BEGIN
    PERFORM pg_advisory_xact_lock(1667785063, 3);
    SELECT array_agg(pattern) INTO patterns FROM changeagent.tables
    WHERE CASE WHEN strpos(what, '/') > 0 THEN pattern = changeagent.pattern_of(what)
               WHEN rel IS NULL THEN table_name IN (what, quote_ident(current_schema) || '.' || what)
               ELSE rel = to_regclass(what) END;
    IF patterns IS NULL AND strpos(what, '/') = 0 AND to_regclass(what) IS NOT NULL THEN
        RETURN what || ' is not published';
    ELSIF patterns IS NULL THEN
        RAISE '% is not published', what USING HINT = 'The view changeagent.tables lists the tables and patterns.';
    END IF;
    PERFORM changeagent.drop_triggers(trigger) FROM changeagent.published WHERE pattern = ANY (patterns);
    UPDATE changeagent.published SET columns = NULL, compared_at = NULL, differences = NULL
    WHERE pattern = ANY (patterns);
    RETURN format('the keys of %s stay in the log until changeagent-outbox --repair deletes them',
                  array_to_string(patterns, ' and '));
END $$;
