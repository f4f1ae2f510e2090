-- How backfills and repairs write. An order is one row of the outbox, which the relay replaces with the present state
-- of some rows of a table. It is a deletion without a key, which the log refuses if it is sent as it is. A logical
-- subscriber may have a schema that refuses it too, so in a database with a publication it has a harmless key.

-- Orders `keys`. A key with `old_tags`, one on each line, is to be deleted under those: with `deletes` if it has no
-- row, and otherwise if its row has another tag.
--
-- With a `count`, orders that many rows from the bound `first` on, apart from those with `keys`. Then `until` is the
-- next `first`. A bound is empty at either end of the table.
CREATE OR REPLACE FUNCTION changeagent.place_order(name text, expected text, keys text[], old_tags text[],
        deletes boolean, first text, count int, OUT id bigint, OUT until text) LANGUAGE plpgsql AS $$
DECLARE
    t changeagent.tables := changeagent.open_table(name, expected);
BEGIN
    IF count IS NOT NULL THEN
        EXECUTE format('SELECT changeagent.bound_of(ARRAY[%s]) FROM (SELECT %s FROM %s AS t WHERE %s '
                       'ORDER BY %2$s OFFSET $1 LIMIT 1) AS t', changeagent.list('t.%I::text', t.primary_key),
                       changeagent.list('t.%I', t.primary_key), t.rel,
                       changeagent.bound_sql(t.primary_key, '>=', first)) INTO until USING count;
    END IF;
    SET LOCAL synchronous_commit = off;  -- the relay's own commit follows before anything is sent
    INSERT INTO changeagent.outbox (key, delete, ctype, data, headers)
    VALUES ((SELECT '.outbox-order' FROM pg_publication LIMIT 1), true, 'changeagent/order',
        (ARRAY[keys] || old_tags)::text, jsonb_strip_nulls(jsonb_build_object('outbox-repair', 'true', 'pattern', name,
            'expected', expected, 'deletes', deletes::text, 'first', first, 'until', until)))
    RETURNING outbox.id INTO id;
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

-- What an order writes. A row with `old_tags` is deleted under those, and one with `data` is then written.
-- One put has at most 1,000 of them or 3 MiB, and the application's rows wait while they are read. So if a range is
-- too large or too slow, the last row has only the bound of the `rest`.
CREATE OR REPLACE FUNCTION changeagent.ordered_rows(terms jsonb, lists text[], is_careful boolean)
    RETURNS TABLE (key text, old_tags text, tag text, reals text, data bytea, rest text) LANGUAGE plpgsql AS $$
DECLARE
    t changeagent.tables := changeagent.open_table(terms ->> 'pattern', terms ->> 'expected');
    deletes boolean := terms ->> 'deletes';
    -- After unpublish, a key is kept only if another table has taken it over.
    source text := 'SELECT wanted.key, tag, NULL AS data, NULL AS reals FROM changeagent.published '
                   'WHERE $2 AND columns IS NOT NULL AND changeagent.overlap(pattern, wanted.key)';
    ends_at timestamptz := CASE WHEN terms ? 'first' THEN clock_timestamp() + '250 ms' END;
    room int := 3 << 20; count int := 0; place text[];
BEGIN
    IF terms ? 'first' THEN
        source := format($sql$SELECT key, NULL, tag, reals, convert_to(data, 'UTF8'), place FROM (%s) AS found$sql$,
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
                tag, reals, CASE WHEN NOT $2 THEN convert_to(data, 'UTF8') END, NULL
            FROM unnest($1[1:1], $1[2:2]) AS wanted (key, old_tags)
                LEFT JOIN LATERAL (%s OFFSET 0) AS found ON found.key = wanted.key$sql$, source);
    END IF;
    FOR key, old_tags, tag, reals, data, place IN EXECUTE source USING lists, deletes, t.pattern LOOP
        room := room - coalesce(length(data), 0) - coalesce(octet_length(reals), 0);
        IF count > 0 AND (count = 1000 OR room < 0 OR clock_timestamp() > ends_at) THEN
            RETURN QUERY SELECT NULL, NULL, NULL, NULL, NULL::bytea, changeagent.bound_of(place);
            RETURN;
        END IF;
        count := count + 1;
        room := room - coalesce(octet_length(key) + octet_length(tag), 0);
        RETURN NEXT;
    END LOOP;
END $$;

-- The changes of an order, each with an id of its own, and with null `data` for a deletion. `scanned` and `seen` are
-- the relay's scan position (database.h). If the order is too large, and `continues`, the rest becomes another order.
--
-- The relay calls this in the transaction that notes the order's put. So every earlier put has ended, no row leaves
-- the outbox meanwhile, and no later put begins before this one has ended. For any other write of one of these keys:
--   if it is in the log, ordered_rows sees it, and repeats its value;
--   if it is in the outbox, the look that follows sees that, and leaves the key to it;
--   otherwise it is not committed yet, and follows in a later put.
CREATE OR REPLACE FUNCTION changeagent.expand(order_id bigint, scanned bigint, seen pg_snapshot, continues boolean)
    RETURNS TABLE (id bigint, key text, tags text[], reals text, data bytea)
    LANGUAGE plpgsql SET lock_timeout = 20 SET array_nulls = on AS $$
#variable_conflict use_column
DECLARE
    ids regclass := pg_get_serial_sequence('changeagent.outbox', 'id');
    own changeagent.outbox;
    is_careful boolean; rest_bound text; keys text[]; all_old_tags text[]; all_tags text[]; all_reals text[];
    all_data bytea[]; untouched text[];
BEGIN
    PERFORM changeagent.check_caller();
    SELECT * INTO STRICT own FROM changeagent.outbox WHERE id BETWEEN order_id AND order_id ORDER BY id LIMIT 1;
    FOREACH is_careful IN ARRAY '{false,true}'::boolean[] LOOP
        BEGIN
            SELECT array_agg(key), array_agg(old_tags), array_agg(tag), array_agg(reals), array_agg(data), min(rest)
            INTO keys, all_old_tags, all_tags, all_reals, all_data, rest_bound
            FROM changeagent.ordered_rows(own.headers, own.data::text[], is_careful);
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
        OFFSET 0) AS waiting WHERE (key IN (SELECT unnest(keys))) IS TRUE GROUP BY key);
    IF own.headers ? 'first' THEN
        untouched := untouched || ARRAY(SELECT unnest(own.data::text[]));
    END IF;
    IF continues AND rest_bound IS NOT NULL THEN
        INSERT INTO changeagent.outbox (key, delete, ctype, data, headers)
        VALUES (own.key, true, own.ctype, own.data, own.headers || jsonb_build_object('first', rest_bound));
    END IF;
    RETURN QUERY SELECT nextval(ids), key,
        CASE WHEN writes = 1 THEN ARRAY[tag] ELSE string_to_array(old_tags, chr(10)) END,
        CASE WHEN writes = 1 THEN reals END, CASE WHEN writes = 1 THEN data END
    FROM (SELECT *, generate_series(num_nulls(old_tags), num_nonnulls(data)) AS writes
          FROM (SELECT unnest(keys) AS key, unnest(all_old_tags) AS old_tags, unnest(all_tags) AS tag,
                       unnest(all_reals) AS reals, unnest(all_data) AS data) AS found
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
        EXECUTE format('GRANT EXECUTE ON FUNCTION changeagent.place_order, changeagent.expand TO %s %s',
                       held.grantee, CASE WHEN held.is_grantable THEN 'WITH GRANT OPTION' END);
    END LOOP;
    DROP FUNCTION IF EXISTS changeagent.reserve, changeagent.resend, changeagent.lock_relays,
        changeagent.address_sql(text, text[]);
END $$;
