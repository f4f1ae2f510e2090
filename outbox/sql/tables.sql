-- The view changeagent.tables, which says what state each published table is in.

-- Returns the primary key of a table, and what prevents publishing it, if anything. The functions that
-- read it also run its casts, so their owner must have no right that the table's owner lacks.
CREATE OR REPLACE FUNCTION changeagent.examine(rel regclass, OUT primary_key text[], OUT obstacle text)
    LANGUAGE plpgsql STABLE STRICT AS $$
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
        WHEN NOT pg_has_role(relowner, proowner, 'MEMBER') OR NOT has_schema_privilege(proowner, pronamespace, 'USAGE')
                OR NOT has_table_privilege(proowner, 'changeagent.outbox', 'INSERT')
                OR NOT has_table_privilege(proowner, 'changeagent.skipped', 'INSERT')
            THEN format('its owner must own our functions, and be able to write our tables; as a superuser, run '
                        'SELECT changeagent.set_owner(%L)', relowner::regrole)
        WHEN NOT has_table_privilege(proowner, rel, 'SELECT')
            THEN format('our functions cannot read it; run GRANT SELECT ON %s TO %I', rel, rolname)
        WHEN NOT has_schema_privilege(proowner, relnamespace, 'USAGE')
            THEN format('our functions cannot read it; run GRANT USAGE ON SCHEMA %s TO %I',
                        relnamespace::regnamespace, rolname)
        WHEN relrowsecurity AND NOT (rolsuper OR rolbypassrls)
                AND (relforcerowsecurity OR NOT pg_has_role(proowner, relowner, 'USAGE'))
            THEN format('row-level security hides its rows from %I; call changeagent.set_owner with a separate '
                        'role that has BYPASSRLS, as docs/postgresql.md shows', rolname) END
    INTO obstacle FROM pg_class, pg_proc JOIN pg_roles ON pg_roles.oid = proowner
    WHERE pg_class.oid = rel AND pg_proc.oid = to_regproc('changeagent.capture');
END $$;

-- Returns the types of these columns, and all that they are made of.
CREATE OR REPLACE FUNCTION changeagent.types_of(rel regclass, columns text[]) RETURNS oid[]
    LANGUAGE plpgsql STABLE SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN ARRAY(WITH RECURSIVE used (type) AS (
        SELECT atttypid FROM pg_attribute WHERE attrelid = rel AND attname = ANY (columns)
        UNION
        SELECT part FROM used JOIN pg_type AS t ON t.oid = type, unnest(ARRAY[typelem, typbasetype]
            || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0)
            || ARRAY(SELECT rngsubtype FROM pg_range WHERE rngtypid = t.oid)) AS part WHERE part <> 0)
    TABLE used);
END $$;

-- Returns the labels of enums and the fields of composites that can appear in the values of these columns.
CREATE OR REPLACE FUNCTION changeagent.labels_of(rel regclass, columns text[]) RETURNS text
    LANGUAGE plpgsql STABLE SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN (SELECT string_agg(concat(
                ARRAY(SELECT enumlabel FROM pg_enum AS e WHERE enumtypid = t.oid ORDER BY e.oid),
                ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = typrelid ORDER BY attnum)), '' ORDER BY t.oid)
            FROM unnest(changeagent.types_of(rel, columns)) AS type JOIN pg_type AS t ON t.oid = type);
END $$;

-- `server` names the run of the database. No restart, restore, promotion or copy keeps it, because each has
-- another postmaster, database or file of the outbox. The crash of a backend keeps it, but empties the
-- unlogged tables, so those never repair themselves.
--
-- The fingerprint also changes with what in the catalog can change rows without the trigger: a rewrite, a
-- partition, a column, a label, or a trigger or grant that was missing for a while. It says that a comparison
-- is due. It includes the time of a request for a repair, so that no older comparison can answer that.
--
-- `tracking` is 'due' while track_migration has work, and 'waiting' while that needs an equal comparison first.
-- The relay sees a request in both cases, and so calls begin_comparison.
--
-- The view must gain no column, or the --schema of 1.5.0 could not replace it. So while tracking is due, the
-- fingerprint says that, and `repair` has the other states.
CREATE OR REPLACE VIEW changeagent.tables AS
WITH subscribed AS (  -- early versions of PostgreSQL 13 let only a superuser read pg_subscription.oid
    SELECT srrelid FROM pg_subscription_rel, pg_stat_subscription AS named, pg_subscription AS s
    WHERE subid = srsubid AND s.subname = named.subname AND subenabled)
SELECT pattern, rel, table_name, key, tag, columns, examined.primary_key, backfills,
    CASE WHEN columns IS NULL OR stopped IS NOT NULL THEN stopped
         WHEN tracking = 'due' AND wanted_columns <> columns THEN NULL
         WHEN present < cardinality(columns) OR NOT columns <@ wanted_columns
             THEN 'a published column was renamed or dropped; call changeagent.publish with the new columns'
         WHEN (wanted).numbered_in <> identity THEN tracking  -- a repair could publish a hidden column
         WHEN NOT examined.primary_key <@ p.primary_key
             THEN 'its primary key has changed; call changeagent.publish again' END AS broken,
    skipped, skipped OR compared_fingerprint IS DISTINCT FROM fingerprint AS due,
    compared_at, differences, compared_history, server,
    CASE WHEN tracking = 'due' THEN 'due ' || fingerprint ELSE fingerprint END AS fingerprint,
    CASE WHEN tracking = 'due' OR asked_at IS NOT NULL AND outcome IS NULL THEN 'waiting'
         WHEN tracking <> 'current' THEN tracking
         WHEN stopped IS NULL AND changeagent.has_stale_reals(pattern, rel, columns)
             THEN 'refused: untracked migration: its trigger does not know which columns can have fractions; call '
                  'changeagent.publish again'
         WHEN asked_at IS NOT NULL THEN outcome END AS repair,
    asked_at, may_delete, repairs_itself, CASE WHEN equal_history = server THEN 'superseded' END AS equal_history
FROM (TABLE changeagent.published UNION ALL SELECT (definition).* FROM changeagent.unlisted) AS p
LEFT JOIN (SELECT trigger, (min(rel) FILTER (WHERE is_root))::regclass AS rel,
               bool_and(tgenabled IN ('A', 'O')) AS is_enabled, count(*) FILTER (WHERE is_root),
               bool_or(tgenabled <> 'A' AND tgname = trigger
                       AND ARRAY[rel, pg_partition_root(rel)]::oid[] && ARRAY(TABLE subscribed)) AS misses_subscription,
               bool_and((SELECT relpersistence = 'p' FROM pg_class AS c WHERE c.oid = rel)) AS is_logged,
               string_agg(concat_ws('.', oid, version, pg_relation_filenode(rel)), ' ' ORDER BY oid) AS files
           FROM changeagent.triggers GROUP BY 1) AS triggers ON triggers.trigger = p.trigger,
changeagent.examine(rel) AS examined,
LATERAL (SELECT count(*) AS present, string_agg(a.xmin::text, ' ' ORDER BY attnum) AS versions,
             bool_or(atttypid >= 16384) AS has_own_types  -- the built-in ones have lower oids
         FROM pg_attribute AS a WHERE attrelid = rel AND attname = ANY (columns)) AS attributes,
LATERAL (SELECT (max(seen_at) > coalesce(compared_at, '-infinity')) IS TRUE AS skipped
         FROM changeagent.skipped AS s WHERE s.pattern = p.pattern) AS writes,
concat_ws('.', (1000000 * extract(epoch FROM pg_postmaster_start_time()))::bigint,
          (SELECT oid FROM pg_database WHERE datname = current_database()),
          pg_relation_filenode(to_regclass('changeagent.outbox'))) AS server,
-- The rest is nested, because more items in the outer FROM would multiply the time for planning.
LATERAL (SELECT *,
    CASE WHEN (noted).pattern IS NULL OR columns IS NULL THEN NULL
         WHEN stopped IS NOT NULL THEN 'refused: untracked migration: ' || stopped
         WHEN wanted_columns IS NULL THEN 'current'
         WHEN (noted).failed_fingerprint = 'due ' || fingerprint
             THEN format('failed: untracked migration: %s; call changeagent.publish with the new columns, and repair',
                         (noted).failure)
         WHEN (wanted).numbered_in <> identity
             THEN 'refused: untracked migration: a column may have been renamed before the relay has seen it in '
                  'this run of the database; call changeagent.publish with the new columns'
         WHEN (wanted).asked_for IS NOT DISTINCT FROM (noted).asked_for OR repairs_itself
             OR backfills AND (noted).numbered_in = identity THEN 'due'
         WHEN columns <@ wanted_columns AND compared_fingerprint IS DISTINCT FROM fingerprint THEN 'waiting'
         ELSE 'refused: untracked migration: the table is not known to have been equal to the log, which may have the '
              'last copy of a row; if this is the right database, run changeagent-outbox --repair' END AS tracking
    FROM (SELECT *, to_hex(hashtextextended(concat_ws(' ', server, files, versions, examined.primary_key,
        extract(epoch FROM asked_at), wanted_columns, (wanted).numbered, (wanted).asked_for,
        CASE WHEN has_own_types THEN changeagent.labels_of(rel, columns) END,
        (SELECT xmin FROM pg_class WHERE oid = to_regclass('changeagent.outbox'))), 0)) AS fingerprint
    FROM (SELECT identity,
        CASE WHEN columns IS NULL THEN NULL
             WHEN rel IS NULL THEN 'the table or its trigger was dropped; call changeagent.publish or unpublish'
             WHEN (SELECT bool_or(NOT is_trusted) FROM changeagent.triggers AS t
                   WHERE t.rel = triggers.rel AND t.trigger = p.trigger)
                 THEN 'another role than the owner may have created its trigger; call changeagent.publish '
                      'with its tag and a list of columns, or unpublish'
             WHEN count > 2
                 THEN 'a copy of the table has its triggers; drop the copy, or call changeagent.publish again'
             WHEN rel <> (SELECT c.oid FROM parse_ident(table_name) AS name, pg_class AS c, pg_namespace AS n
                          WHERE (nspname, relname, relnamespace) = (name[1], name[2], n.oid) AND relkind IN ('r', 'p'))
                 THEN 'another table has taken its name; call changeagent.publish for the right one'
             WHEN obstacle IS NOT NULL THEN obstacle
             WHEN count < 2 OR NOT is_enabled THEN 'a trigger is disabled or missing; call changeagent.publish again'
             WHEN misses_subscription THEN format('its triggers miss the writes of a subscription; run ALTER TABLE %s '
                 'ENABLE ALWAYS TRIGGER %2$I, ENABLE ALWAYS TRIGGER %2$s_truncate', rel, p.trigger COLLATE "default")
        END AS stopped,
        CASE WHEN columns IS NULL THEN split_part(equal_in, '/', 1) = server
             ELSE equal_in = identity AND count = 2 AND is_enabled AND is_logged END IS TRUE
            AND equal_history IS DISTINCT FROM server AS repairs_itself,
        (SELECT t FROM changeagent.tracked AS t WHERE t.pattern = p.pattern AND new_columns IS NOT NULL) AS noted
    FROM concat(server, '/', rel::oid) AS identity OFFSET 0) AS facts,
    changeagent.migrated(noted, key, tag, columns, rel, identity) OFFSET 0) AS hashed OFFSET 0) AS state;
