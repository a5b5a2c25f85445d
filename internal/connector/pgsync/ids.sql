-- The tables hold ids as Pemba does; a key is the application's spelling of an id. The
-- encoding is namecode.ID, and stores have none.

-- The type tells an id from a login with the same text. Clients read it as a string. Its base
-- type is not text, so that it can select an overload; see entry.sql.
DO $$ BEGIN
	CREATE DOMAIN {schema}.encoded_id AS bpchar;
EXCEPTION WHEN duplicate_object THEN
	NULL; -- by an earlier start
END $$;
GRANT USAGE ON DOMAIN {schema}.encoded_id TO PUBLIC;

-- VARIADIC leaves the signature encode_id(text) free for a function that returns text, which then
-- takes precedence. Stores have one, and release 0.11.0 creates one after a rollback.
CREATE OR REPLACE FUNCTION {schema}.encode_id(VARIADIC keys text[]) RETURNS {schema}.encoded_id LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE AS $$
DECLARE key text := keys[1];
BEGIN
	IF cardinality(keys) <> 1 THEN
		RAISE invalid_parameter_value USING MESSAGE = 'encode_id takes one argument';
	END IF;
	IF key IS NULL OR (key COLLATE "C" !~ '[^a-zA-Z0-9/_|+-]' AND octet_length(key) <= {max}) THEN
		RETURN key; -- without starting a query
	END IF;
	RETURN {encode};
END $$;

-- Whether encode_id gives this id for another text: only bytes that need it are escaped, and
-- one of them, or the prefix, made the encoding necessary.
CREATE OR REPLACE FUNCTION {schema}.is_encoded(id text) RETURNS bool LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
	SELECT NOT {store} AND id COLLATE "C" ~ '^=_(?:[a-zA-Z0-9/_|+-]|=(?:[0189a-f][0-9a-f]|2[0-9ace]|3[a-f]|[46]0|5[b-e]|7[bd-f]))*$'
		AND id COLLATE "C" ~ '^=_=3d_|.=(?:[^3]|3[^d])'
$$;

-- Returns a login unchanged, unless it spells an encoded id. Its caller may mean either, and a
-- wrong guess would give it another user's access, or lift a ban.
CREATE OR REPLACE FUNCTION {schema}.as_login(login text) RETURNS text LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE AS $$
BEGIN
	IF starts_with(login COLLATE "C", '=_') AND {schema}.is_encoded(login) THEN
		RAISE invalid_parameter_value USING MESSAGE = 'the subject ' || login || ' could be a login or an encoded id: '
			'pass a login directly through encode_id, or cast an id to the type encoded_id',
			HINT = 'If a view or policy already calls encode_id, create it again from its original definition.';
	END IF;
	RETURN login;
END $$;
GRANT EXECUTE ON FUNCTION {schema}.as_login(text) TO PUBLIC;

-- An id stays encoded if the database's encoding cannot represent its key.
CREATE OR REPLACE FUNCTION {schema}.decode_id(id text) RETURNS text LANGUAGE plpgsql IMMUTABLE STRICT AS $$
DECLARE part text; bytes bytea;
BEGIN
	IF NOT {schema}.is_encoded(id) THEN RETURN id; END IF;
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

-- The id for either spelling: a valid id denotes itself.
CREATE OR REPLACE FUNCTION {schema}.stored_id(k text) RETURNS text LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE AS $$
BEGIN
	RETURN CASE WHEN k COLLATE "C" ~ '[^a-zA-Z0-9/_|=+-]' THEN {schema}.encode_id(k)::text ELSE k END;
END $$;

-- The keys that stored_id changes into these ids. Any other key is itself an id, possibly of
-- another object.
CREATE OR REPLACE FUNCTION {schema}.other_spellings(ids text[]) RETURNS text[]
LANGUAGE plpgsql IMMUTABLE SET plan_cache_mode = force_generic_plan AS $$
BEGIN
	RETURN ARRAY (SELECT k FROM (SELECT {schema}.decode_id(id) AS k FROM unnest(ids) id WHERE NOT {store} AND ascii(id) = ascii('=') OFFSET 0) q
		WHERE k COLLATE "C" ~ '[^a-zA-Z0-9/_|=+-]');
END $$;
GRANT EXECUTE ON FUNCTION {schema}.encode_id(text[]), {schema}.is_encoded(text), {schema}.decode_id(text),
	{schema}.stored_id(text), {schema}.other_spellings(text[]) TO PUBLIC;
