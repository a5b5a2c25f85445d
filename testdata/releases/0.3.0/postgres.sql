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
CREATE SCHEMA pemba;
CREATE SCHEMA pemba_app;
COMMENT ON SCHEMA pemba_app IS 'created by pemba source';
CREATE FUNCTION pemba.assert_fresh(permission text DEFAULT NULL::text) RETURNS void
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE s record;
BEGIN
	SELECT follow, missing, max_staleness, clock_timestamp() - heartbeat AS age INTO s FROM "pemba".sync;
	IF NOT FOUND THEN
		RAISE 'permissions are not loaded' USING ERRCODE = 'PM001', HINT = 'Run pemba sync postgres.';
	ELSIF s.max_staleness IS NOT NULL AND (s.age BETWEEN -s.max_staleness AND s.max_staleness) IS NOT TRUE THEN
		RAISE 'permissions are stale: their age is %, and the limit is %', coalesce(s.age::text, 'unknown'), s.max_staleness
			USING ERRCODE = 'PM001', HINT = 'Check that pemba sync postgres runs and reaches the cluster.';
	ELSIF permission = ANY (s.missing) THEN
		RAISE 'the schema in Pemba lacks %', permission USING ERRCODE = 'PM002';
	ELSIF strpos(' ' || s.follow || ' ', ' ' || permission || ' ') = 0 THEN
		RAISE '% is not synchronized; the synchronized permissions are %', permission, s.follow USING ERRCODE = 'PM002';
	END IF;
END $$;
CREATE FUNCTION pemba.document_view_bigints(t text, i text) RETURNS SETOF bigint
    LANGUAGE sql STABLE
    AS $$
	SELECT k FROM (SELECT "pemba".to_bigint(id) AS k FROM "pemba"."document_view_ids"(t, i) id OFFSET 0) q WHERE k IS NOT NULL
$$;
CREATE FUNCTION pemba.document_view_check(t text, i text, k bigint) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
	SELECT "pemba"."document_view_check"(t, i, k::text)
$$;
CREATE FUNCTION pemba.document_view_check(t text, i text, k text) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
	PERFORM "pemba".assert_fresh('document#view@' || t);
	RETURN EXISTS (SELECT FROM "pemba"."document_view_rows"(t, i) id WHERE id = k COLLATE "default");
END $$;
CREATE FUNCTION pemba.document_view_check(t text, i text, k uuid) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
	SELECT "pemba"."document_view_check"(t, i, k::text)
$$;
CREATE FUNCTION pemba.document_view_except(t text, i text) RETURNS SETOF text
    LANGUAGE plpgsql STABLE ROWS 10
    AS $$
DECLARE own int := "pemba".subject_number(t, i);
BEGIN
	RETURN QUERY SELECT id FROM "pemba"."document_view" WHERE set_id = own AND state < 2;
END $$;
CREATE FUNCTION pemba.document_view_few(t text, i text) RETURNS text[]
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
	RETURN CASE WHEN NOT "pemba"."document_view_many"(t, i) THEN ARRAY (SELECT DISTINCT id FROM "pemba"."document_view_rows"(t, coalesce(nullif(i, ''), '*')) id) END;
END $$;
CREATE FUNCTION pemba.document_view_ids(t text, i text) RETURNS SETOF text
    LANGUAGE plpgsql STABLE ROWS 100
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
	PERFORM "pemba".assert_fresh('document#view@' || t); -- the scan of an empty table would not
	RETURN QUERY SELECT DISTINCT id FROM "pemba"."document_view_rows"(t, i) id;
END $$;
CREATE FUNCTION pemba.document_view_many(t text, i text) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
	RETURN EXISTS (SELECT FROM "pemba"."document_view_rows"(t, coalesce(nullif(i, ''), '*')) OFFSET 500) AND NOT "pemba".is_excepted(t, i);
END $$;
CREATE FUNCTION pemba.document_view_page(t text, i text, OUT few text[], OUT many text[]) RETURNS record
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE sets int[] := "pemba".subject_sets('document#view', t, i); ids text[];
BEGIN
	IF EXISTS (SELECT FROM "pemba"."document_view" WHERE state = 2 AND set_id = ANY (sets) OFFSET 10000) THEN
		RETURN;
	ELSIF EXISTS (SELECT FROM "pemba"."document_view_except"(t, i)) THEN
		ids := ARRAY (SELECT id FROM "pemba"."document_view_rows"(t, i) id);
	ELSE
		ids := ARRAY (SELECT id FROM "pemba"."document_view" WHERE state = 2 AND set_id = ANY (sets));
	END IF;
	IF cardinality(ids) <= 500 THEN
		few := ARRAY (SELECT DISTINCT unnest(ids));
	ELSE
		many := ids;
	END IF;
END $$;
CREATE FUNCTION pemba.document_view_rows(t text, i text) RETURNS SETOF text
    LANGUAGE sql STABLE
    AS $$
	SELECT v.id FROM "pemba"."document_view" v
	WHERE v.state = 2 AND v.set_id = ANY ((SELECT "pemba".subject_sets('document#view', t, i))::int[])
		AND (v.set_id <> (SELECT "pemba".subject_number(t, '*')) OR v.id NOT IN (SELECT "pemba"."document_view_except"(t, i)))
$$;
CREATE FUNCTION pemba.document_view_uuids(t text, i text) RETURNS SETOF uuid
    LANGUAGE sql STABLE
    AS $$
	SELECT k FROM (SELECT "pemba".to_uuid(id) AS k FROM "pemba"."document_view_ids"(t, i) id OFFSET 0) q WHERE k IS NOT NULL
$$;
CREATE FUNCTION pemba.is_excepted(t text, i text) RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE wild int := "pemba".subject_number(t, '*'); own int;
BEGIN
	IF wild = 0 THEN RETURN false; END IF;
	own := "pemba".subject_number(t, i);
	IF to_regclass('"pemba"."document_view"') IS NOT NULL THEN
		IF EXISTS (SELECT FROM "pemba"."document_view" e JOIN "pemba"."document_view" w USING (id) WHERE e.set_id = own AND e.state < 2 AND w.set_id = wild AND w.state = 2) THEN RETURN true; END IF;
	END IF; 
	RETURN false;
END $$;
CREATE FUNCTION pemba.parse_token(token text, OUT cluster_id bytea, OUT epoch numeric, OUT history bytea, OUT revision numeric) RETURNS record
    LANGUAGE plpgsql IMMUTABLE
    AS $_$
DECLARE b bytea; size int; crc bigint := 4294967295; pos int := 9; weight numeric;
BEGIN
	IF token ~ '^[A-Za-z0-9_-]+$' AND length(token) BETWEEN 20 AND 55 AND length(token) % 4 <> 1 THEN
		b := decode(rpad(translate(token, '-_', '+/'), (length(token) + 3) / 4 * 4, '='), 'base64');
		size := length(b) - 4;
		FOR n IN 0 .. size - 1 LOOP -- CRC-32C
			crc := crc # get_byte(b, n);
			FOR k IN 1 .. 8 LOOP crc := (crc >> 1) # ((crc & 1) * 2197175160); END LOOP;
		END LOOP;
	END IF;
	IF b IS NULL OR get_byte(b, 0) NOT IN (1, 2) OR substr(b, size + 1) <> substr(int8send(crc # 4294967295), 5) THEN
		RAISE '% is not a Pemba token', quote_nullable(left(token, 64))
			USING ERRCODE = 'invalid_parameter_value', HINT = 'Pass the ZedToken that a write returned.';
	END IF;
	FOR n IN 1 .. 2 LOOP -- two varints
		epoch := revision; revision := 0; weight := 1;
		LOOP
			revision := revision + (get_byte(b, pos) & 127) * weight;
			weight := weight * 128; pos := pos + 1;
			EXIT WHEN get_byte(b, pos - 1) < 128;
		END LOOP;
	END LOOP;
	cluster_id := substr(b, 2, 8);
	history := substr(b, pos + 1, size - pos);
END $_$;
CREATE FUNCTION pemba.sets_of(t text, i text) RETURNS integer[]
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
	RETURN array_remove("pemba".subject_sets(NULL, t, i), CASE WHEN "pemba".is_excepted(t, i) THEN "pemba".subject_number(t, '*') END);
END $$;
CREATE FUNCTION pemba.subject_number(t text, i text) RETURNS integer
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
	RETURN coalesce((SELECT id FROM "pemba".sets WHERE type = t AND object_id = i AND relation = ''), 0);
END $$;
CREATE FUNCTION pemba.subject_sets(permission text, t text, i text) RETURNS integer[]
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
	PERFORM "pemba".assert_fresh(permission || '@' || t);
	IF permission IS NOT NULL AND coalesce(i, '') = '' THEN -- an unset variable in a policy
		RETURN NULL;
	END IF;
	RETURN (SELECT array_agg(x) FROM (
		SELECT id AS x FROM "pemba".sets WHERE type = t AND relation = '' AND object_id IN (i, '*')
		UNION ALL SELECT set_id FROM "pemba".members WHERE type = t AND id = i AND state = 2
		UNION ALL SELECT w.set_id FROM "pemba".members w WHERE w.type = t AND w.id = '*' AND w.state = 2
			AND NOT EXISTS (SELECT FROM "pemba".members m WHERE m.type = t AND m.id = i AND m.set_id = w.set_id)
	) q);
END $$;
CREATE FUNCTION pemba.to_bigint(id text) RETURNS bigint
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $_$
	SELECT CASE WHEN id !~ '^(0|-?[1-9][0-9]*)$' THEN NULL
		WHEN id::numeric BETWEEN -9223372036854775808 AND 9223372036854775807 THEN id::bigint END
$_$;
CREATE FUNCTION pemba.to_uuid(id text) RETURNS uuid
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
	SELECT CASE WHEN translate(id, '123456789abcdef', '000000000000000') = '00000000-0000-0000-0000-000000000000' THEN id::uuid END
$$;
CREATE FUNCTION pemba.wait_for(token text, timeout interval DEFAULT '00:00:05'::interval) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE began timestamptz := clock_timestamp(); want record; have record; same bool;
BEGIN
	SELECT * INTO want FROM "pemba".parse_token(token);
	LOOP
		SELECT p.*, s.heartbeat INTO have FROM "pemba".sync s, "pemba".parse_token(s.token) p;
		same := (have.cluster_id, have.epoch, have.history) = (want.cluster_id, want.epoch, want.history);
		IF same AND have.revision >= want.revision
			OR have.cluster_id = want.cluster_id AND have.epoch > want.epoch AND have.heartbeat >= began THEN
			RETURN;
		ELSIF current_setting('transaction_isolation') IN ('repeatable read', 'serializable') THEN
			RAISE 'the snapshot of this transaction does not include the token'
				USING ERRCODE = 'PM003', HINT = 'Call wait_for before the transaction, in READ COMMITTED.';
		ELSIF (clock_timestamp() - began < timeout) IS NOT TRUE THEN
			RAISE 'permissions did not reach revision % within %', want.revision, timeout USING ERRCODE = 'PM003',
				DETAIL = CASE WHEN same THEN format('They are at revision %s.', have.revision) ELSE 'The token is from another cluster or history.' END;
		END IF;
		PERFORM pg_sleep(0.01);
	END LOOP;
END $$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE public.shares (
    doc text NOT NULL,
    usr integer NOT NULL
);
CREATE FUNCTION pemba_app.find_3(bigint[]) RETURNS text[]
    LANGUAGE sql STABLE
    RETURN ARRAY(SELECT shares.doc FROM public.shares WHERE (shares.usr = ANY ($1)));
CREATE FUNCTION pemba_app.id(text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN CASE WHEN (($1 COLLATE "C") ~ '^(?!=_)[a-zA-Z0-9/_|=+-]*$'::text) THEN $1 ELSE ('=_'::text || (SELECT string_agg(CASE WHEN (u.c ~ '[a-zA-Z0-9/_|+-]'::text) THEN u.c ELSE regexp_replace(encode(convert_to(u.c, 'UTF8'::name), 'hex'::text), '(..)'::text, '=\1'::text, 'g'::text) END, ''::text ORDER BY u.n) AS string_agg FROM unnest(string_to_array(($1 COLLATE "C"), NULL::text)) WITH ORDINALITY u(c, n))) END;
CREATE TABLE public.memberships (
    team text NOT NULL,
    login text NOT NULL
);
CREATE FUNCTION pemba_app.key_1_0(public.memberships) RETURNS text
    LANGUAGE sql IMMUTABLE
    RETURN ($1).team;
CREATE FUNCTION pemba_app.key_1_1(public.memberships) RETURNS text
    LANGUAGE sql IMMUTABLE
    RETURN ($1).login;
CREATE FUNCTION pemba_app.key_2_0(public.shares) RETURNS text
    LANGUAGE sql IMMUTABLE
    RETURN ($1).doc;
CREATE TABLE public.users (
    id integer NOT NULL,
    login text,
    active boolean
);
CREATE FUNCTION pemba_app.key_3_0(public.users) RETURNS text
    LANGUAGE sql IMMUTABLE
    RETURN (($1).id)::text;
CREATE FUNCTION pemba_app.mark_1() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ BEGIN
  IF TG_OP <> 'INSERT' THEN INSERT INTO pemba_app.marks (entry, key, subject) VALUES (1, pemba_app.key_1_0(OLD), pemba_app.key_1_1(OLD)); END IF;
  IF TG_OP <> 'DELETE' THEN INSERT INTO pemba_app.marks (entry, key, subject) VALUES (1, pemba_app.key_1_0(NEW), pemba_app.key_1_1(NEW)); END IF;
  RETURN NULL;
END $$;
CREATE FUNCTION pemba_app.mark_2() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ BEGIN
  IF TG_OP <> 'INSERT' THEN INSERT INTO pemba_app.marks (entry, key, subject) VALUES (2, pemba_app.key_2_0(OLD), NULL); END IF;
  IF TG_OP <> 'DELETE' THEN INSERT INTO pemba_app.marks (entry, key, subject) VALUES (2, pemba_app.key_2_0(NEW), NULL); END IF;
  RETURN NULL;
END $$;
CREATE FUNCTION pemba_app.mark_3() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ BEGIN
  IF TG_OP <> 'INSERT' THEN INSERT INTO pemba_app.marks (entry, key, subject) VALUES (3, pemba_app.key_3_0(OLD), NULL); END IF;
  IF TG_OP <> 'DELETE' THEN INSERT INTO pemba_app.marks (entry, key, subject) VALUES (3, pemba_app.key_3_0(NEW), NULL); END IF;
  RETURN NULL;
END $$;
CREATE FUNCTION pemba_app.token() RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ BEGIN
  INSERT INTO pemba_app.marks (entry) VALUES (0);
  RETURN concat_ws('.', 'pg.app', (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint,
    (extract(epoch FROM clock_timestamp()) * 1000000)::bigint, pg_current_xact_id());
END $$;
CREATE TABLE pemba.document_view (
    id text NOT NULL,
    set_id integer NOT NULL,
    state smallint NOT NULL
);
COMMENT ON TABLE pemba.document_view IS 'rows of permission sets, made by pemba sync';
CREATE TABLE pemba.members (
    type text NOT NULL,
    id text NOT NULL,
    set_id integer NOT NULL,
    state smallint NOT NULL
);
COMMENT ON TABLE pemba.members IS 'rows of permission sets, made by pemba sync';
CREATE TABLE pemba."pemba:tables" (
    permission text NOT NULL,
    name text NOT NULL
);
CREATE UNLOGGED TABLE pemba."pemba:writers" (
    name text NOT NULL,
    owner text,
    pid integer,
    expires timestamp with time zone DEFAULT '-infinity'::timestamp with time zone NOT NULL
);
CREATE TABLE pemba.sets (
    id integer NOT NULL,
    type text NOT NULL,
    object_id text NOT NULL,
    relation text NOT NULL
);
COMMENT ON TABLE pemba.sets IS 'rows of permission sets, made by pemba sync';
ALTER TABLE pemba.sets ALTER COLUMN id ADD GENERATED BY DEFAULT AS IDENTITY (
    SEQUENCE NAME pemba.sets_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE pemba.sync (
    format integer NOT NULL,
    follow text,
    revision bigint,
    token text,
    at timestamp with time zone,
    heartbeat timestamp with time zone,
    max_staleness interval,
    missing text[],
    cluster_list boolean
);
CREATE TABLE pemba_app.bad_rows (
    gives text,
    resource text,
    subject text,
    reason text
);
ALTER TABLE ONLY pemba_app.bad_rows REPLICA IDENTITY FULL;
CREATE TABLE pemba_app.marks (
    entry integer NOT NULL,
    key text,
    subject text,
    round bigint
)
WITH (vacuum_truncate='false');
ALTER TABLE ONLY pemba_app.marks REPLICA IDENTITY FULL;
CREATE UNLOGGED TABLE pemba_app."pemba:writers" (
    name text NOT NULL,
    owner text,
    pid integer,
    expires timestamp with time zone DEFAULT '-infinity'::timestamp with time zone NOT NULL
);
CREATE VIEW pemba_app.rule_1 AS
 SELECT memberships.team AS resource,
    memberships.login AS subject
   FROM public.memberships;
CREATE VIEW pemba_app.rule_2 AS
 SELECT shares.doc AS resource,
    users.login AS subject
   FROM (public.shares
     JOIN public.users ON ((users.id = shares.usr)))
  WHERE users.active;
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
CREATE TABLE public.documents (
    id text NOT NULL,
    created timestamp with time zone
);
INSERT INTO pemba.document_view VALUES ('d1', 1, 2);
INSERT INTO pemba.document_view VALUES ('d2', 2, 2);
INSERT INTO pemba.document_view VALUES ('d2', 3, 2);
INSERT INTO pemba.document_view VALUES ('d3', 4, 2);
INSERT INTO pemba.document_view VALUES ('d3', 3, 0);
INSERT INTO pemba.members VALUES ('user', 'ana', 1, 2);
INSERT INTO pemba.members VALUES ('user', 'bo', 1, 2);
INSERT INTO pemba."pemba:tables" VALUES ('document#view', 'document_view');
INSERT INTO pemba."pemba:writers" VALUES ('pemba sync', NULL, 18765, '-infinity');
INSERT INTO pemba.sets VALUES (1, 'group', 'staff', 'member');
INSERT INTO pemba.sets VALUES (2, 'user', 'ana', '');
INSERT INTO pemba.sets VALUES (3, 'user', 'eve', '');
INSERT INTO pemba.sets VALUES (4, 'user', '*', '');
INSERT INTO pemba.sync VALUES (2, 'document#view@user', 13, 'AZBrB9QJ976IAQ23Hbl6', '2026-12-29 05:24:14.445+00', '2026-12-29 05:24:15.577885+00', NULL, NULL, false);
INSERT INTO pemba_app.marks VALUES (-1, NULL, NULL, 1);
INSERT INTO pemba_app.marks VALUES (1, 'staff', 'bo', NULL);
INSERT INTO pemba_app."pemba:writers" VALUES ('pemba source', NULL, 18756, '-infinity');
INSERT INTO pemba_app.state VALUES ('a7c74f36-ac66-4c1c-a445-bc0bd59b81f7', '[{"number":1,"gives":"group#member@user","entries":[{"number":1,"resource":"team","subject":"login"}],"columns":{"resource":"text","subject":"text"}},{"number":2,"gives":"document#viewer@user","entries":[{"number":2,"resource":"doc"},{"number":3,"key":"id","key_type":"bigint"}],"columns":{"resource":"text","subject":"text"}}]', 1, 0, 'Q565JX5JMXOHOHN4J7KFJFI35T', '', '2fc0fae98e2dbc1df0151b5caf43f4701fbfce48531a22de0fe0e9b4ed5fe8a4', '8695611ad747a62c3df96df4cbb991432b66f6c9508166b1d1ada8b26a4cdbee', '2026-12-29 05:24:14.40728+00');
INSERT INTO public.documents VALUES ('d1', NULL);
INSERT INTO public.documents VALUES ('d2', NULL);
INSERT INTO public.documents VALUES ('d3', NULL);
INSERT INTO public.memberships VALUES ('staff', 'ana');
INSERT INTO public.shares VALUES ('d2', 1);
INSERT INTO public.shares VALUES ('d2', 2);
INSERT INTO public.users VALUES (1, 'ana', true);
INSERT INTO public.users VALUES (2, 'eve', true);
SELECT pg_catalog.setval('pemba.sets_id_seq', 4, true);
ALTER TABLE ONLY pemba.document_view
    ADD CONSTRAINT document_view_pkey PRIMARY KEY (id, set_id) INCLUDE (state);
ALTER TABLE ONLY pemba.members
    ADD CONSTRAINT members_pkey PRIMARY KEY (type, id, set_id);
ALTER TABLE ONLY pemba."pemba:tables"
    ADD CONSTRAINT "pemba:tables_name_key" UNIQUE (name);
ALTER TABLE ONLY pemba."pemba:tables"
    ADD CONSTRAINT "pemba:tables_pkey" PRIMARY KEY (permission);
ALTER TABLE ONLY pemba."pemba:writers"
    ADD CONSTRAINT "pemba:writers_pkey" PRIMARY KEY (name);
ALTER TABLE ONLY pemba.sets
    ADD CONSTRAINT sets_pkey PRIMARY KEY (id);
ALTER TABLE ONLY pemba.sets
    ADD CONSTRAINT sets_type_object_id_relation_key UNIQUE (type, object_id, relation);
ALTER TABLE ONLY pemba.sync
    ADD CONSTRAINT sync_pkey PRIMARY KEY (format);
ALTER TABLE ONLY pemba_app."pemba:writers"
    ADD CONSTRAINT "pemba:writers_pkey" PRIMARY KEY (name);
ALTER TABLE ONLY pemba_app.state
    ADD CONSTRAINT state_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.documents
    ADD CONSTRAINT documents_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.memberships
    ADD CONSTRAINT memberships_pkey PRIMARY KEY (team, login);
ALTER TABLE ONLY public.shares
    ADD CONSTRAINT shares_pkey PRIMARY KEY (doc, usr);
ALTER TABLE ONLY public.users
    ADD CONSTRAINT users_pkey PRIMARY KEY (id);
CREATE INDEX document_view_set_id_id_idx ON pemba.document_view USING btree (set_id, id) WHERE (state < 2);
CREATE INDEX document_view_set_id_id_state_idx ON pemba.document_view USING btree (set_id, id) INCLUDE (state);
CREATE INDEX marks_round_idx ON pemba_app.marks USING btree (round);
CREATE TRIGGER "pemba_app:1:rows" AFTER INSERT OR DELETE ON public.memberships FOR EACH ROW EXECUTE FUNCTION pemba_app.mark_1();
ALTER TABLE public.memberships ENABLE ALWAYS TRIGGER "pemba_app:1:rows";
CREATE TRIGGER "pemba_app:1:update" AFTER UPDATE ON public.memberships FOR EACH ROW WHEN (record_image_ne(ROW(old.login, old.team), ROW(new.login, new.team))) EXECUTE FUNCTION pemba_app.mark_1();
ALTER TABLE public.memberships ENABLE ALWAYS TRIGGER "pemba_app:1:update";
CREATE TRIGGER "pemba_app:2:rows" AFTER INSERT OR DELETE ON public.shares FOR EACH ROW EXECUTE FUNCTION pemba_app.mark_2();
ALTER TABLE public.shares ENABLE ALWAYS TRIGGER "pemba_app:2:rows";
CREATE TRIGGER "pemba_app:2:update" AFTER UPDATE ON public.shares FOR EACH ROW WHEN (record_image_ne(ROW(old.doc, old.usr), ROW(new.doc, new.usr))) EXECUTE FUNCTION pemba_app.mark_2();
ALTER TABLE public.shares ENABLE ALWAYS TRIGGER "pemba_app:2:update";
CREATE TRIGGER "pemba_app:3:rows" AFTER INSERT OR DELETE ON public.users FOR EACH ROW EXECUTE FUNCTION pemba_app.mark_3();
ALTER TABLE public.users ENABLE ALWAYS TRIGGER "pemba_app:3:rows";
CREATE TRIGGER "pemba_app:3:update" AFTER UPDATE ON public.users FOR EACH ROW WHEN (record_image_ne(ROW(old.active, old.id, old.login), ROW(new.active, new.id, new.login))) EXECUTE FUNCTION pemba_app.mark_3();
ALTER TABLE public.users ENABLE ALWAYS TRIGGER "pemba_app:3:update";
GRANT USAGE ON SCHEMA pemba_app TO PUBLIC;
REVOKE ALL ON FUNCTION pemba_app.mark_1() FROM PUBLIC;
REVOKE ALL ON FUNCTION pemba_app.mark_2() FROM PUBLIC;
REVOKE ALL ON FUNCTION pemba_app.mark_3() FROM PUBLIC;
