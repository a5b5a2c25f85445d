-- One function that applications call, for a login and for an encoded id. PostgreSQL chooses an
-- overload by the base type of a domain, so the second takes a bpchar.

CREATE OR REPLACE FUNCTION {schema}."{prefix}_{suffix}"(t text, i text{parameters}) {returns} LANGUAGE sql STABLE AS $$
	SELECT {select} {schema}."{prefix}:{suffix}"(t, {schema}.as_login(i){arguments})
$$;

CREATE OR REPLACE FUNCTION {schema}."{prefix}_{suffix}"(t text, i bpchar{parameters}) {returns} LANGUAGE sql STABLE AS $$
	SELECT {select} {schema}."{prefix}:{suffix}"(t, i::text{arguments})
$$;
GRANT EXECUTE ON FUNCTION {schema}."{prefix}_{suffix}"(text, text{parameters}), {schema}."{prefix}_{suffix}"(text, bpchar{parameters}),
	{schema}."{prefix}:{suffix}"(text, text{parameters}) TO PUBLIC;
