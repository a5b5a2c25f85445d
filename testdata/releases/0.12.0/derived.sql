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
CREATE DOMAIN pemba.encoded_id AS bpchar;
CREATE FUNCTION pemba.as_login(login text) RETURNS text
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    AS $$
BEGIN
	IF starts_with(login COLLATE "C", '=_') AND "pemba".is_encoded(login) THEN
		RAISE invalid_parameter_value USING MESSAGE = 'the subject ' || login || ' could be a login or an encoded id: '
			'pass a login directly through encode_id, or cast an id to the type encoded_id',
			HINT = 'If a view or policy already calls encode_id, create it again from its original definition.';
	END IF;
	RETURN login;
END $$;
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
			USING ERRCODE = 'PM001', HINT = 'Check that pemba sync postgres runs and reaches the cluster. If the tables need not stay current, run it with --once --max-staleness 0.';
	ELSIF permission = ANY (s.missing) THEN
		RAISE 'the schema in Pemba lacks %', permission USING ERRCODE = 'PM002';
	ELSIF strpos(' ' || s.follow || ' ', ' ' || permission || ' ') = 0 THEN
		RAISE '% is not synchronized; the synchronized permissions are %', permission, s.follow USING ERRCODE = 'PM002';
	END IF;
END $$;
CREATE FUNCTION pemba.decode_id(id text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE STRICT
    AS $$
DECLARE part text; bytes bytea;
BEGIN
	IF NOT "pemba".is_encoded(id) THEN RETURN id; END IF;
	FOREACH part IN ARRAY string_to_array(substr(id COLLATE "C", 3), '=') LOOP
		bytes := CASE WHEN bytes IS NULL THEN decode(part, 'escape') ELSE bytes || decode(left(part, 2), 'hex') || decode(substr(part, 3), 'escape') END;
	END LOOP;
	IF id COLLATE "C" !~ '=(?:00|[89a-f])' THEN RETURN convert_from(bytes, 'UTF8'); END IF; -- without a subtransaction
	BEGIN
		RETURN convert_from(bytes, 'UTF8');
	EXCEPTION WHEN character_not_in_repertoire OR untranslatable_character THEN
		RETURN id;
	END;
END $$;
CREATE FUNCTION pemba."document_view:bigints"(t text, i text) RETURNS SETOF bigint
    LANGUAGE sql STABLE
    AS $$
	SELECT k FROM (SELECT "pemba".to_bigint(id) AS k FROM "pemba"."document_view:ids"(t, i) id OFFSET 0) q WHERE k IS NOT NULL
$$;
CREATE FUNCTION pemba."document_view:check"(t text, i text, k bigint) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
	SELECT "pemba"."document_view:check"(t, i, k::text)
$$;
CREATE FUNCTION pemba."document_view:check"(t text, i text, k text) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
	PERFORM "pemba".assert_fresh('document#view@' || t);
	k := "pemba".stored_id(k);
	RETURN EXISTS (SELECT FROM "pemba"."document_view:rows"(t, i) id WHERE id = k COLLATE "default");
END $$;
CREATE FUNCTION pemba."document_view:check"(t text, i text, k uuid) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
	SELECT "pemba"."document_view:check"(t, i, k::text)
$$;
CREATE FUNCTION pemba."document_view:ids"(t text, i text) RETURNS SETOF text
    LANGUAGE plpgsql STABLE ROWS 100
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
	PERFORM "pemba".assert_fresh('document#view@' || t); -- the scan of an empty table would not
	RETURN QUERY SELECT DISTINCT id FROM "pemba"."document_view:rows"(t, i) id;
	IF "pemba"."document_view_encoded"() THEN
		RETURN QUERY SELECT unnest("pemba".other_spellings(ARRAY (SELECT DISTINCT id FROM "pemba"."document_view:rows"(t, i) id WHERE ascii(id) = 61)));
	END IF;
END $$;
CREATE FUNCTION pemba."document_view:keys"(t text, i text) RETURNS SETOF text
    LANGUAGE plpgsql STABLE ROWS 100
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
	PERFORM "pemba".assert_fresh('document#view@' || t);
	RETURN QUERY SELECT DISTINCT CASE WHEN ascii(id) = 61 THEN "pemba".decode_id(id) ELSE id END FROM "pemba"."document_view:rows"(t, i) id;
END $$;
CREATE FUNCTION pemba."document_view:page"(t text, i text, OUT few text[], OUT many text[]) RETURNS record
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE sets int[] := "pemba".subject_sets('document#view', t, i); ids text[]; keys text[];
BEGIN
	IF EXISTS (SELECT FROM "pemba"."document_view" WHERE state = 2 AND set_id = ANY (sets) OFFSET 10000) THEN
		RETURN;
	ELSIF EXISTS (SELECT FROM "pemba"."document_view_except"(t, i)) THEN
		ids := ARRAY (SELECT id FROM "pemba"."document_view:rows"(t, i) id);
	ELSE
		ids := ARRAY (SELECT id FROM "pemba"."document_view" WHERE state = 2 AND set_id = ANY (sets));
	END IF;
	IF "pemba"."document_view_encoded"() THEN keys := "pemba".other_spellings(ids); END IF;
	IF cardinality(ids) <= 500 THEN
		few := ARRAY (SELECT DISTINCT unnest(ids || keys));
	ELSE
		many := CASE WHEN keys IS NULL THEN ids ELSE ids || keys END;
	END IF;
END $$;
CREATE FUNCTION pemba."document_view:rows"(t text, i text) RETURNS SETOF text
    LANGUAGE sql STABLE
    AS $$
	SELECT v.id FROM "pemba"."document_view" v
	WHERE v.state = 2 AND v.set_id = ANY ((SELECT "pemba".subject_sets('document#view', t, i))::int[])
		AND (v.set_id <> (SELECT "pemba".subject_number(t, '*')) OR v.id NOT IN (SELECT "pemba"."document_view_except"(t, i)))
$$;
CREATE FUNCTION pemba."document_view:uuids"(t text, i text) RETURNS SETOF uuid
    LANGUAGE sql STABLE
    AS $$
	SELECT k FROM (SELECT "pemba".to_uuid(id) AS k FROM "pemba"."document_view:ids"(t, i) id OFFSET 0) q WHERE k IS NOT NULL
$$;
CREATE FUNCTION pemba.document_view_bigints(t text, i character) RETURNS SETOF bigint
    LANGUAGE sql STABLE ROWS 100
    AS $$
	SELECT * FROM "pemba"."document_view:bigints"(t, i::text)
$$;
CREATE FUNCTION pemba.document_view_bigints(t text, i text) RETURNS SETOF bigint
    LANGUAGE sql STABLE ROWS 100
    AS $$
	SELECT * FROM "pemba"."document_view:bigints"(t, "pemba".as_login(i))
$$;
CREATE FUNCTION pemba.document_view_check(t text, i character, k bigint) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
	SELECT  "pemba"."document_view:check"(t, i::text, k)
$$;
CREATE FUNCTION pemba.document_view_check(t text, i character, k text) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
	SELECT  "pemba"."document_view:check"(t, i::text, k)
$$;
CREATE FUNCTION pemba.document_view_check(t text, i character, k uuid) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
	SELECT  "pemba"."document_view:check"(t, i::text, k)
$$;
CREATE FUNCTION pemba.document_view_check(t text, i text, k bigint) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
	SELECT  "pemba"."document_view:check"(t, "pemba".as_login(i), k)
$$;
CREATE FUNCTION pemba.document_view_check(t text, i text, k text) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
	SELECT  "pemba"."document_view:check"(t, "pemba".as_login(i), k)
$$;
CREATE FUNCTION pemba.document_view_check(t text, i text, k uuid) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
	SELECT  "pemba"."document_view:check"(t, "pemba".as_login(i), k)
$$;
CREATE FUNCTION pemba.document_view_encoded() RETURNS boolean
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
	RETURN (SELECT min(set_id) FROM "pemba"."document_view" WHERE ascii(id) = 61) IS NOT NULL;
END $$;
CREATE FUNCTION pemba.document_view_except(t text, i text) RETURNS SETOF text
    LANGUAGE plpgsql STABLE ROWS 10
    AS $$
DECLARE own int := "pemba".subject_number(t, "pemba".stored_subject(t, i));
BEGIN
	RETURN QUERY SELECT id FROM "pemba"."document_view" WHERE set_id = own AND state < 2;
END $$;
CREATE FUNCTION pemba.document_view_few(t text, i text) RETURNS text[]
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
	RETURN CASE WHEN NOT "pemba"."document_view_many"(t, i) THEN ARRAY (SELECT DISTINCT id FROM "pemba"."document_view:rows"(t, coalesce(nullif(i, ''), '=_=00')) id) END;
END $$;
CREATE FUNCTION pemba.document_view_ids(t text, i character) RETURNS SETOF text
    LANGUAGE sql STABLE ROWS 100
    AS $$
	SELECT * FROM "pemba"."document_view:ids"(t, i::text)
$$;
CREATE FUNCTION pemba.document_view_ids(t text, i text) RETURNS SETOF text
    LANGUAGE sql STABLE ROWS 100
    AS $$
	SELECT * FROM "pemba"."document_view:ids"(t, "pemba".as_login(i))
$$;
CREATE FUNCTION pemba.document_view_keys(t text, i character) RETURNS SETOF text
    LANGUAGE sql STABLE ROWS 100
    AS $$
	SELECT * FROM "pemba"."document_view:keys"(t, i::text)
$$;
CREATE FUNCTION pemba.document_view_keys(t text, i text) RETURNS SETOF text
    LANGUAGE sql STABLE ROWS 100
    AS $$
	SELECT * FROM "pemba"."document_view:keys"(t, "pemba".as_login(i))
$$;
CREATE FUNCTION pemba.document_view_many(t text, i text) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
	RETURN EXISTS (SELECT FROM "pemba"."document_view:rows"(t, coalesce(nullif(i, ''), '=_=00')) OFFSET 500) AND NOT "pemba".is_excepted(t, i);
END $$;
CREATE FUNCTION pemba.document_view_page(t text, i character, OUT few text[], OUT many text[]) RETURNS record
    LANGUAGE sql STABLE
    AS $$
	SELECT * FROM "pemba"."document_view:page"(t, i::text)
$$;
CREATE FUNCTION pemba.document_view_page(t text, i text, OUT few text[], OUT many text[]) RETURNS record
    LANGUAGE sql STABLE
    AS $$
	SELECT * FROM "pemba"."document_view:page"(t, "pemba".as_login(i))
$$;
CREATE FUNCTION pemba.document_view_rows(t text, i character) RETURNS SETOF text
    LANGUAGE sql STABLE ROWS 100
    AS $$
	SELECT * FROM "pemba"."document_view:rows"(t, i::text)
$$;
CREATE FUNCTION pemba.document_view_rows(t text, i text) RETURNS SETOF text
    LANGUAGE sql STABLE ROWS 100
    AS $$
	SELECT * FROM "pemba"."document_view:rows"(t, "pemba".as_login(i))
$$;
CREATE FUNCTION pemba.document_view_uuids(t text, i character) RETURNS SETOF uuid
    LANGUAGE sql STABLE ROWS 100
    AS $$
	SELECT * FROM "pemba"."document_view:uuids"(t, i::text)
$$;
CREATE FUNCTION pemba.document_view_uuids(t text, i text) RETURNS SETOF uuid
    LANGUAGE sql STABLE ROWS 100
    AS $$
	SELECT * FROM "pemba"."document_view:uuids"(t, "pemba".as_login(i))
$$;
CREATE FUNCTION pemba.encode_id(VARIADIC keys text[]) RETURNS pemba.encoded_id
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    AS $$
DECLARE key text := keys[1];
BEGIN
	IF cardinality(keys) <> 1 THEN
		RAISE invalid_parameter_value USING MESSAGE = 'encode_id takes one argument';
	END IF;
	IF key IS NULL OR (key COLLATE "C" !~ '[^a-zA-Z0-9/_|+-]' AND octet_length(key) <= 1024) THEN
		RETURN key; -- without starting a query
	END IF;
	RETURN CASE WHEN key COLLATE "C" !~ '^=_|[^a-zA-Z0-9/_|=+-]' AND octet_length(key) <= 1024 THEN key ELSE '=_' || (
  SELECT string_agg(CASE WHEN position(substr(u.b, g.n, 1) IN 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/_|+-'::bytea) > 0
    THEN chr(get_byte(u.b, g.n - 1)) ELSE '=' || encode(substr(u.b, g.n, 1), 'hex') END, '' ORDER BY g.n)
  FROM convert_to(key, CASE getdatabaseencoding() WHEN 'SQL_ASCII' THEN 'SQL_ASCII' ELSE 'UTF8' END::name) u (b), generate_series(1, length(u.b)) g (n)) END;
END $$;
CREATE FUNCTION pemba.is_encoded(id text) RETURNS boolean
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $_$
	SELECT NOT false AND id COLLATE "C" ~ '^=_(?:[a-zA-Z0-9/_|+-]|=(?:[0189a-f][0-9a-f]|2[0-9ace]|3[a-f]|[46]0|5[b-e]|7[bd-f]))*$'
		AND id COLLATE "C" ~ '^=_=3d_|.=(?:[^3]|3[^d])'
$_$;
CREATE FUNCTION pemba.is_excepted(t text, i text) RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE wild int := "pemba".subject_number(t, '*'); own int;
BEGIN
	IF wild = 0 THEN RETURN false; END IF;
	own := "pemba".subject_number(t, "pemba".stored_subject(t, i));
	IF to_regclass('"pemba"."document_view"') IS NOT NULL THEN
		IF EXISTS (SELECT FROM "pemba"."document_view" e JOIN "pemba"."document_view" w USING (id) WHERE e.set_id = own AND e.state < 2 AND w.set_id = wild AND w.state = 2) THEN RETURN true; END IF;
	END IF; 
	RETURN false;
END $$;
CREATE FUNCTION pemba.other_spellings(ids text[]) RETURNS text[]
    LANGUAGE plpgsql IMMUTABLE
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
	RETURN ARRAY (SELECT k FROM (SELECT "pemba".decode_id(id) AS k FROM unnest(ids) id WHERE NOT false AND ascii(id) = ascii('=') OFFSET 0) q
		WHERE k COLLATE "C" ~ '[^a-zA-Z0-9/_|=+-]');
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
CREATE FUNCTION pemba.source_reached(token text) RETURNS boolean
    LANGUAGE plpgsql STABLE
    AS $_$
DECLARE f text[] := regexp_match(token COLLATE "C", '^pg[.]([a-z][a-z0-9_]*)[.]([0-9]{1,18})[.]([0-9]{1,18})[.]([0-9]{1,18})$');
BEGIN
	IF token ~ '[.][0-9]+-[0-9]+$' THEN
		RAISE 'the token is from a copy of the database that source % follows', split_part(token, '.', 2)
			USING ERRCODE = 'invalid_parameter_value', HINT = 'If the copy has become the source, take a new token.';
	ELSIF f IS NULL THEN
		RAISE '% is not of the form pg.NAME.START.TIME.XID', quote_literal(left(token, 120))
			USING ERRCODE = 'invalid_parameter_value', HINT = 'Pass the result of token() unchanged.';
	END IF;
	RETURN (SELECT CASE WHEN start = f[2]::bigint THEN txid_visible_in_snapshot(f[4]::bigint, snapshot::txid_snapshot)
			ELSE f[3]::bigint < at AND f[4]::bigint NOT IN (SELECT txid_snapshot_xip(snapshot::txid_snapshot)) END
		FROM "pemba"."pemba:sources" WHERE name = f[1]);
EXCEPTION WHEN undefined_table THEN
	RETURN NULL;
END $_$;
CREATE FUNCTION pemba.stored_id(k text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    AS $$
BEGIN
	RETURN CASE WHEN k COLLATE "C" ~ '[^a-zA-Z0-9/_|=+-]' THEN "pemba".encode_id(k)::text ELSE k END;
END $$;
CREATE FUNCTION pemba.stored_subject(t text, i text) RETURNS text
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
	IF starts_with(i COLLATE "C", '=_') THEN
		IF "pemba".is_encoded(i) THEN RETURN i; END IF;
		IF "pemba".subject_number(t, i) <> 0 OR EXISTS (SELECT FROM "pemba".members WHERE type = t AND id = i) THEN RETURN i; END IF;
	END IF;
	RETURN "pemba".encode_id(i)::text;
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
	i := "pemba".stored_subject(t, i);
	IF NOT false AND octet_length(i) > 1024 THEN -- Pemba cannot hold a ban of this subject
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
DECLARE began timestamptz := clock_timestamp(); want record; have record; same bool; reached bool;
	of_source bool := token LIKE 'pg.%';
BEGIN
	LOOP
		IF of_source THEN
			SELECT r INTO reached FROM "pemba".source_reached(token) r;
		ELSE
			SELECT * INTO want FROM "pemba".parse_token(token);
			SELECT p.*, s.heartbeat INTO have FROM "pemba".sync s, "pemba".parse_token(s.token) p;
			same := (have.cluster_id, have.epoch, have.history) = (want.cluster_id, want.epoch, want.history);
			reached := same AND have.revision >= want.revision
				OR have.cluster_id = want.cluster_id AND have.epoch > want.epoch AND have.heartbeat >= began;
		END IF;
		IF reached THEN
			RETURN;
		ELSIF current_setting('transaction_isolation') IN ('repeatable read', 'serializable') THEN
			RAISE 'the snapshot of this transaction does not include the token'
				USING ERRCODE = 'PM003', HINT = 'Call wait_for before the transaction, in READ COMMITTED.';
		ELSIF (clock_timestamp() - began < timeout) IS NOT TRUE THEN
			IF of_source THEN
				RAISE 'permissions did not reach the token of source % within %', split_part(token, '.', 2), timeout USING ERRCODE = 'PM003',
					HINT = CASE WHEN reached IS NULL THEN 'Sync has not seen this source. See pemba source status; a scoped key of sync needs documents=pemba-source/.'
						ELSE 'Commit the transaction first, see pemba source status, and check that sync runs.' END;
			END IF;
			RAISE 'permissions did not reach revision % within %', want.revision, timeout USING ERRCODE = 'PM003',
				DETAIL = CASE WHEN same THEN format('They are at revision %s.', have.revision) ELSE 'The token is from another cluster or history.' END;
		END IF;
		PERFORM pg_sleep(0.01);
	END LOOP;
END $$;
SET default_tablespace = '';
SET default_table_access_method = heap;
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
CREATE TABLE public.documents (
    id text NOT NULL,
    created timestamp with time zone
);
INSERT INTO pemba.document_view VALUES ('d1', 1, 2);
INSERT INTO pemba.document_view VALUES ('d2', 1, 2);
INSERT INTO pemba.members VALUES ('user', 'ana', 2, 2);
INSERT INTO pemba.members VALUES ('user', 'bo', 2, 2);
INSERT INTO pemba.members VALUES ('user', 'eve', 2, 2);
INSERT INTO pemba.members VALUES ('user', 'ana', 1, 2);
INSERT INTO pemba.members VALUES ('user', 'bo', 1, 2);
INSERT INTO pemba.members VALUES ('user', 'ana', 3, 2);
INSERT INTO pemba.members VALUES ('user', 'bo', 3, 2);
INSERT INTO pemba."pemba:tables" VALUES ('document#view', 'document_view');
INSERT INTO pemba."pemba:writers" VALUES ('pemba sync', NULL, 22404, '-infinity');
INSERT INTO pemba.sets VALUES (1, 'group', 'staff', 'member__927f150d5db0f2111b409519afe8d52e');
INSERT INTO pemba.sets VALUES (2, 'group', 'staff', 'member');
INSERT INTO pemba.sets VALUES (3, 'tenant', 'acme', 'member');
INSERT INTO pemba.sync VALUES (2, ' document#view@user', 7, 'AVO81ptV9TRNAQfMi2Rv', '2027-01-08 22:21:33.964+00', '2027-01-08 22:21:34.661959+00', NULL, NULL, false);
INSERT INTO public.documents VALUES ('d1', NULL);
INSERT INTO public.documents VALUES ('d2', NULL);
INSERT INTO public.documents VALUES ('d3', NULL);
SELECT pg_catalog.setval('pemba.sets_id_seq', 1, false);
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
ALTER TABLE ONLY public.documents
    ADD CONSTRAINT documents_pkey PRIMARY KEY (id);
CREATE INDEX document_view_set_id_id_idx ON pemba.document_view USING btree (set_id, id) WHERE (state < 2);
CREATE INDEX document_view_set_id_id_idx1 ON pemba.document_view USING btree (set_id, id) WHERE (ascii(id) = 61);
CREATE INDEX document_view_set_id_id_state_idx ON pemba.document_view USING btree (set_id, id) INCLUDE (state);
