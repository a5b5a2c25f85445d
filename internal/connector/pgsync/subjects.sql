-- t and i are the type and id of a subject. PL/pgSQL caches plans; planning an SQL function
-- at each call takes longer than running it.

CREATE OR REPLACE FUNCTION {schema}.subject_number(t text, i text) RETURNS int LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN coalesce((SELECT id FROM {schema}.sets WHERE type = t AND object_id = i AND relation = ''), 0);
END $$;

-- The id for either spelling of a subject. Text that begins with =_ without being encoded is a
-- key, unless a client wrote it to Pemba as it is.
CREATE OR REPLACE FUNCTION {schema}.stored_subject(t text, i text) RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF starts_with(i COLLATE "C", '=_') THEN
		IF {schema}.is_encoded(i) THEN RETURN i; END IF;
		IF {schema}.subject_number(t, i) <> 0 OR EXISTS (SELECT FROM {schema}.members WHERE type = t AND id = i) THEN RETURN i; END IF;
	END IF;
	RETURN {schema}.encode_id(i)::text;
END $$;

-- The sets that a subject is in, including itself and the wildcard.
CREATE OR REPLACE FUNCTION {schema}.subject_sets(permission text, t text, i text) RETURNS int[]
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan AS $$
BEGIN
	PERFORM {schema}.assert_fresh(permission || '@' || t);
	IF permission IS NOT NULL AND coalesce(i, '') = '' THEN -- an unset variable in a policy
		RETURN NULL;
	END IF;
	i := {schema}.stored_subject(t, i);
	IF NOT {store} AND octet_length(i) > {max} THEN -- Pemba cannot hold a ban of this subject
		RETURN NULL;
	END IF;
	RETURN (SELECT array_agg(x) FROM (
		SELECT id AS x FROM {schema}.sets WHERE type = t AND relation = '' AND object_id IN (i, '*')
		UNION ALL SELECT set_id FROM {schema}.members WHERE type = t AND id = i AND state = 2
		UNION ALL SELECT w.set_id FROM {schema}.members w WHERE w.type = t AND w.id = '*' AND w.state = 2
			AND NOT EXISTS (SELECT FROM {schema}.members m WHERE m.type = t AND m.id = i AND m.set_id = w.set_id)
	) q);
END $$;

-- Whether the subject is excepted from the wildcard on any object. It reads the tables of
-- all permissions, which the caller may not be allowed to.
CREATE OR REPLACE FUNCTION {schema}.is_excepted(t text, i text) RETURNS bool
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE wild int := {schema}.subject_number(t, '*'); own int;
BEGIN
	IF wild = 0 THEN RETURN false; END IF;
	own := {schema}.subject_number(t, {schema}.stored_subject(t, i));
	{exceptions}
	RETURN false;
END $$;

-- For queries of release 0.2.0. They may ignore exceptions, so an excepted subject does not
-- get the wildcard.
CREATE OR REPLACE FUNCTION {schema}.sets_of(t text, i text) RETURNS int[] LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN array_remove({schema}.subject_sets(NULL, t, i), CASE WHEN {schema}.is_excepted(t, i) THEN {schema}.subject_number(t, '*') END);
END $$;
GRANT EXECUTE ON FUNCTION {schema}.subject_number(text, text), {schema}.stored_subject(text, text),
	{schema}.subject_sets(text, text, text), {schema}.is_excepted(text, text) TO PUBLIC;

-- Only the canonical text of a key converts: 7 and 007 are different objects in Pemba.
CREATE OR REPLACE FUNCTION {schema}.to_uuid(id text) RETURNS uuid LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
	SELECT CASE WHEN translate(id, '123456789abcdef', '000000000000000') = '00000000-0000-0000-0000-000000000000' THEN id::uuid END
$$;

CREATE OR REPLACE FUNCTION {schema}.to_bigint(id text) RETURNS bigint LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
	SELECT CASE WHEN id !~ '^(0|-?[1-9][0-9]*)$' THEN NULL
		WHEN id::numeric BETWEEN -9223372036854775808 AND 9223372036854775807 THEN id::bigint END
$$;
