-- The functions of one permission. t and i are the type and id of a subject. A suffix is
-- one word of at most seven letters, so that names neither collide nor are truncated. Applications
-- call those with a colon through entry.sql.

-- The objects on which the wildcard does not apply to the subject.
CREATE OR REPLACE FUNCTION {schema}."{prefix}_except"(t text, i text) RETURNS SETOF text LANGUAGE plpgsql STABLE ROWS 10 AS $$
DECLARE own int := {schema}.subject_number(t, {schema}.stored_subject(t, i));
BEGIN
	RETURN QUERY SELECT id FROM {schema}."{table}" WHERE set_id = own AND state < 2;
END $$;

-- An id for each way in which the subject has the permission. The planner inlines this.
CREATE OR REPLACE FUNCTION {schema}."{prefix}:rows"(t text, i text) RETURNS SETOF text LANGUAGE sql STABLE AS $$
	SELECT v.id FROM {schema}."{table}" v
	WHERE v.state = 2 AND v.set_id = ANY ((SELECT {schema}.subject_sets('{permission}', t, i))::int[])
		AND (v.set_id <> (SELECT {schema}.subject_number(t, '*')) OR v.id NOT IN (SELECT {schema}."{prefix}_except"(t, i)))
$$;
GRANT EXECUTE ON FUNCTION {schema}."{prefix}_except"(text, text), {schema}."{prefix}:rows"(text, text) TO PUBLIC;

-- Whether any object's id may be encoded; 61 is the equals sign. min selects the partial index.
CREATE OR REPLACE FUNCTION {schema}."{prefix}_encoded"() RETURNS bool LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (SELECT min(set_id) FROM {schema}."{table}" WHERE ascii(id) = 61) IS NOT NULL;
END $$;
GRANT EXECUTE ON FUNCTION {schema}."{prefix}_encoded"() TO PUBLIC;

-- Both spellings of an encoded id, because applications join on either.
CREATE OR REPLACE FUNCTION {schema}."{prefix}:ids"(t text, i text) RETURNS SETOF text
LANGUAGE plpgsql STABLE ROWS 100 SET plan_cache_mode = force_generic_plan AS $$
BEGIN
	PERFORM {schema}.assert_fresh('{permission}@' || t); -- the scan of an empty table would not
	RETURN QUERY SELECT DISTINCT id FROM {schema}."{prefix}:rows"(t, i) id;
	IF {schema}."{prefix}_encoded"() THEN
		RETURN QUERY SELECT unnest({schema}.other_spellings(ARRAY (SELECT DISTINCT id FROM {schema}."{prefix}:rows"(t, i) id WHERE ascii(id) = 61)));
	END IF;
END $$;

CREATE OR REPLACE FUNCTION {schema}."{prefix}:keys"(t text, i text) RETURNS SETOF text
LANGUAGE plpgsql STABLE ROWS 100 SET plan_cache_mode = force_generic_plan AS $$
BEGIN
	PERFORM {schema}.assert_fresh('{permission}@' || t);
	RETURN QUERY SELECT DISTINCT CASE WHEN ascii(id) = 61 THEN {schema}.decode_id(id) ELSE id END FROM {schema}."{prefix}:rows"(t, i) id;
END $$;

CREATE OR REPLACE FUNCTION {schema}."{prefix}:uuids"(t text, i text) RETURNS SETOF uuid LANGUAGE sql STABLE AS $$
	SELECT k FROM (SELECT {schema}.to_uuid(id) AS k FROM {schema}."{prefix}:ids"(t, i) id OFFSET 0) q WHERE k IS NOT NULL
$$;

CREATE OR REPLACE FUNCTION {schema}."{prefix}:bigints"(t text, i text) RETURNS SETOF bigint LANGUAGE sql STABLE AS $$
	SELECT k FROM (SELECT {schema}.to_bigint(id) AS k FROM {schema}."{prefix}:ids"(t, i) id OFFSET 0) q WHERE k IS NOT NULL
$$;

CREATE OR REPLACE FUNCTION {schema}."{prefix}:check"(t text, i text, k text) RETURNS bool
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan AS $$
BEGIN
	PERFORM {schema}.assert_fresh('{permission}@' || t);
	k := {schema}.stored_id(k);
	RETURN EXISTS (SELECT FROM {schema}."{prefix}:rows"(t, i) id WHERE id = k COLLATE "default");
END $$;

CREATE OR REPLACE FUNCTION {schema}."{prefix}:check"(t text, i text, k uuid) RETURNS bool LANGUAGE sql STABLE AS $$
	SELECT {schema}."{prefix}:check"(t, i, k::text)
$$;

CREATE OR REPLACE FUNCTION {schema}."{prefix}:check"(t text, i text, k bigint) RETURNS bool LANGUAGE sql STABLE AS $$
	SELECT {schema}."{prefix}:check"(t, i, k::text)
$$;

-- The ids for the query in query.go: few to fetch by key, many to hash, or neither.
CREATE OR REPLACE FUNCTION {schema}."{prefix}:page"(t text, i text, OUT few text[], OUT many text[])
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan AS $$
DECLARE sets int[] := {schema}.subject_sets('{permission}', t, i); ids text[]; keys text[];
BEGIN
	IF EXISTS (SELECT FROM {schema}."{table}" WHERE state = 2 AND set_id = ANY (sets) OFFSET 10000) THEN
		RETURN;
	ELSIF EXISTS (SELECT FROM {schema}."{prefix}_except"(t, i)) THEN
		ids := ARRAY (SELECT id FROM {schema}."{prefix}:rows"(t, i) id);
	ELSE
		ids := ARRAY (SELECT id FROM {schema}."{table}" WHERE state = 2 AND set_id = ANY (sets));
	END IF;
	IF {schema}."{prefix}_encoded"() THEN keys := {schema}.other_spellings(ids); END IF;
	IF cardinality(ids) <= {few} THEN
		few := ARRAY (SELECT DISTINCT unnest(ids || keys));
	ELSE
		many := CASE WHEN keys IS NULL THEN ids ELSE ids || keys END;
	END IF;
END $$;

-- For queries of release 0.2.0. Their branch for many objects may ignore exceptions, so an
-- excepted subject always takes the other. Without an id they list the public objects.
CREATE OR REPLACE FUNCTION {schema}."{table}_many"(t text, i text) RETURNS bool
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan AS $$
BEGIN
	RETURN EXISTS (SELECT FROM {schema}."{prefix}:rows"(t, coalesce(nullif(i, ''), '{anonymous}')) OFFSET {few}) AND NOT {schema}.is_excepted(t, i);
END $$;

CREATE OR REPLACE FUNCTION {schema}."{table}_few"(t text, i text) RETURNS text[]
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan AS $$
BEGIN
	RETURN CASE WHEN NOT {schema}."{table}_many"(t, i) THEN ARRAY (SELECT DISTINCT id FROM {schema}."{prefix}:rows"(t, coalesce(nullif(i, ''), '{anonymous}')) id) END;
END $$;
