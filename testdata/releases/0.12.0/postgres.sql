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
CREATE TABLE public.memberships (
    team text NOT NULL,
    login text NOT NULL
);
CREATE FUNCTION pemba_app.key_1_0(public.memberships) RETURNS text
    LANGUAGE sql STABLE
    RETURN ($1).team;
CREATE FUNCTION pemba_app.key_1_1(public.memberships) RETURNS text
    LANGUAGE sql STABLE
    RETURN ($1).login;
CREATE TABLE public.shares (
    doc text NOT NULL,
    usr integer NOT NULL
);
CREATE FUNCTION pemba_app.key_2_0(public.shares) RETURNS text
    LANGUAGE sql STABLE
    RETURN ($1).doc;
CREATE TABLE public.users (
    id integer NOT NULL,
    login text,
    active boolean
);
CREATE FUNCTION pemba_app.key_3_0(public.users) RETURNS text
    LANGUAGE sql STABLE
    RETURN ($1).login;
CREATE FUNCTION pemba_app.mark_1() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    AS $$
DECLARE xid bigint := pg_catalog.txid_current(); old_0 pg_catalog.text; new_0 pg_catalog.text; old_1 pg_catalog.text; new_1 pg_catalog.text;
BEGIN
  BEGIN
    IF 'pemba_app.marks'::pg_catalog.regclass IS NULL OR pg_catalog.texteq(pg_catalog.current_setting('session_replication_role'), 'replica') THEN
      IF NOT EXISTS (SELECT FROM pemba_app.state WHERE pg_catalog.texteq(fingerprint, pg_catalog.concat(tableoid))) THEN RETURN NULL; END IF;
    END IF;
    IF pg_catalog.textne(TG_OP, 'INSERT') THEN old_0 := pemba_app.key_1_0(OLD); old_1 := pemba_app.key_1_1(OLD); END IF;
    IF pg_catalog.textne(TG_OP, 'DELETE') THEN new_0 := pemba_app.key_1_0(NEW); new_1 := pemba_app.key_1_1(NEW); END IF;
  EXCEPTION WHEN OTHERS THEN
    IF pg_catalog.to_regclass('pemba_app.marks') IS NOT NULL THEN INSERT INTO pemba_app.marks (entry, round) VALUES ('-168908550', xid); END IF;
    RETURN NULL;
  END;
  IF pg_catalog.textne(TG_OP, 'INSERT') THEN
    INSERT INTO pemba_app.marks (entry, key, subject, round) VALUES (849070097, old_0, old_1, xid);
    IF pg_catalog.texteq(TG_OP, 'DELETE') OR true AND coalesce(pg_catalog.texteq(old_0, new_0), old_0 IS NULL AND new_0 IS NULL) AND coalesce(pg_catalog.texteq(old_1, new_1), old_1 IS NULL AND new_1 IS NULL) THEN RETURN NULL; END IF;
  END IF;
  INSERT INTO pemba_app.marks (entry, key, subject, round) VALUES (849070097, new_0, new_1, xid);
  RETURN NULL;
END $$;
COMMENT ON FUNCTION pemba_app.mark_1() IS 'd4b0c5053cba68cdd1dc7d7f379f153e b146c1388e838c8d5c328730e2f541bfc03743d4fd2e8f7ae78d06de7d2c5dc3';
CREATE FUNCTION pemba_app.mark_2() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    AS $$
DECLARE xid bigint := pg_catalog.txid_current(); old_0 pg_catalog.text; new_0 pg_catalog.text;
BEGIN
  BEGIN
    IF 'pemba_app.marks'::pg_catalog.regclass IS NULL OR pg_catalog.texteq(pg_catalog.current_setting('session_replication_role'), 'replica') THEN
      IF NOT EXISTS (SELECT FROM pemba_app.state WHERE pg_catalog.texteq(fingerprint, pg_catalog.concat(tableoid))) THEN RETURN NULL; END IF;
    END IF;
    IF pg_catalog.textne(TG_OP, 'INSERT') THEN old_0 := pemba_app.key_2_0(OLD); END IF;
    IF pg_catalog.textne(TG_OP, 'DELETE') THEN new_0 := pemba_app.key_2_0(NEW); END IF;
  EXCEPTION WHEN OTHERS THEN
    IF pg_catalog.to_regclass('pemba_app.marks') IS NOT NULL THEN INSERT INTO pemba_app.marks (entry, round) VALUES ('-631363753', xid); END IF;
    RETURN NULL;
  END;
  IF pg_catalog.textne(TG_OP, 'INSERT') THEN
    INSERT INTO pemba_app.marks (entry, key, subject, round) VALUES (176350176, old_0, NULL, xid);
    IF pg_catalog.texteq(TG_OP, 'DELETE') OR true AND coalesce(pg_catalog.texteq(old_0, new_0), old_0 IS NULL AND new_0 IS NULL) THEN RETURN NULL; END IF;
  END IF;
  INSERT INTO pemba_app.marks (entry, key, subject, round) VALUES (176350176, new_0, NULL, xid);
  RETURN NULL;
END $$;
COMMENT ON FUNCTION pemba_app.mark_2() IS '909af6cc117f6624fc65cde2a64ee1ed ff8d70251ff21ef983315ac27bd9bfa6c1e6cb168381e382bab2e8a6f0e62946';
CREATE FUNCTION pemba_app.mark_3() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    AS $$
DECLARE xid bigint := pg_catalog.txid_current(); old_0 pg_catalog.text; new_0 pg_catalog.text;
BEGIN
  BEGIN
    IF 'pemba_app.marks'::pg_catalog.regclass IS NULL OR pg_catalog.texteq(pg_catalog.current_setting('session_replication_role'), 'replica') THEN
      IF NOT EXISTS (SELECT FROM pemba_app.state WHERE pg_catalog.texteq(fingerprint, pg_catalog.concat(tableoid))) THEN RETURN NULL; END IF;
    END IF;
    IF pg_catalog.textne(TG_OP, 'INSERT') THEN old_0 := pemba_app.key_3_0(OLD); END IF;
    IF pg_catalog.textne(TG_OP, 'DELETE') THEN new_0 := pemba_app.key_3_0(NEW); END IF;
  EXCEPTION WHEN OTHERS THEN
    IF pg_catalog.to_regclass('pemba_app.marks') IS NOT NULL THEN INSERT INTO pemba_app.marks (entry, round) VALUES ('-601407679', xid); END IF;
    RETURN NULL;
  END;
  IF pg_catalog.textne(TG_OP, 'INSERT') THEN
    INSERT INTO pemba_app.marks (entry, key, subject, round) VALUES (511346481, NULL, old_0, xid);
    IF pg_catalog.texteq(TG_OP, 'DELETE') OR true AND coalesce(pg_catalog.texteq(old_0, new_0), old_0 IS NULL AND new_0 IS NULL) THEN RETURN NULL; END IF;
  END IF;
  INSERT INTO pemba_app.marks (entry, key, subject, round) VALUES (511346481, NULL, new_0, xid);
  RETURN NULL;
END $$;
COMMENT ON FUNCTION pemba_app.mark_3() IS 'e345797e21a00ecc989e3a58429e1648 cee9e3a103d5c1c7e1bab55b791debe94398ce19ece44bee59d1c523f114b5a1';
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
CREATE TABLE pemba."pemba:sources" (
    name text NOT NULL,
    start bigint,
    at bigint,
    snapshot text
)
WITH (vacuum_truncate='false');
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
COMMENT ON TABLE pemba_app.state IS '17189-17268';
CREATE TABLE public.documents (
    id text NOT NULL,
    created timestamp with time zone
);
INSERT INTO pemba.document_view VALUES ('d1', 1, 2);
INSERT INTO pemba.document_view VALUES ('d2', 2, 2);
INSERT INTO pemba.document_view VALUES ('d2', 3, 2);
INSERT INTO pemba.document_view VALUES ('d2', 4, 2);
INSERT INTO pemba.document_view VALUES ('d3', 5, 2);
INSERT INTO pemba.document_view VALUES ('d3', 4, 0);
INSERT INTO pemba.members VALUES ('user', 'ana', 1, 2);
INSERT INTO pemba.members VALUES ('user', 'bo', 1, 2);
INSERT INTO pemba."pemba:sources" VALUES ('app', 1799446745914182, 1799446891255952, '879:879:');
INSERT INTO pemba."pemba:tables" VALUES ('document#view', 'document_view');
INSERT INTO pemba."pemba:writers" VALUES ('pemba sync', NULL, 22244, '-infinity');
INSERT INTO pemba.sets VALUES (1, 'group', 'staff', 'member');
INSERT INTO pemba.sets VALUES (2, 'user', '=_cy=40acme=2eexample', '');
INSERT INTO pemba.sets VALUES (3, 'user', 'ana', '');
INSERT INTO pemba.sets VALUES (4, 'user', 'eve', '');
INSERT INTO pemba.sets VALUES (5, 'user', '*', '');
INSERT INTO pemba.sync VALUES (2, 'document#view@user', 10, 'AfkDXjOVfdJJAQq5lZqM', '2027-01-08 22:21:31.263+00', '2027-01-08 22:21:31.254043+00', NULL, NULL, false);
INSERT INTO pemba_app.marks VALUES (849070097, 'staff', 'bo', 893, '2027-01-08 22:21:32.781358+00', 0.304935629238293);
INSERT INTO pemba_app."pemba:writers" VALUES ('pemba source', NULL, 22231, '-infinity');
INSERT INTO pemba_app.state VALUES ('8e87d2fc-1379-4c0a-a1e3-25a42a0121f4', '{"search_path":"\"$user\", public","rules":[{"number":1,"gives":"group#member@user","query":"SELECT \"team\" AS resource, \"login\" AS subject FROM \"memberships\"","names":{"memberships":["login","team"],"public.memberships":["login","team"]},"objects":{"17197.login":"2","17197.team":"1","public.memberships":"17197"},"fingerprint":"a37670876de2807ee97227e97675c761","columns":{"resource":"text","subject":"text"},"reads":{"public.memberships":["login","team"]},"watches":[{"table":"public.memberships","keys":["pemba_row.team","pemba_row.login"],"gives":[true,true]}]},{"number":2,"gives":"document#viewer@user","query":"SELECT doc AS resource, login AS subject FROM shares JOIN users ON id = usr WHERE active","names":{"public.shares":["doc","usr"],"public.users":["active","id","login"],"shares":["doc","usr"],"users":["active","id","login"]},"objects":{"17204.active":"3","17204.id":"1","17204.login":"2","17211.doc":"1","17211.usr":"2","public.shares":"17211","public.users":"17204"},"declared":[{"table":"public.shares","resource":"\"doc\""},{"table":"public.users","key":"\"id\"","resources":"SELECT doc FROM shares WHERE usr = ANY($1)"}],"fingerprint":"4e57814a1ba3b4fc606e1e9e77439cc3","columns":{"resource":"text","subject":"text"},"reads":{"public.shares":["doc","usr"],"public.users":["active","id","login"]},"watches":[{"table":"public.shares","keys":["pemba_row.doc",""],"gives":[true,false]},{"table":"public.users","keys":["","pemba_row.login"],"gives":[false,true]}]}],"format":1,"time_zone":"Etc/UTC"}', 1, 0, 'CUJWYAWM5S5YFBQ4RMCRYOMZGH', '!', '17268', 'stand-ins 8695611ad747a62c3df96df4cbb991432b66f6c9508166b1d1ada8b26a4cdbee', '2027-01-08 22:21:31.255952+00');
INSERT INTO public.documents VALUES ('d1', NULL);
INSERT INTO public.documents VALUES ('d2', NULL);
INSERT INTO public.documents VALUES ('d3', NULL);
INSERT INTO public.memberships VALUES ('staff', 'ana');
INSERT INTO public.shares VALUES ('d2', 1);
INSERT INTO public.shares VALUES ('d2', 2);
INSERT INTO public.shares VALUES ('d2', 3);
INSERT INTO public.users VALUES (1, 'ana', true);
INSERT INTO public.users VALUES (2, 'eve', true);
INSERT INTO public.users VALUES (3, 'cy@acme.example', true);
SELECT pg_catalog.setval('pemba.sets_id_seq', 1, false);
ALTER TABLE ONLY pemba.document_view
    ADD CONSTRAINT document_view_pkey PRIMARY KEY (id, set_id) INCLUDE (state);
ALTER TABLE ONLY pemba.members
    ADD CONSTRAINT members_pkey PRIMARY KEY (type, id, set_id);
ALTER TABLE ONLY pemba."pemba:sources"
    ADD CONSTRAINT "pemba:sources_pkey" PRIMARY KEY (name);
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
ALTER TABLE ONLY pemba_app.marks
    ADD CONSTRAINT marks_pkey PRIMARY KEY (round, at, salt);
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
CREATE INDEX document_view_set_id_id_idx1 ON pemba.document_view USING btree (set_id, id) WHERE (ascii(id) = 61);
CREATE INDEX document_view_set_id_id_state_idx ON pemba.document_view USING btree (set_id, id) INCLUDE (state);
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
REVOKE ALL ON FUNCTION pemba_app.resume() FROM PUBLIC;
REVOKE ALL ON FUNCTION pemba_app.suspend(VARIADIC tables regclass[]) FROM PUBLIC;
