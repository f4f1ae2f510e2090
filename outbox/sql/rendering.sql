-- How a row of a published table becomes a key, a tag and a value. An `item` is a JSON object with the
-- published columns of a row, and its `address` is the pair of its key and its tag.

-- Formats each name, and joins the results with commas.
CREATE OR REPLACE FUNCTION changeagent.list(form text, names text[]) RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
    FOR n IN 1 .. cardinality(names) LOOP
        names[n] := format(form, names[n]);
    END LOOP;
    RETURN array_to_string(names, ', ');
END $$;

-- Returns the item of a row. It lacks each column that does not exist, or has no form as JSON in UTF-8.
CREATE OR REPLACE FUNCTION changeagent.render(source anyelement, columns text[]) RETURNS jsonb
    LANGUAGE plpgsql STABLE STRICT AS $$
DECLARE
    item pg_catalog.jsonb;  -- see rights.sql
    name pg_catalog.text;
BEGIN
    -- Rendering all of a small row is cheaper than planning a statement that names its columns.
    IF cardinality(columns) > 1 AND pg_column_size(source) < 2000 AND getdatabaseencoding() = 'UTF8' THEN
        item := to_jsonb(source);
        IF item - columns = '{}' THEN
            RETURN item;
        END IF;
        RETURN item - ARRAY(SELECT jsonb_object_keys(item - columns));
    END IF;
    EXECUTE format('SELECT to_jsonb(chosen.*) FROM (SELECT %s FROM (SELECT (whole).* '
                   'FROM (SELECT $1 OFFSET 0) AS one (whole)) AS "all columns") AS chosen',
                   changeagent.list('%I', columns)) INTO item USING source;
    PERFORM convert_to(item::pg_catalog.text, 'UTF8');
    RETURN item;
EXCEPTION WHEN OTHERS THEN
    item := '{}';
    IF cardinality(columns) > 1 THEN
        FOREACH name IN ARRAY columns LOOP
            item := item || changeagent.render(source, ARRAY[name]);
        END LOOP;
    END IF;
    RETURN item;
END $$;

-- Percent-encodes a value, so that it cannot reach into another tenant's prefix.
CREATE OR REPLACE FUNCTION changeagent.encoded(value text) RETURNS text LANGUAGE plpgsql STABLE STRICT AS $$
DECLARE
    utf8 bytea := convert_to(left(value, 1025), 'UTF8');  -- a longer one fits into no key either
    result text := '';
BEGIN
    FOR n IN 0 .. length(utf8) - 1 LOOP
        result := result || CASE WHEN chr(least(get_byte(utf8, n), 127)) ~ '[A-Za-z0-9_.:@+-]'
            THEN chr(get_byte(utf8, n)) ELSE '%' || upper(encode(substr(utf8, n + 1, 1), 'hex')) END;
    END LOOP;
    RETURN CASE WHEN result = '' THEN '%' ELSE regexp_replace(result, '^[.]', '%2E') END;
END $$;

-- A column as a part of a key or tag, or null. PostgreSQL inlines this function.
CREATE OR REPLACE FUNCTION changeagent.part_of(item jsonb, name text) RETURNS text LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN jsonb_typeof(item -> name) = 'number' OR item ->> name !~ '^$|^[.]|[^A-Za-z0-9_.:@+-]'
                THEN item ->> name ELSE changeagent.encoded(item ->> name) END
$$;

-- The inverse of part_of. `value` must be null, and gives the type. It stays null if `part` is not valid.
CREATE OR REPLACE FUNCTION changeagent.value_of(part text, INOUT value anyelement) LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF strpos(part COLLATE "C", '%') > 0 THEN
        SELECT convert_from(coalesce(string_agg(
            coalesce(decode(piece[1], 'hex'), convert_to(piece[2], 'UTF8')), '' ORDER BY n), ''), 'UTF8')
        INTO part FROM regexp_matches(part COLLATE "C", '%(..)|([^%]+)', 'g') WITH ORDINALITY AS pieces (piece, n);
    END IF;
    value := part;
EXCEPTION WHEN data_exception OR integrity_constraint_violation THEN
END $$;

-- A format is a template in which %1$s stands for the first of the `named` columns, and so on. A row
-- has no address if one of them is null.
CREATE OR REPLACE FUNCTION changeagent.address_of(item jsonb, key_format text, tag_format text, named text[])
    RETURNS text[] LANGUAGE plpgsql STABLE STRICT AS $$
DECLARE
    name pg_catalog.text;  -- see rights.sql
    parts pg_catalog.text[];
BEGIN
    FOREACH name IN ARRAY named LOOP
        parts := array_append(parts, changeagent.part_of(item, name));
    END LOOP;
    RETURN CASE WHEN num_nulls(VARIADIC parts) = 0
                THEN ARRAY[format(key_format, VARIADIC parts), format(tag_format, VARIADIC parts)] END;
END $$;

-- One half of address_of as an expression over `item`, for statements that read many rows. The `plain` columns need
-- no encoding, and are taken from the array `plain`, which is faster.
CREATE OR REPLACE FUNCTION changeagent.address_sql(form text, named text[], plain text[]) RETURNS text
    LANGUAGE sql STABLE AS $$
    SELECT format(quote_literal(form) || '::text', VARIADIC ARRAY(
        SELECT format(''' || %s || ''', coalesce('plain[' || array_position(plain, name) || ']',
                                                 format('changeagent.part_of(item, %L)', name)))
        FROM unnest(named) AS name))
$$;

CREATE OR REPLACE FUNCTION changeagent.fits(key text, tag text, data text) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT octet_length(key) <= 1024 AND octet_length(tag) <= 256
        AND (data IS NULL OR octet_length(convert_to(data, 'UTF8')) <= 1048576)
$$;
