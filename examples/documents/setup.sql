-- Run this when `pemba sync postgres` has made its tables: the functions use them.
CREATE TABLE documents (id text PRIMARY KEY, title text NOT NULL, created timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON documents (created DESC, id);
CREATE INDEX ON documents (title, id);

-- source.yaml turns these rows into relationships.
CREATE TABLE shares (document text REFERENCES documents ON DELETE CASCADE, login text, PRIMARY KEY (document, login));
CREATE INDEX ON shares (login);

-- What a user sees, for pages of a sorted list. The body is that of `pemba sync postgres --follow document#view@user
-- --print-sql`, without its order and limit: PostgreSQL puts it into the query that calls it.
CREATE FUNCTION visible_documents(who text) RETURNS SETOF documents LANGUAGE sql STABLE AS $$
WITH mine AS MATERIALIZED (SELECT * FROM pemba.document_view_page('user', pemba.encode_id(who)))
SELECT d.id, d.title, d.created FROM (
	SELECT o.*, true AS few FROM unnest((SELECT few FROM mine)) f (id) JOIN documents o ON o.id = f.id
	UNION ALL SELECT o.*, false FROM documents o
) d
WHERE (d.few OR (SELECT few IS NULL FROM mine) AND CASE
	WHEN (SELECT many IS NULL FROM mine) THEN EXISTS (SELECT FROM pemba.document_view_rows('user', pemba.encode_id(who)) r (id)
		WHERE r.id = CASE WHEN (SELECT pemba.document_view_encoded()) THEN pemba.stored_id(d.id) ELSE d.id END OFFSET 0)
	ELSE d.id IN (SELECT unnest(many) FROM mine) END)
$$;

-- The same, to count or to export all of it.
CREATE FUNCTION all_visible_documents(who text) RETURNS SETOF documents LANGUAGE sql STABLE AS $$
SELECT d.* FROM documents d WHERE d.id IN (SELECT pemba.document_view_keys('user', pemba.encode_id(who)))
$$;
