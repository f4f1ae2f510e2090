-- Gives a role the grants of a relay, with the caller's rights. The name is taken literally, as in a connection.
CREATE OR REPLACE FUNCTION changeagent.grant_relay(role_name name) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    relay regrole := (SELECT oid FROM pg_roles WHERE rolname = role_name);
    kind text; object text; privilege text;
BEGIN
    IF relay IS NULL THEN  -- also for "public", which GRANT would take to mean every role
        RAISE undefined_object USING MESSAGE = format('there is no role with the name %L', role_name),
            HINT = 'Create the relay''s role first, and pass its exact name, without double quotes.';
    END IF;
    FOR kind, object, privilege IN VALUES ('SCHEMA', 'changeagent', 'USAGE')
        UNION ALL SELECT 'TABLE', 'changeagent.outbox', unnest('{SELECT,DELETE}'::text[])
        UNION ALL SELECT 'TABLE', 'changeagent.relay', unnest('{SELECT,INSERT,UPDATE}'::text[])
        UNION ALL SELECT 'TABLE', 'changeagent.tables', 'SELECT'
        UNION ALL SELECT 'FUNCTION', 'changeagent.' ||
            unnest('{digests,place_order,read_order,begin_comparison,end_comparison,note_successor}'::text[]), 'EXECUTE'
    LOOP
        BEGIN
            EXECUTE format('GRANT %s ON %s %s TO %s', privilege, kind, object, relay);
        EXCEPTION WHEN insufficient_privilege THEN NULL;  -- reported below, like a GRANT that only warns
        END;
        -- What PUBLIC holds does not count: after a restore without grants, it lasts only until the next --schema.
        IF NOT EXISTS (SELECT FROM aclexplode(CASE kind
                WHEN 'SCHEMA' THEN (SELECT nspacl FROM pg_namespace WHERE nspname = object)
                WHEN 'TABLE' THEN (SELECT relacl FROM pg_class WHERE oid = to_regclass(object))
                ELSE (SELECT proacl FROM pg_proc WHERE oid = to_regproc(object)) END)
                WHERE grantee = relay AND privilege_type = privilege) THEN
            RAISE insufficient_privilege USING
                MESSAGE = format('%I may not grant %s on %s, so nothing was granted', current_user, privilege, object),
                HINT = 'Call this as a superuser, or as a role that owns both the schema and its functions.';
        END IF;
    END LOOP;
END $$;
