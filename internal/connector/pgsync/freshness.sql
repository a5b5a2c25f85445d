-- SECURITY DEFINER, because readers need no privilege on the table sync.
CREATE OR REPLACE FUNCTION {schema}.assert_fresh(permission text DEFAULT NULL) RETURNS void
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE s record;
BEGIN
	SELECT follow, missing, max_staleness, clock_timestamp() - heartbeat AS age INTO s FROM {schema}.sync;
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
GRANT EXECUTE ON FUNCTION {schema}.assert_fresh(text) TO PUBLIC;

-- The format is that of internal/replica/token.go.
CREATE OR REPLACE FUNCTION {schema}.parse_token(token text, OUT cluster_id bytea, OUT epoch numeric, OUT history bytea, OUT revision numeric)
LANGUAGE plpgsql IMMUTABLE AS $$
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
END $$;

-- This is sourcestate.Position.Reached. It returns null for an unknown source.
CREATE OR REPLACE FUNCTION {schema}.source_reached(token text) RETURNS bool LANGUAGE plpgsql STABLE AS $$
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
		FROM {schema}."pemba:sources" WHERE name = f[1]);
EXCEPTION WHEN undefined_table THEN
	RETURN NULL;
END $$;

-- Revisions are comparable only within a history. A token from before a restore waits for
-- the next heartbeat, which equals a fully consistent read.
CREATE OR REPLACE FUNCTION {schema}.wait_for(token text, timeout interval DEFAULT '5 seconds') RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE began timestamptz := clock_timestamp(); want record; have record; same bool; reached bool;
	of_source bool := token LIKE 'pg.%';
BEGIN
	LOOP
		IF of_source THEN
			SELECT r INTO reached FROM {schema}.source_reached(token) r;
		ELSE
			SELECT * INTO want FROM {schema}.parse_token(token);
			SELECT p.*, s.heartbeat INTO have FROM {schema}.sync s, {schema}.parse_token(s.token) p;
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
