-- With whose rights and settings the functions for published tables run.

-- These run as the owner of the published tables. All others run as their caller.
CREATE OR REPLACE FUNCTION changeagent.owner_functions() RETURNS text[] LANGUAGE sql IMMUTABLE AS $$
    SELECT '{capture,check_inserts,digests,reserve,resend,begin_comparison,end_comparison}'::text[]
$$;

-- Lets a role publish its tables, if another role has installed this schema.
CREATE OR REPLACE FUNCTION changeagent.set_owner(owner regrole) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    working text[] := ARRAY(SELECT pattern FROM changeagent.tables WHERE broken IS NULL);
    could_create boolean := has_schema_privilege(owner, 'changeagent', 'CREATE');
    name text;
BEGIN
    EXECUTE format('GRANT USAGE, CREATE ON SCHEMA changeagent TO %1$s; GRANT USAGE ON SEQUENCE %2$s TO %1$s;'
                   'GRANT SELECT, INSERT ON changeagent.outbox TO %1$s; GRANT SELECT ON changeagent.tables TO %1$s;'
                   'GRANT SELECT, INSERT, UPDATE, DELETE ON changeagent.published, changeagent.skipped TO %1$s',
                   owner, pg_get_serial_sequence('changeagent.outbox', 'id'));
    FOREACH name IN ARRAY changeagent.owner_functions() LOOP
        EXECUTE format('ALTER FUNCTION changeagent.%I OWNER TO %s', name, owner);
    END LOOP;
    IF NOT could_create THEN  -- a new owner needs that right only to receive the functions
        EXECUTE format('REVOKE CREATE ON SCHEMA changeagent FROM %s', owner);
    END IF;
    PERFORM changeagent.check_inserts();
    FOR name IN SELECT rel FROM changeagent.tables WHERE pattern = ANY (working) AND broken IS NOT NULL LOOP
        RAISE 'that would break the published table %', name USING HINT = 'Give all published tables one owner.';
    END LOOP;
END $$;

-- Only the locale says what a value of type money means. It is fixed only once a table is published,
-- because a dump can then be restored only where that locale exists.
CREATE OR REPLACE FUNCTION changeagent.fix_currency() RETURNS void LANGUAGE sql AS $$
    ALTER FUNCTION changeagent.capture SET lc_monetary FROM CURRENT;
    ALTER FUNCTION changeagent.digests SET lc_monetary FROM CURRENT;
    ALTER FUNCTION changeagent.resend SET lc_monetary FROM CURRENT;
$$;

-- A row must give the same bytes in every session, so the settings that change JSON are fixed.
DO $$
DECLARE
    name text;
BEGIN
    FOREACH name IN ARRAY changeagent.owner_functions() LOOP
        EXECUTE format('ALTER FUNCTION changeagent.%I SECURITY DEFINER SET search_path = pg_catalog, pg_temp '
                       'SET row_security = on SET timezone = UTC SET datestyle = ISO SET intervalstyle = iso_8601 '
                       'SET extra_float_digits = 1 SET bytea_output = hex;'
                       'REVOKE ALL ON FUNCTION changeagent.%1$I FROM PUBLIC', name);
    END LOOP;
    PERFORM changeagent.fix_currency() WHERE EXISTS (TABLE changeagent.published);
    EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO PUBLIC', changeagent.list('changeagent.%I',
        '{list,render,encoded,part_of,value_of,address_of,address_sql,fits,readable,read_again,delete_keys,'
        'pattern_of,named_in,format_of,overlap,examine,check_templates,columns_of,drop_triggers,publish,unpublish,'
        'open_table,rows_sql,lookup_sql,is_current,fix_currency}'));
END $$;
COMMIT;
