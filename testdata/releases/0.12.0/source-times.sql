SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA pemba_app;
COMMENT ON SCHEMA pemba_app IS 'created by pemba source';
CREATE FUNCTION pemba_app.any_resource(anyelement) RETURNS anyelement
    LANGUAGE plpgsql STABLE
    AS $_$BEGIN RETURN $1; END$_$;
CREATE FUNCTION pemba_app.any_subject(anyelement) RETURNS anyelement
    LANGUAGE plpgsql STABLE
    AS $_$BEGIN RETURN $1; END$_$;
CREATE FUNCTION pemba_app.id(text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN CASE WHEN ((($1 COLLATE "C") !~ '^=_|[^a-zA-Z0-9/_|=+-]'::text) AND (octet_length($1) <= 1024)) THEN $1 ELSE ('=_'::text || (SELECT string_agg(CASE WHEN (POSITION((substr(u.b, g.n, 1)) IN ('\x6162636465666768696a6b6c6d6e6f707172737475767778797a4142434445464748494a4b4c4d4e4f505152535455565758595a303132333435363738392f5f7c2b2d'::bytea)) > 0) THEN chr(get_byte(u.b, (g.n - 1))) ELSE ('='::text || encode(substr(u.b, g.n, 1), 'hex'::text)) END, ''::text ORDER BY g.n) AS string_agg FROM convert_to($1, (CASE getdatabaseencoding() WHEN 'SQL_ASCII'::name THEN 'SQL_ASCII'::text ELSE 'UTF8'::text END)::name) u(b), LATERAL generate_series(1, length(u.b)) g(n))) END;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE public.viewers (
    doc text NOT NULL,
    login text NOT NULL
);
CREATE FUNCTION pemba_app.key_2_0(public.viewers) RETURNS text
    LANGUAGE sql STABLE
    RETURN ($1).doc;
CREATE FUNCTION pemba_app.key_2_1(public.viewers) RETURNS text
    LANGUAGE sql STABLE
    RETURN ($1).login;
CREATE FUNCTION pemba_app.mark_1() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    AS $$
DECLARE xid bigint := pg_catalog.txid_current();
BEGIN
  BEGIN
    IF 'pemba_app.marks'::pg_catalog.regclass IS NULL OR pg_catalog.texteq(pg_catalog.current_setting('session_replication_role'), 'replica') THEN
      IF NOT EXISTS (SELECT FROM pemba_app.state WHERE pg_catalog.texteq(fingerprint, pg_catalog.concat(tableoid))) THEN RETURN NULL; END IF;
    END IF;
    IF pg_catalog.textne(TG_OP, 'INSERT') THEN END IF;
    IF pg_catalog.textne(TG_OP, 'DELETE') THEN END IF;
  EXCEPTION WHEN OTHERS THEN
    IF pg_catalog.to_regclass('pemba_app.marks') IS NOT NULL THEN INSERT INTO pemba_app.marks (entry, round) VALUES ('-708742388', xid); END IF;
    RETURN NULL;
  END;
  IF pg_catalog.textne(TG_OP, 'INSERT') THEN
    INSERT INTO pemba_app.marks (entry, key, subject, round) VALUES (708742388, NULL, NULL, xid);
    IF pg_catalog.texteq(TG_OP, 'DELETE') OR true THEN RETURN NULL; END IF;
  END IF;
  INSERT INTO pemba_app.marks (entry, key, subject, round) VALUES (708742388, NULL, NULL, xid);
  RETURN NULL;
END $$;
COMMENT ON FUNCTION pemba_app.mark_1() IS 'b63c0359e346a07f729d0a3ce4b27f2a a289f350372e9db839b378aba2a5487ee65f403cc38414edb49120408adcb8b6';
CREATE FUNCTION pemba_app.mark_2() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    AS $$
DECLARE xid bigint := pg_catalog.txid_current(); old_0 pg_catalog.text; new_0 pg_catalog.text; old_1 pg_catalog.text; new_1 pg_catalog.text;
BEGIN
  BEGIN
    IF 'pemba_app.marks'::pg_catalog.regclass IS NULL OR pg_catalog.texteq(pg_catalog.current_setting('session_replication_role'), 'replica') THEN
      IF NOT EXISTS (SELECT FROM pemba_app.state WHERE pg_catalog.texteq(fingerprint, pg_catalog.concat(tableoid))) THEN RETURN NULL; END IF;
    END IF;
    IF pg_catalog.textne(TG_OP, 'INSERT') THEN old_0 := pemba_app.key_2_0(OLD); old_1 := pemba_app.key_2_1(OLD); END IF;
    IF pg_catalog.textne(TG_OP, 'DELETE') THEN new_0 := pemba_app.key_2_0(NEW); new_1 := pemba_app.key_2_1(NEW); END IF;
  EXCEPTION WHEN OTHERS THEN
    IF pg_catalog.to_regclass('pemba_app.marks') IS NOT NULL THEN INSERT INTO pemba_app.marks (entry, round) VALUES ('-397709173', xid); END IF;
    RETURN NULL;
  END;
  IF pg_catalog.textne(TG_OP, 'INSERT') THEN
    INSERT INTO pemba_app.marks (entry, key, subject, round) VALUES (369794041, old_0, old_1, xid);
    IF pg_catalog.texteq(TG_OP, 'DELETE') OR true AND coalesce(pg_catalog.texteq(old_0, new_0), old_0 IS NULL AND new_0 IS NULL) AND coalesce(pg_catalog.texteq(old_1, new_1), old_1 IS NULL AND new_1 IS NULL) THEN RETURN NULL; END IF;
  END IF;
  INSERT INTO pemba_app.marks (entry, key, subject, round) VALUES (369794041, new_0, new_1, xid);
  RETURN NULL;
END $$;
COMMENT ON FUNCTION pemba_app.mark_2() IS '2e475ae8c81d597ca4d8d7189ccdeda9 bf58621dc268369f501ed934d28442675d2d1c9ed3528bef8f2e03a12d43e09d';
CREATE FUNCTION pemba_app.objects(text[], boolean[]) RETURNS TABLE(o1 bigint, o2 text, o3 text, o4 boolean, o5 boolean, o6 text)
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $_$ BEGIN RETURN QUERY WITH RECURSIVE uses (n, class, id, attnum) AS (
	SELECT n, 'pg_class'::regclass::oid, to_regclass(v)::oid, 0 FROM unnest($1::text[]) WITH ORDINALITY u (v, n)
	UNION SELECT n, d.* FROM uses u, LATERAL (SELECT d.refclassid, d.refobjid, d.refobjsubid FROM pg_rewrite w
		JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = w.oid
		WHERE w.ev_class = u.id AND w.ev_type = '1' OFFSET 0) d WHERE u.class = 'pg_class'::regclass) , tree (n, id) AS (SELECT n, id FROM uses WHERE class = 'pg_class'::regclass
		UNION SELECT n, child FROM tree, LATERAL (SELECT inhrelid FROM pg_inherits WHERE inhparent = id AND NOT inhdetachpending OFFSET 0) i (child))
	SELECT n, c.oid::regclass::text, concat_ws(' ', t.versions, '/', c.oid, relnamespace::regnamespace, relfilenode,
			(SELECT xmin FROM pg_rewrite WHERE ev_class = c.oid AND ev_type = '1'),
			CASE WHEN $2[n] THEN ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = c.oid ORDER BY attnum) END),
		relkind <> 'v', relkind IN ('r', 'p') AND relpersistence = 'p', coalesce(t.states, '')
	FROM tree, LATERAL (SELECT * FROM pg_class WHERE oid = id OFFSET 0) c, LATERAL (SELECT string_agg(xmin::text, ' ' ORDER BY oid), string_agg(tgenabled::text, '')
		FROM pg_trigger WHERE tgrelid = c.oid AND starts_with(tgname, 'pemba_app:')) t (versions, states)
	UNION ALL SELECT n, '', concat_ws(' ', '/', id, attnum, CASE WHEN class = 'pg_proc'::regclass THEN (SELECT concat(oid::regprocedure, xmin,
			CASE WHEN probin IS NULL THEN (SELECT sum(xmin::text::bigint) FROM pg_proc WHERE oid >= 16384 AND provolatile = 'i' AND probin IS NULL
				AND NOT starts_with(pronamespace::regnamespace::text, 'pemba')) END) FROM pg_proc WHERE oid = id)
		ELSE (SELECT concat_ws(' ', attname, attnotnull, (SELECT oid FROM pg_attrdef WHERE attgenerated <> '' AND adrelid = id AND adnum = a.attnum),
			(SELECT CASE WHEN b.typname IN ('int2', 'int4', 'int8') THEN 'bigint' WHEN b.typname IN ('varchar', 'name') THEN 'text'
	WHEN b.typname = 'json' THEN 'jsonb' WHEN b.typname = 'citext' THEN b.typnamespace::regnamespace || '.citext'
	WHEN b.typtype = 'e' THEN 'enum' ELSE b.typname::text END FROM pg_type t JOIN pg_type b ON b.oid = coalesce(nullif(t.typbasetype, 0), t.oid) WHERE t.oid = atttypid),
			ARRAY(SELECT concat(enumlabel, xmin) FROM pg_enum WHERE enumtypid = (SELECT coalesce(nullif(typbasetype, 0), nullif(typelem, 0), oid) FROM pg_type WHERE oid = atttypid) ORDER BY oid))
			FROM pg_attribute a WHERE attrelid = id AND a.attnum = u.attnum) END), false, false, '' FROM uses u
	UNION ALL SELECT generate_subscripts($1, 1), '', concat_ws(' ', c.xmin, s.xmin, '/'), false, false, '' FROM pg_class c JOIN pg_namespace s ON s.oid = relnamespace
	WHERE c.oid = to_regclass('pemba_app.marks') ORDER BY 3; END $_$;
CREATE FUNCTION pemba_app.resume() RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ DECLARE r record; fault text; BEGIN
  FOR r IN SELECT rules::json->>'search_path' AS path, x.* FROM pemba_app.state,
      json_to_recordset(rules::json->'rules') x (number int, gives text, query text, fallback text, expiration json, context_inputs json)
      WHERE to_regclass('pemba_app.rule_' || number) IS NULL LOOP BEGIN
    PERFORM pg_catalog.set_config('search_path', r.path || ', pg_temp', true);
    EXECUTE 'CREATE VIEW pemba_app.resumed AS ' || coalesce(r.fallback, r.query);
    EXECUTE 'SELECT FROM pemba_app.resumed LIMIT 0';
    PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
    SELECT 'its column ' || key || ' has type ' || value INTO fault FROM json_each_text((SELECT coalesce(json_object_agg(attname, (SELECT CASE WHEN b.typname IN ('int2', 'int4', 'int8') THEN 'bigint' WHEN b.typname IN ('varchar', 'name') THEN 'text'
	WHEN b.typname = 'json' THEN 'jsonb' WHEN b.typname = 'citext' THEN b.typnamespace::regnamespace || '.citext'
	WHEN b.typtype = 'e' THEN 'enum' ELSE b.typname::text END FROM pg_type t JOIN pg_type b ON b.oid = coalesce(nullif(t.typbasetype, 0), t.oid) WHERE t.oid = atttypid)), '{}')
	FROM pg_attribute WHERE attnum > 0 AND NOT attisdropped AND attrelid = to_regclass('pemba_app.resumed')))
      WHERE NOT CASE key WHEN 'expires' THEN value = 'timestamptz' WHEN 'context' THEN value = 'jsonb'
        ELSE key IN ('resource', 'subject', 'caveat', 'condition') AND (value = ANY ('{text,bigint,uuid,bpchar,enum}') OR right(value, 7) = '.citext') END;
    DROP VIEW pemba_app.resumed;
    IF fault IS NULL THEN
      SELECT concat(i.table, '.', i.column, ' has changed from ', i.type, ' to ', family, ', which can shift its expirations') INTO fault
        FROM json_to_recordset(r.expiration->'inputs') i ("table" text, "column" text, type text),
          json_extract_path_text((SELECT coalesce(json_object_agg(attname, (SELECT CASE WHEN b.typname IN ('int2', 'int4', 'int8') THEN 'bigint' WHEN b.typname IN ('varchar', 'name') THEN 'text'
	WHEN b.typname = 'json' THEN 'jsonb' WHEN b.typname = 'citext' THEN b.typnamespace::regnamespace || '.citext'
	WHEN b.typtype = 'e' THEN 'enum' ELSE b.typname::text END FROM pg_type t JOIN pg_type b ON b.oid = coalesce(nullif(t.typbasetype, 0), t.oid) WHERE t.oid = atttypid)), '{}')
	FROM pg_attribute WHERE attnum > 0 AND NOT attisdropped AND attrelid = to_regclass(i.table)), i.column) family
        WHERE family <> i.type AND ARRAY[family, i.type] && '{timestamptz,timestamp,date}';
    END IF;
    IF fault IS NULL THEN
      SELECT concat(i.table, '.', i.column, ' has changed from ', i.type, ' to ', family, ', which can change its contexts') INTO fault
        FROM json_to_recordset(r.context_inputs) i ("table" text, "column" text, type text),
          json_extract_path_text((SELECT coalesce(json_object_agg(attname, (SELECT CASE WHEN b.typname IN ('int2', 'int4', 'int8') THEN 'bigint' WHEN b.typname IN ('varchar', 'name') THEN 'text'
	WHEN b.typname = 'json' THEN 'jsonb' WHEN b.typname = 'citext' THEN b.typnamespace::regnamespace || '.citext'
	WHEN b.typtype = 'e' THEN 'enum' ELSE b.typname::text END FROM pg_type t JOIN pg_type b ON b.oid = coalesce(nullif(t.typbasetype, 0), t.oid) WHERE t.oid = atttypid)), '{}')
	FROM pg_attribute WHERE attnum > 0 AND NOT attisdropped AND attrelid = to_regclass(i.table)), i.column) family
        WHERE family <> i.type AND (SELECT count(DISTINCT CASE WHEN t IN ('bigint', 'numeric', 'float4', 'float8') THEN 'numeric'
          WHEN t IN ('enum', 'uuid') OR right(t, 7) = '.citext' THEN 'text' ELSE t END) FROM unnest(ARRAY[family, i.type]) t) > 1;
    END IF;
    IF fault IS NOT NULL THEN RAISE datatype_mismatch USING MESSAGE = fault; END IF;
  EXCEPTION WHEN syntax_error_or_access_rule_violation OR data_exception THEN
    RAISE USING ERRCODE = SQLSTATE, MESSAGE = 'the rule for ' || r.gives || ' no longer works: ' || SQLERRM,
      HINT = 'Instead of resume(), run pemba source setup with the new rules, or the output of its --print-sql.';
  END; END LOOP;
  DROP VIEW IF EXISTS pemba_app.suspended;
END $$;
CREATE FUNCTION pemba_app.suspend(VARIADIC tables regclass[] DEFAULT NULL::regclass[]) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$ DECLARE o text; BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('pemba_app binding'));
  CREATE OR REPLACE VIEW pemba_app.suspended AS SELECT true AS suspended;
  FOR o IN SELECT oid::regclass FROM pg_class WHERE CASE WHEN relnamespace = 'pemba_app'::regnamespace AND relname ~ '^rule_[0-9]+$' THEN
      tables IS NULL OR EXISTS (SELECT FROM pemba_app.objects(ARRAY[oid::regclass::text], '{f}') WHERE o2 = ANY (tables::text[])) END LOOP
    EXECUTE 'DROP VIEW ' || o;
  END LOOP;
  tables := ARRAY(SELECT tgrelid FROM pg_trigger WHERE starts_with(tgname, 'pemba_app:') AND (tables IS NULL OR tgfoid IN
    (SELECT tgfoid FROM pg_trigger WHERE tgrelid = ANY (tables))));
  DECLARE
  losing oid[] := tables;
  locked oid[] := losing || ARRAY(SELECT coalesce(relid, n)::oid FROM unnest(ARRAY[]::regclass[]) n LEFT JOIN pg_partition_tree(n) ON true);
  ending timestamptz := clock_timestamp() + '1 minute';
  saved text := current_setting('lock_timeout'); holders text[]; deadline timestamptz; t oid;
BEGIN LOOP BEGIN
  holders := ARRAY(SELECT virtualtransaction FROM pg_locks JOIN pg_database d ON d.oid = database
    WHERE datname = current_database() AND pid IS DISTINCT FROM pg_backend_pid() AND relation = ANY (locked) AND mode <> 'SIReadLock' AND granted
    AND (relation = ANY (losing) OR mode NOT IN ('AccessShareLock', 'RowShareLock')));
  PERFORM pg_sleep(0.2) WHERE holders <> '{}';
  IF EXISTS (SELECT FROM pg_locks WHERE virtualtransaction = ANY (holders) AND mode <> 'SIReadLock') THEN
    RAISE lock_not_available USING MESSAGE = 'a long transaction uses the tables';
  END IF;
  deadline := clock_timestamp() + interval '200ms';
  FOR t IN SELECT oid FROM pg_class WHERE oid = ANY (locked) AND relkind IN ('r', 'p') ORDER BY relispartition, random() LOOP
    PERFORM set_config('lock_timeout', greatest(1, 1000 * extract(epoch FROM deadline - clock_timestamp()))::int::text, true);
    EXECUTE 'LOCK ONLY ' || t::regclass || CASE WHEN t = ANY (losing) THEN '' ELSE ' IN SHARE ROW EXCLUSIVE MODE' END;
  END LOOP;
  PERFORM set_config('lock_timeout', saved, true);
  EXIT;
EXCEPTION WHEN lock_not_available THEN
  IF clock_timestamp() >= ending THEN RAISE; END IF;
  PERFORM pg_sleep(0.3);
END; END LOOP; END;
  FOR o IN SELECT 'TRIGGER ' || quote_ident(tgname) || ' ON ' || tgrelid::regclass FROM pg_trigger
      WHERE starts_with(tgname, 'pemba_app:') AND tgrelid = ANY (tables) AND tgparentid = 0
    UNION SELECT 'FUNCTION ' || p.oid::regprocedure FROM pg_proc p JOIN pg_type y ON y.oid = proargtypes[0]
      WHERE pronamespace = 'pemba_app'::regnamespace AND starts_with(proname, 'key_') AND typrelid = ANY (tables) LOOP
    EXECUTE 'DROP ' || o;
  END LOOP;
END $_$;
CREATE FUNCTION pemba_app.token() RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE here text; followed text;
BEGIN
  SELECT (SELECT oid FROM pg_database WHERE datname = current_database()) || '-' || 'pemba_app.state'::regclass::oid, description INTO here, followed FROM pg_description
    WHERE objoid = 'pemba_app.state'::regclass AND classoid = 'pg_class'::regclass AND objsubid = 0;
  INSERT INTO pemba_app.marks (entry, round) VALUES (0, txid_current());
  RETURN concat_ws('.', 'pg.app', (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint,
    (extract(epoch FROM clock_timestamp()) * 1000000)::bigint, pg_current_xact_id(),
    CASE WHEN followed <> here THEN here END);
END $$;
CREATE FUNCTION pemba_app.trigger_digest(integer) RETURNS text
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
  SELECT encode(sha256(convert_to(ARRAY(SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE starts_with(tgname, 'pemba_app:' || $1 || ':') AND tgparentid = 0
    UNION SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = 'pemba_app'::regnamespace AND starts_with(proname, 'key_' || $1 || '_')
    ORDER BY 1)::text, 'UTF8')), 'hex') $_$;
CREATE TABLE pemba_app.bad_rows (
    gives text,
    resource text,
    subject text,
    reason text,
    decision text
);
ALTER TABLE ONLY pemba_app.bad_rows REPLICA IDENTITY FULL;
CREATE TABLE pemba_app.marks (
    entry integer NOT NULL,
    key text,
    subject text,
    round bigint DEFAULT '9223372036854775807'::bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    salt double precision DEFAULT random() NOT NULL
)
WITH (vacuum_truncate='false');
CREATE UNLOGGED TABLE pemba_app."pemba:writers" (
    name text NOT NULL,
    owner text,
    pid integer,
    expires timestamp with time zone DEFAULT '-infinity'::timestamp with time zone NOT NULL
);
CREATE TABLE public.contract (
    id integer NOT NULL,
    zoned timestamp with time zone,
    plain timestamp without time zone
);
CREATE VIEW public.deadline AS
 SELECT contract.zoned
   FROM public.contract;
CREATE VIEW pemba_app.rule_1 AS
 SELECT viewers.doc AS resource,
    viewers.login AS subject,
    'until'::text AS condition,
    jsonb_build_object('ends', ( SELECT deadline.zoned
           FROM public.deadline)) AS context
   FROM public.viewers;
CREATE TABLE pemba_app.state (
    id text DEFAULT gen_random_uuid() NOT NULL,
    rules text,
    round bigint DEFAULT 0,
    cleared bigint DEFAULT 0,
    nonce text DEFAULT ''::text,
    base text DEFAULT ''::text,
    fingerprint text DEFAULT ''::text,
    schema_hash text DEFAULT ''::text,
    compared timestamp with time zone DEFAULT now()
);
COMMENT ON TABLE pemba_app.state IS '17189-17801';
INSERT INTO pemba_app."pemba:writers" VALUES ('pemba source', NULL, 24123, '-infinity');
INSERT INTO pemba_app.state VALUES ('6c9434ca-6990-4f14-b933-d31c63007f25', '{"search_path":"\"$user\", public","rules":[{"number":1,"gives":"document#viewer@user","query":"SELECT doc AS resource, login AS subject, ''until'' AS condition,\n  jsonb_build_object(''ends'', (TABLE deadline)) AS context\nFROM viewers","names":{"deadline":["zoned"],"public.deadline":["zoned"],"public.viewers":["doc","login"],"viewers":["doc","login"]},"objects":{"17739.doc":"1","17739.login":"2","17751.zoned":"1","public.deadline":"17751","public.viewers":"17739"},"context_checked":true,"fingerprint":"ea2563d568c432cbd11ede8884660980","columns":{"condition":"text","context":"jsonb","resource":"text","subject":"text"},"reads":{"public.contract":["zoned"],"public.viewers":["doc","login"]},"watches":[{"table":"public.contract","keys":["",""],"gives":[false,false]},{"table":"public.viewers","keys":["pemba_row.doc","pemba_row.login"],"gives":[true,true]}],"context_inputs":[{"table":"public.contract","column":"zoned","type":"timestamptz"}]}],"format":1,"time_zone":"Etc/UTC"}', 1, 0, '6IUCFKLC3RY3S5BL2AX2BZNRLG', '!', '17801', 'stand-ins 50230132380e631533acf1768425ffc33b4d01c46d662f1573591bbaf46614a7', '2027-01-08 22:21:53.657507+00');
INSERT INTO public.contract VALUES (1, '2040-01-01 00:00:00+00', '2040-01-01 00:00:00');
INSERT INTO public.viewers VALUES ('plan', 'ana');
ALTER TABLE ONLY pemba_app.marks
    ADD CONSTRAINT marks_pkey PRIMARY KEY (round, at, salt);
ALTER TABLE ONLY pemba_app."pemba:writers"
    ADD CONSTRAINT "pemba:writers_pkey" PRIMARY KEY (name);
ALTER TABLE ONLY pemba_app.state
    ADD CONSTRAINT state_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.contract
    ADD CONSTRAINT contract_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.viewers
    ADD CONSTRAINT viewers_pkey PRIMARY KEY (doc, login);
CREATE TRIGGER "pemba_app:1:rows" AFTER INSERT OR DELETE ON public.contract FOR EACH ROW EXECUTE FUNCTION pemba_app.mark_1();
ALTER TABLE public.contract ENABLE ALWAYS TRIGGER "pemba_app:1:rows";
CREATE TRIGGER "pemba_app:1:update" AFTER UPDATE ON public.contract FOR EACH ROW WHEN (record_image_ne(ROW(old.zoned), ROW(new.zoned))) EXECUTE FUNCTION pemba_app.mark_1();
ALTER TABLE public.contract ENABLE ALWAYS TRIGGER "pemba_app:1:update";
CREATE TRIGGER "pemba_app:2:rows" AFTER INSERT OR DELETE ON public.viewers FOR EACH ROW EXECUTE FUNCTION pemba_app.mark_2();
ALTER TABLE public.viewers ENABLE ALWAYS TRIGGER "pemba_app:2:rows";
CREATE TRIGGER "pemba_app:2:update" AFTER UPDATE ON public.viewers FOR EACH ROW WHEN (record_image_ne(ROW(old.doc, old.login), ROW(new.doc, new.login))) EXECUTE FUNCTION pemba_app.mark_2();
ALTER TABLE public.viewers ENABLE ALWAYS TRIGGER "pemba_app:2:update";
GRANT USAGE ON SCHEMA pemba_app TO PUBLIC;
REVOKE ALL ON FUNCTION pemba_app.mark_1() FROM PUBLIC;
REVOKE ALL ON FUNCTION pemba_app.mark_2() FROM PUBLIC;
REVOKE ALL ON FUNCTION pemba_app.resume() FROM PUBLIC;
REVOKE ALL ON FUNCTION pemba_app.suspend(VARIADIC tables regclass[]) FROM PUBLIC;
