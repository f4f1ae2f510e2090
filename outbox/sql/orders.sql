-- How backfills and repairs write. An order is one row of the outbox, which the relay replaces with the present state
-- of some rows of a table. It is a deletion without a key, which the log refuses if it is sent as it is. A logical
-- subscriber may have a schema that refuses it too, so in a database with a publication it has a harmless key.

-- Orders `keys`. A key with `old_tags`, one on each line, is to be deleted under those: with `deletes` if it has no
-- row, and otherwise if its row has another tag.
--
-- With `first`, orders the rows from that bound up to `until`, apart from those with `keys`. A bound is empty at either
-- end of the table. A `count` of rows sets `until`; without one, the range is the rest of another order.
CREATE OR REPLACE FUNCTION changeagent.place_order(name text, expected text, keys text[], old_tags text[],
        deletes boolean, first text, count int, INOUT until text DEFAULT NULL, OUT id bigint) LANGUAGE plpgsql AS $$
DECLARE
    t changeagent.tables;
BEGIN
    PERFORM changeagent.check_caller();
    IF first IS NULL OR count IS NOT NULL THEN
        t := changeagent.open_table(name, nullif(expected, 'any'));
    END IF;
    IF count IS NOT NULL THEN
        EXECUTE format('SELECT changeagent.bound_of(ARRAY[%s]) FROM (SELECT %s FROM %s AS t WHERE %s '
                       'ORDER BY %2$s OFFSET $1 LIMIT 1) AS t', changeagent.list('t.%I::text', t.primary_key),
                       changeagent.list('t.%I', t.primary_key), t.rel,
                       changeagent.bound_sql(t.primary_key, '>=', first)) INTO until USING count;
    END IF;
    INSERT INTO changeagent.outbox (key, delete, ctype, data, headers)
    VALUES ((SELECT '.outbox-order' FROM pg_publication LIMIT 1), true, 'changeagent/order',
        (ARRAY[keys] || old_tags)::text, jsonb_strip_nulls(jsonb_build_object('outbox-repair', 'true', 'pattern', name,
            'deletes', deletes::text, 'first', first, 'until', until)));
    id := currval(pg_get_serial_sequence('changeagent.outbox', 'id'));  -- RETURNING would need a policy
END $$;

-- A condition for the row with the key `wanted.key`. If that was made from a row, a cast cannot fail.
-- value_of must not be in a subquery, which PostgreSQL runs only once for a table with one partition.
CREATE OR REPLACE FUNCTION changeagent.lookup_sql(t changeagent.tables, is_of_row boolean) RETURNS text
    LANGUAGE sql STABLE AS $$
    SELECT 'WHERE ' || string_agg(
        CASE WHEN is_of_row AND atttypid = ANY ('{int2,int4,int8,uuid}'::regtype[])
             THEN format('t.%I = %s::%s', attname, part, atttypid::regtype)
             ELSE format('t.%I = changeagent.value_of(%s, (NULL::%s).%1$I)', attname, part, t.rel) END, ' AND ')
    FROM pg_attribute, format('split_part(wanted.key, ''/'', %s)',
                              array_position(string_to_array(t.key, '/'), '{' || attname || '}')) AS part
    WHERE attrelid = t.rel AND attname = ANY (t.primary_key)
$$;

-- What an order writes. A row with `old_tags` is deleted under those, and one with `data` is then written. Each such
-- change has an id of its own. One put has at most 1,000 rows or 3 MiB, and the application's rows wait while they are
-- read. So if a range is too large or too slow, the last row has only the bound of the `rest`.
--
-- It takes the table as it is. An order that is resent after a restore of the cluster follows the rows that it has
-- corrected, so it must not fail because the table was published again, or the database has restarted.
CREATE OR REPLACE FUNCTION changeagent.read_order(terms jsonb, lists text[], is_careful boolean)
    RETURNS TABLE (key text, old_tags text, tag text, reals text, data bytea, rest text, deletion_id bigint, id bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    t changeagent.tables := changeagent.open_table(terms ->> 'pattern', 'any');
    ids regclass := pg_get_serial_sequence('changeagent.outbox', 'id');
    deletes boolean := terms ->> 'deletes';
    -- After unpublish, a key is kept only if another table has taken it over.
    source text := 'SELECT wanted.key, tag, NULL AS data, NULL AS reals FROM changeagent.published '
                   'WHERE $2 AND columns IS NOT NULL AND changeagent.overlap(pattern, wanted.key)';
    ends_at timestamptz := CASE WHEN terms ? 'first' THEN clock_timestamp() + '250 ms' END;
    room int := 3 << 20; count int := 0; size int; place text[];
    one_by_one refcursor;  -- FOR would read 50 rows ahead
BEGIN
    IF terms ? 'first' AND t.columns IS NULL THEN
        RETURN;
    ELSIF NOT deletes AND t.pattern IS NOT NULL AND t.columns IS NULL THEN
        RAISE 'the keys of % may have older values, but its table is unpublished; delete them with --repair', t.pattern;
    ELSIF terms ? 'first' THEN
        source := format($sql$SELECT key, NULL::text, tag, reals, convert_to(data, 'UTF8'), place
                              FROM (%s) AS found$sql$,
            changeagent.rows_sql(t, format('WHERE %s AND %s ORDER BY %s LIMIT 1001',
                changeagent.bound_sql(t.primary_key, '>=', terms ->> 'first'),
                changeagent.bound_sql(t.primary_key, '<', terms ->> 'until'),
                changeagent.list('t.%I', t.primary_key)), is_careful));
    ELSE
        IF t.columns IS NOT NULL THEN
            source := changeagent.rows_sql(t, changeagent.lookup_sql(t, NOT deletes), is_careful);
        END IF;
        source := format($sql$
            SELECT wanted.key, CASE WHEN CASE WHEN $2 THEN found.key IS NULL AND changeagent.overlap($3, wanted.key)
                                              ELSE tag <> old_tags END THEN old_tags END,
                tag, reals, CASE WHEN NOT $2 THEN convert_to(data, 'UTF8') END, NULL::text[]
            FROM unnest($1[1:1], $1[2:2]) AS wanted (key, old_tags)
                LEFT JOIN LATERAL (%s OFFSET 0) AS found ON found.key = wanted.key$sql$, source);
    END IF;
    OPEN one_by_one NO SCROLL FOR EXECUTE format('SELECT *, CASE WHEN old_tags IS NOT NULL THEN nextval($4) END, '
        'CASE WHEN data IS NOT NULL THEN nextval($4) END, coalesce(length(data), 0) + '
        'octet_length(concat(key, tag, reals)) '
        'FROM (%s OFFSET 0) AS found (key, old_tags, tag, reals, data, place)', source)
    USING lists, deletes, terms ->> 'pattern', ids;
    LOOP
        FETCH one_by_one INTO key, old_tags, tag, reals, data, place, deletion_id, id, size;
        EXIT WHEN NOT FOUND;
        room := room - size;
        IF count > 0 AND (count = 1000 OR room < 0 OR clock_timestamp() > ends_at) THEN
            RETURN QUERY SELECT NULL, NULL, NULL, NULL, NULL::bytea, changeagent.bound_of(place), 0::bigint, 0::bigint;
            EXIT;
        END IF;
        count := count + 1;
        RETURN NEXT;
    END LOOP;
    CLOSE one_by_one;
END $$;

-- The changes of an order, with null `data` for a deletion. `scanned` and `seen` are the relay's scan position
-- (database.h). It has the relay's rights, because row-level security may hide the outbox from the owner.
--
-- The relay calls this in the transaction that notes the order's put. So every earlier put has ended, no row leaves
-- the outbox meanwhile, and no later put begins before this one has ended. For any other write of one of these keys:
--   if it is in the log, read_order sees it, and repeats its value;
--   if it is in the outbox, the look that follows sees that, and leaves the key to it;
--   otherwise it is not committed yet, and follows in a later put.
CREATE OR REPLACE FUNCTION changeagent.expand(order_id bigint, scanned bigint, seen pg_snapshot)
    RETURNS TABLE (id bigint, key text, tags text[], reals text, data bytea)
    LANGUAGE plpgsql SET lock_timeout = 20 SET array_nulls = on AS $$
#variable_conflict use_column
DECLARE
    own changeagent.outbox; got record; is_careful boolean; keys text[]; untouched text[]; until text;
BEGIN
    SELECT * INTO STRICT own FROM changeagent.outbox WHERE id BETWEEN order_id AND order_id ORDER BY id LIMIT 1;
    FOREACH is_careful IN ARRAY '{false,true}'::boolean[] LOOP
        BEGIN
            SELECT array_agg(key) AS keys, array_agg(old_tags) AS old_tags, array_agg(tag) AS tags, min(rest) AS rest,
                array_agg(reals) AS reals, array_agg(data) AS data,
                array_agg(deletion_id) AS deletions, array_agg(id) AS ids
            INTO got FROM changeagent.read_order(own.headers, own.data::text[], is_careful);
            RAISE SQLSTATE 'CA000';  -- releases the table, so that a relay that hangs delays no migration
        EXCEPTION WHEN SQLSTATE 'CA000' THEN
            EXIT;
        WHEN data_exception OR program_limit_exceeded THEN
            IF is_careful THEN
                RAISE;
            END IF;
        END;
    END LOOP;
    -- These are the waiting rows of FIRST_ROWS in statements.h. IS TRUE makes the planner hash the keys.
    untouched := ARRAY(SELECT key FROM (
        SELECT key FROM changeagent.outbox WHERE id >= scanned
        UNION ALL SELECT key FROM changeagent.outbox WHERE id + 0 < scanned AND xid = ANY (ARRAY(
            SELECT x FROM pg_snapshot_xip(seen) AS x WHERE pg_visible_in_snapshot(x, pg_current_snapshot())))
        UNION ALL SELECT key FROM changeagent.outbox WHERE id + 0 < scanned AND xid >= pg_snapshot_xmax(seen)
        OFFSET 0) AS waiting WHERE (key IN (SELECT unnest(got.keys))) IS TRUE GROUP BY key);
    IF own.headers ? 'first' THEN
        keys := ARRAY(SELECT unnest(own.data::text[]));
        untouched := untouched || keys;
    END IF;
    -- A rest is waiting already if another relay has expanded this order, or if both were resent. It may begin later.
    IF own.headers ? 'first' AND got.rest IS NOT NULL THEN
        until := coalesce((SELECT headers ->> 'first' FROM changeagent.outbox WHERE id > order_id AND ctype = own.ctype
            AND headers - 'first' = own.headers - 'first' ORDER BY id LIMIT 1), own.headers ->> 'until');
        PERFORM changeagent.place_order(own.headers ->> 'pattern', NULL, keys, NULL, NULL, got.rest, NULL, until)
        WHERE until IS DISTINCT FROM got.rest;
    END IF;
    RETURN QUERY SELECT CASE WHEN writes = 1 THEN id ELSE deletion_id END, key,
        CASE WHEN writes = 1 THEN ARRAY[tag] ELSE string_to_array(old_tags, chr(10)) END,
        CASE WHEN writes = 1 THEN reals END, CASE WHEN writes = 1 THEN data END
    FROM (SELECT *, generate_series(num_nulls(old_tags), num_nonnulls(data)) AS writes
          FROM (SELECT unnest(got.keys) AS key, unnest(got.old_tags) AS old_tags, unnest(got.tags) AS tag,
                       unnest(got.reals) AS reals, unnest(got.data) AS data, unnest(got.deletions) AS deletion_id,
                       unnest(got.ids) AS id) AS found
          WHERE key IS NOT NULL AND key NOT IN (SELECT unnest(untouched))) AS changes;
END $$;

-- An upgrade replaces the functions with which repairs wrote each row to the outbox.
DO $$
DECLARE
    former oid := to_regproc('changeagent.resend');
    held record;
BEGIN
    FOR held IN SELECT grantee::regrole, is_grantable FROM pg_proc, aclexplode(proacl)
            WHERE oid = former AND grantee NOT IN (0, proowner) LOOP
        EXECUTE format('GRANT EXECUTE ON FUNCTION changeagent.place_order, changeagent.read_order, '
                       'changeagent.note_successor TO %s %s',
                       held.grantee, CASE WHEN held.is_grantable THEN 'WITH GRANT OPTION' END);
    END LOOP;
    DROP FUNCTION IF EXISTS changeagent.reserve, changeagent.resend, changeagent.lock_relays,
        changeagent.address_sql(text, text[]);
END $$;
