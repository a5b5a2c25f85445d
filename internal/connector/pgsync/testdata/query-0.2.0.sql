-- The output of --print-sql in release 0.2.0, for a schema without wildcards.
WITH mine AS NOT MATERIALIZED (
	SELECT v.id FROM "pemba"."document_view" v
	WHERE v.state = 2 AND v.set_id = ANY ((SELECT "pemba"."sets_of"('user', $1))::int[])
)
SELECT d.* FROM (
	SELECT o.*, true AS few FROM unnest((SELECT "pemba"."document_view_few"('user', $1))::text[]) f (id) JOIN "documents" o ON o.id = f.id
	UNION ALL SELECT o.*, false FROM "documents" o
) d
WHERE (d.few OR (SELECT "pemba"."document_view_many"('user', $1)) AND CASE
	WHEN EXISTS (SELECT FROM mine OFFSET 10000) THEN EXISTS (SELECT FROM mine WHERE id = d.id OFFSET 0)
	ELSE d.id IN (SELECT id FROM mine LIMIT 10000) END)
ORDER BY d.created DESC, d.id LIMIT 50;
