package objectid

// EncodeSQL is a PostgreSQL expression that equals ID.Encode of the text $1, except that the
// empty string stays empty. It encodes the bytes of UTF-8 in every database encoding, and has
// no question mark, percent sign or backslash, which migration tools rewrite.
const EncodeSQL = `CASE WHEN $1 COLLATE "C" !~ '^=_|[^a-zA-Z0-9/_|=+-]' AND octet_length($1) <= 1024 THEN $1 ELSE '=_' || (
  SELECT string_agg(CASE WHEN position(substr(u.b, g.n, 1) IN 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/_|+-'::bytea) > 0
    THEN chr(get_byte(u.b, g.n - 1)) ELSE '=' || encode(substr(u.b, g.n, 1), 'hex') END, '' ORDER BY g.n)
  FROM convert_to($1, CASE getdatabaseencoding() WHEN 'SQL_ASCII' THEN 'SQL_ASCII' ELSE 'UTF8' END::name) u (b), generate_series(1, length(u.b)) g (n)) END`
