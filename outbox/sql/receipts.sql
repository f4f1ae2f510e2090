-- Returns a key that reaches the readers of a table's tag after all that this transaction has written so far, and
-- expires after a minute. `parts` are the values of the columns in the template of that tag, in its order.
CREATE OR REPLACE FUNCTION changeagent.receipt(rel regclass, VARIADIC parts text[] DEFAULT '{}') RETURNS text
    LANGUAGE plpgsql AS $$
DECLARE
    t record; tags text[]; word text; key text; templates text;
BEGIN
    PERFORM changeagent.check_caller();
    FOR t IN SELECT pattern, tag, string_to_array(changeagent.pattern_of(tag), '*') AS pieces
            FROM changeagent.published JOIN pg_trigger ON tgname = trigger WHERE tgrelid = rel ORDER BY pattern LOOP
        templates := concat_ws(' or ', templates, t.tag);
        CONTINUE WHEN cardinality(t.pieces) <> cardinality(parts) + 1 OR array_position(parts, NULL) IS NOT NULL;
        word := coalesce(word, split_part(t.pattern, '/', 1));
        tags := tags || (SELECT string_agg(concat(piece, changeagent.encoded(part)), '' ORDER BY n)
                         FROM unnest(t.pieces, parts) WITH ORDINALITY AS pairs (piece, part, n));
    END LOOP;
    IF templates IS NULL THEN
        RAISE '% is not published', coalesce(rel::text, 'null') USING HINT = 'The view changeagent.tables lists the tables.';
    ELSIF tags IS NULL THEN
        RAISE 'a receipt for % needs one value, not null, for each column in %', rel, templates
            USING HINT = 'Pass them as text, as in receipt(''price'', ''acme'').';
    END IF;
    key := word || '/.receipt/' || gen_random_uuid();
    INSERT INTO changeagent.outbox (key, tags, headers)
    VALUES (key, ARRAY(SELECT DISTINCT unnest(tags)), '{"changeagent-ttl": "60", "outbox-receipt": "true"}');
    RETURN key;
END $$;
