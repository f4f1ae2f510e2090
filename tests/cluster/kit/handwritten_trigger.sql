-- The trigger that the manual of 1.2.0 recommends, which must keep working.
CREATE FUNCTION publish_price() RETURNS trigger LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    IF TG_OP = 'TRUNCATE' THEN
        EXECUTE $sql$INSERT INTO changeagent.outbox (key, tags, delete)
            SELECT 'price/' || id, '{acme/prices}', true FROM $sql$ || TG_RELID::regclass;
        RETURN NULL;
    END IF;
    -- A DELETE or a new primary key removes the old key, unless the same statement gave it to another row.
    IF TG_OP = 'DELETE' OR old.id <> new.id THEN
        INSERT INTO changeagent.outbox (key, tags, delete) SELECT 'price/' || old.id, '{acme/prices}', true
        WHERE NOT EXISTS (SELECT FROM price WHERE id = old.id);
    END IF;
    IF TG_OP <> 'DELETE' THEN
        INSERT INTO changeagent.outbox (key, tags, data)
        VALUES ('price/' || new.id, '{acme/prices}', to_jsonb(new)::text);
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER publish AFTER INSERT OR UPDATE OR DELETE ON price FOR EACH ROW EXECUTE FUNCTION publish_price();
CREATE TRIGGER publish_truncate BEFORE TRUNCATE ON price EXECUTE FUNCTION publish_price();

UPDATE price SET id = id;                             -- publishes the rows that are there already
