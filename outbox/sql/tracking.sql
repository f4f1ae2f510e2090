-- Tables whose migrations need no call of publish and repair. changeagent.track_columns is a standing request,
-- which the relay carries out under the same proof as a single one, and which never allows a deletion. The
-- view changeagent.tables decides when; see docs/internals/tables-and-following.md.
--
-- Nothing here may depend on a table or view of 1.4.0, which pg_restore --clean of its dumps must be able to drop.

-- What is known of the columns of each table that is or was tracked.
CREATE TABLE IF NOT EXISTS changeagent.tracked (
    pattern     text PRIMARY KEY,
    new_columns boolean,  -- null if the tracking has ended
    hidden      text[],   -- the names that are never published, also those of dropped columns
    dropped     text[],   -- the published names that no column has at present
    numbered    text[],   -- see numbered_columns
    numbered_in text,     -- where those numbers hold; like published.equal_in
    asked_for   text,     -- versions_of at the last request for a repair; null if another is needed
    failure     text,     -- why tracking has failed for the table with this fingerprint
    failed_fingerprint text
);

CREATE OR REPLACE FUNCTION changeagent.has_tracking_trigger(name text) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT EXISTS (SELECT FROM changeagent.triggers
                   WHERE trigger = changeagent.trigger_name(name) AND (changeagent.arguments_of(tgargs))[7] = 'tracked')
$$;

-- An earlier release has published or restored these tables, without noting which columns the owner hides.
UPDATE changeagent.tracked SET new_columns = NULL
WHERE new_columns IS NOT NULL AND NOT changeagent.has_tracking_trigger(pattern);

CREATE OR REPLACE FUNCTION changeagent.is_tracked(name text) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT EXISTS (SELECT FROM changeagent.tracked WHERE pattern = name AND new_columns IS NOT NULL)
$$;

-- Returns those of these names whose column was renamed since the relay has looked. The trigger calls it for each
-- row. Unlike a query of pg_attribute, pg_identify_object_as_address also sees what is newer than the snapshot.
CREATE OR REPLACE FUNCTION changeagent.renamed_among(columns text[], name text, rel regclass, OUT renamed text[])
    LANGUAGE plpgsql STABLE AS $$
DECLARE
    old_names text[];
    root oid;
    present text;
BEGIN
    renamed := '{}';
    SELECT numbered, split_part(numbered_in, '/', 2) INTO old_names, root
    FROM changeagent.tracked WHERE pattern = name AND new_columns IS NOT NULL;
    IF root IS DISTINCT FROM rel THEN
        IF (root IN (SELECT pg_partition_ancestors(rel))) IS NOT TRUE THEN
            RETURN;  -- a dump changes the numbers
        END IF;
    END IF;
    FOR n IN 1 .. cardinality(old_names) LOOP
        CONTINUE WHEN (old_names[n] = ANY (columns)) IS NOT TRUE;
        present := (pg_identify_object_as_address('pg_class'::regclass, root, n)).object_names[3];
        IF present <> old_names[n] AND NOT starts_with(present, '........pg.dropped.') THEN
            renamed := renamed || old_names[n];
        END IF;
    END LOOP;
    -- A table from a dump can get its old oid. It is another table if the number of a dropped column is in use.
    IF renamed <> '{}' THEN
        IF EXISTS (SELECT FROM unnest(changeagent.numbered_columns(root), old_names) WITH ORDINALITY AS c (new, old, n)
                   WHERE c.new IS NOT NULL AND c.old IS NULL AND c.n <= cardinality(old_names)) THEN
            renamed := '{}';
        END IF;
    END IF;
END $$;

-- Returns the names of the stored columns by their number, with a null for each other one.
CREATE OR REPLACE FUNCTION changeagent.numbered_columns(rel regclass) RETURNS text[] LANGUAGE sql STABLE AS $$
    SELECT array_agg(CASE WHEN NOT attisdropped AND attgenerated <> 'v' THEN attname::text END ORDER BY attnum)
    FROM pg_attribute WHERE attrelid = rel AND attnum > 0
$$;

-- Returns the names that are not among `others`, in the order of changeagent.published.columns.
CREATE OR REPLACE FUNCTION changeagent.without(names text[], others text[]) RETURNS text[] LANGUAGE sql IMMUTABLE AS $$
    SELECT ARRAY(SELECT DISTINCT name COLLATE "C" FROM unnest(names) AS name
                 WHERE name IS NOT NULL AND array_position(others, name) IS NULL ORDER BY 1)
$$;

-- Returns a text that changes whenever a migration may have changed the values of these columns.
CREATE OR REPLACE FUNCTION changeagent.versions_of(rel regclass, columns text[]) RETURNS text
    LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT concat(array_agg(attname || ' ' || xmin ORDER BY attnum),
                          CASE WHEN bool_or(atttypid >= 16384) THEN changeagent.labels_of(rel, columns) END)
            FROM pg_attribute WHERE attrelid = rel AND attname = ANY (columns));
END $$;

-- `renamed` maps old names to new ones. A name that would be syntax in a template is left out.
CREATE OR REPLACE FUNCTION changeagent.rename_in(template text, renamed jsonb) RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT string_agg(CASE WHEN name !~ '[/{}]' THEN '{' || name || '}' ELSE part END, '/' ORDER BY n)
    FROM unnest(string_to_array(template, '/')) WITH ORDINALITY AS parts (part, n),
        jsonb_extract_path_text(renamed, substring(part FROM '^[{](.*)[}]$')) AS name
$$;

-- Changes the templates, the columns and the row `p` of a tracked table to what they should be after the migrations
-- so far. Returns nulls if they are so already. `identity` is the present counterpart of numbered_in, which stays
-- behind if the row cannot be derived.
CREATE OR REPLACE FUNCTION changeagent.migrated(p changeagent.tracked, key text, tag text, columns text[], rel regclass,
        identity text, OUT wanted changeagent.tracked, OUT wanted_key text, OUT wanted_tag text, OUT wanted_columns text[])
    LANGUAGE plpgsql STABLE STRICT AS $$
DECLARE
    names text[] := changeagent.numbered_columns(rel);
    old_names text[] := p.numbered;
    known text[] := array_remove(p.numbered, NULL);
    renamed jsonb;
    kept text[];  -- the names that are published, whichever column has them
BEGIN
    wanted := p;
    IF p.numbered_in <> identity THEN
        old_names := ARRAY(SELECT CASE WHEN name = ANY (known) THEN name END FROM unnest(names) AS name);
    END IF;
    SELECT jsonb_object_agg(old_name, name) FILTER (WHERE name <> ALL (p.hidden)),
           changeagent.without(columns || p.dropped, array_agg(old_name))
    INTO renamed, kept FROM unnest(old_names, names) AS pairs (old_name, name) WHERE old_name <> name;
    wanted_columns := ARRAY(
        SELECT name COLLATE "C" FROM unnest(old_names, names) AS pairs (old_name, name)
        WHERE name IS NOT NULL AND (name = ANY (kept)
            OR name <> ALL (p.hidden) AND coalesce(old_name = ANY (columns), p.new_columns)) ORDER BY 1);
    wanted_key := changeagent.rename_in(key, renamed);
    wanted_tag := changeagent.rename_in(tag, renamed);
    wanted.hidden := changeagent.without(p.hidden || names, wanted_columns);
    wanted.dropped := changeagent.without(kept, names);
    wanted.numbered := names;
    -- A restore keeps the order of the columns, and a swap of names does not. If the known names come first, the
    -- others are those of new columns.
    IF p.numbered_in = identity
            OR array_remove(names, NULL) = ARRAY(SELECT name FROM unnest(known) AS name WHERE name = ANY (names))
            OR (array_remove(names, NULL))[1:cardinality(known)] = known THEN
        wanted.numbered_in := identity;
    END IF;
    -- After a restore, the numbers are noted first, which needs no proof.
    IF p.numbered_in = identity OR wanted_columns <> columns THEN
        wanted.asked_for := changeagent.versions_of(rel, wanted_columns);
    END IF;
    IF wanted = p AND (wanted_key, wanted_tag, wanted_columns) = (key, tag, columns) THEN
        wanted := NULL; wanted_key := NULL; wanted_tag := NULL; wanted_columns := NULL;
    END IF;
END $$;

-- Notes that the owner has chosen the `published` columns of a tracked table, and so hides the others.
CREATE OR REPLACE FUNCTION changeagent.note_choice(name text, rel regclass, server text, published text[])
    RETURNS void LANGUAGE sql AS $$
    UPDATE changeagent.tracked SET hidden = changeagent.without(hidden || names, $4), dropped = '{}',
        numbered = names, numbered_in = server || '/' || rel::oid, failed_fingerprint = NULL
    FROM changeagent.numbered_columns(rel) AS names WHERE pattern = name AND new_columns IS NOT NULL
$$;

-- Does what a migration of this table would have had to do. If a lock is taken, the table stays due.
--
-- It waits only for its first lock. While it holds none, it cannot be part of a deadlock that fails the application.
CREATE OR REPLACE FUNCTION changeagent.track_migration(name text) RETURNS void LANGUAGE plpgsql
    SET jit = off SET lock_timeout = '100ms' SET client_min_messages = error AS $$
DECLARE
    t record;
    wanted changeagent.tracked;
BEGIN
    IF NOT changeagent.is_tracked(name) THEN
        RETURN;  -- without the time for the view
    END IF;
    SELECT rel, fingerprint, p AS stored, m.*,
        (wanted_key, wanted_tag, wanted_columns) <> (key, tag, columns) AS republishes,
        changeagent.has_stale_reals(name, rel, columns) INTO t
    FROM changeagent.tracked AS p JOIN changeagent.tables USING (pattern),
        changeagent.migrated(p, key, tag, columns, rel, server || '/' || rel::oid) AS m
    WHERE pattern = name AND starts_with(fingerprint, 'due ');
    IF NOT FOUND THEN
        RETURN;
    END IF;
    wanted := t.wanted;
    BEGIN
        EXECUTE format('LOCK ONLY %1$s IN ACCESS %2$s MODE; LOCK %1$s IN ACCESS %2$s MODE NOWAIT', t.rel,
                       CASE WHEN t.republishes OR t.has_stale_reals THEN 'EXCLUSIVE' ELSE 'SHARE' END);
        IF NOT pg_try_advisory_xact_lock(1667785063, 3) THEN  -- see lock_published
            RAISE lock_not_available;
        END IF;
        PERFORM FROM changeagent.tracked AS p JOIN changeagent.tables USING (pattern)
        WHERE pattern = name AND p = t.stored AND fingerprint = t.fingerprint;
        IF NOT FOUND THEN
            RAISE lock_not_available;  -- another migration or relay was faster
        ELSIF t.republishes THEN
            PERFORM changeagent.publish(t.rel, t.wanted_key, t.wanted_columns, t.wanted_tag);
        END IF;
        PERFORM changeagent.repair(name, delete => 0) WHERE wanted.asked_for IS DISTINCT FROM (t.stored).asked_for;
        UPDATE changeagent.tracked SET hidden = wanted.hidden, dropped = wanted.dropped, numbered = wanted.numbered,
            numbered_in = wanted.numbered_in, asked_for = wanted.asked_for, failed_fingerprint = NULL
        WHERE pattern = name;
    EXCEPTION
        WHEN lock_not_available OR transaction_rollback OR insufficient_resources OR undefined_table THEN
        WHEN OTHERS THEN
            UPDATE changeagent.tracked SET failure = SQLERRM, failed_fingerprint = t.fingerprint WHERE pattern = name;
    END;
END $$;

-- Lets the relay publish renamed, dropped and retyped columns of the table, and with `new_columns` added ones.
CREATE OR REPLACE FUNCTION changeagent.track_columns(rel regclass, new_columns boolean DEFAULT false) RETURNS text
    LANGUAGE plpgsql SET jit = off AS $$
DECLARE
    t record;
    patterns text[];
BEGIN
    IF rel IS NULL OR new_columns IS NULL THEN
        RAISE 'the arguments must not be null'
            USING HINT = 'Call it as in track_columns(''price'', new_columns => true).';
    END IF;
    FOR t IN SELECT proowner::regrole AS role FROM pg_proc, pg_class AS c WHERE c.oid = rel
            AND pg_proc.oid = 'changeagent.capture'::regproc AND NOT pg_has_role(proowner, relowner, 'USAGE') LOOP
        RAISE '% cannot be tracked: our functions run as %, which does not own it, and so cannot replace its triggers',
            rel, t.role USING HINT = 'Call changeagent.publish and changeagent.repair in its migrations.';
    END LOOP;
    PERFORM changeagent.lock_published();
    FOR t IN SELECT listed.*, changeagent.is_tracked(pattern) FROM changeagent.tables AS listed
            WHERE listed.rel = $1 AND columns IS NOT NULL ORDER BY 1 LOOP
        IF t.is_tracked THEN
            -- A column that was added before this call keeps the earlier choice, even if the relay has not looked.
            UPDATE changeagent.tracked AS p SET new_columns = $2, failed_fingerprint = NULL, hidden = coalesce(
                ((changeagent.migrated(p, t.key, t.tag, t.columns, rel, t.server || '/' || rel::oid)).wanted).hidden, hidden)
            WHERE pattern = t.pattern;
        ELSIF t.broken IS NOT NULL THEN
            RAISE '% cannot be tracked: %', rel, t.broken;
        ELSE
            INSERT INTO changeagent.tracked VALUES (t.pattern, $2) ON CONFLICT (pattern) DO UPDATE SET new_columns = $2;
            PERFORM changeagent.publish(rel, t.key, t.columns, t.tag);
            UPDATE changeagent.tracked SET asked_for = changeagent.versions_of(rel, t.columns) WHERE pattern = t.pattern;
        END IF;
        patterns := patterns || t.pattern;
    END LOOP;
    IF patterns IS NULL THEN
        RAISE '% is not published', rel USING HINT = 'Call changeagent.publish first.';
    END IF;
    RETURN format('the relay tracks the columns of %s; new columns %s', array_to_string(patterns, ' and '),
                  CASE WHEN new_columns THEN 'are published' ELSE 'stay hidden' END);
END $$;

CREATE OR REPLACE FUNCTION changeagent.untrack_columns(rel regclass) RETURNS text LANGUAGE plpgsql SET jit = off AS $$
BEGIN
    IF rel IS NULL THEN
        RAISE 'the table must not be null' USING HINT = 'The view changeagent.tables lists the tables.';
    END IF;
    PERFORM changeagent.lock_published();
    IF EXISTS (SELECT FROM changeagent.tables AS t
               WHERE t.rel = $1 AND changeagent.renamed_among(columns, pattern, $1) && changeagent.columns_of($1)) THEN
        RAISE 'a column of % has taken the name of a renamed one, and would be published', rel
            USING HINT = 'Call changeagent.publish with the new columns first.';
    END IF;
    UPDATE changeagent.tracked SET new_columns = NULL
    WHERE new_columns IS NOT NULL AND pattern IN (SELECT pattern FROM changeagent.tables AS t WHERE t.rel = $1);
    RETURN format('the columns of %s are %s tracked', rel, CASE WHEN FOUND THEN 'no longer' ELSE 'not' END);
END $$;
