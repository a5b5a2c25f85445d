// Package schema compiles schemas. [Compile] turns a text into a [Schema], which
// is resolved, checked and immutable. The engine sees nothing else of the language.
//
// Package schema/syntax knows the grammar; this package knows what a text means. It
// does not know relationships, requests or storage, and does not depend on CEL: its
// caller passes in a [CaveatCompiler].
//
// # The language
//
//	use expiration
//	use constraint
//
//	definition user {}
//
//	definition group {
//		relation member: user | group#member
//	}
//
//	// Editors of a folder can edit and view its documents.
//	definition document {
//		relation folder: folder
//		relation owner: user
//		relation viewer: user | user:* | group#member with office_hours and expiration
//		relation banned: user
//		permission edit = owner + folder->edit
//		permission view = (edit + viewer) - banned
//		constraint one_owner = at_most_one(owner)
//	}
//
//	definition folder {
//		relation editor: user
//		permission edit = editor
//	}
//
//	caveat office_hours(hour int) {
//		hour >= 8 && hour < 18
//	}
//
// A relation holds subjects: "user" allows single users, "user:*" all users at
// once, "group#member" all members of a group. A caveat is a condition on one
// relationship, an expiration the end of one. A permission is computed from the
// relations and permissions of the same object and, by arrows, of others:
//
//	a + b        in either; binds tightest
//	a & b        in both
//	a - b        in a and not in b; binds loosest, and to the left
//	rel->x       in x of any object that rel holds; the same as rel.any(x)
//	rel.all(x)   in x of every object that rel holds, and it holds one
//	nil          nothing
//	self         the object itself (use self)
//
// The grammar, with { } for repetition and [ ] for optional parts:
//
//	file        = { use | import | partial } { import | partial | caveat | definition } .
//	use         = "use" flag .
//	flag        = "expiration" | "self" | "typechecking" | "partial" | "import" | "constraint" .
//	import      = "import" string .
//	definition  = "definition" path "{" { member } "}" .
//	partial     = "partial" path "{" { member } "}" .
//	member      = relation | permission | "..." name | constraint .
//	relation    = "relation" name ":" allowed { "|" allowed } .
//	allowed     = path [ ":" "*" | "#" ( name | "..." ) ] [ "with" traits ] .
//	traits      = path [ "and" "expiration" ] | "expiration" .
//	permission  = "permission" name [ ":" name { "|" name } ] "=" expr .
//	expr        = inter { "-" inter } .
//	inter       = union { "&" union } .
//	union       = operand { "+" operand } .
//	operand     = "nil" | "self" | name | arrow | "(" expr ")" .
//	arrow       = name "->" name | name "." ( "any" | "all" ) "(" name ")" .
//	caveat      = "caveat" path "(" param { "," param } ")" "{" CEL "}" .
//	param       = name type .
//	type        = word [ "<" type ">" ] .
//	constraint  = "constraint" name "=" kind "(" name { "," name } ")" .
//	kind        = "exclusive" | "at_most_one" | "at_least_one" .
//
// # What is refused, and why
//
// All faults of a text are reported in one run, each with its place, and an unknown
// name with the nearest known one. A [syntax.ParseError] means that the text is not
// a schema, a [syntax.TypeError] that the schema does not make sense. Refused are:
//
//   - a name that is unknown or declared twice
//   - a permission, or a relation with a wildcard, on the left of an arrow: an arrow
//     follows stored relationships to a finite number of objects
//   - a userset of another definition's relation that holds a wildcard, because the
//     author does not see the wildcard there. Usersets of the same definition and of
//     permissions are allowed
//   - permissions of one object that refer only to each other: they hold nothing
//   - under "use typechecking", an annotation that omits a type which the permission
//     can hold
//   - a constraint over permissions, or over relationships that expire
//   - a caveat that is not valid CEL, or does not use one of its parameters
//   - more than 500,000 members once partials are expanded, 4,000,000 types behind
//     arrows, or 1,000 parameters of a caveat
//
// [Schema.Warnings] names what is allowed but probably a mistake: an arrow whose
// right side some types on its left lack, permissions of one object in a cycle,
// recursion through the right side of an exclusion, mixed operators without
// parentheses, sets that no subject can be in, exclusions that exclude nobody, and
// unused caveats.
//
// # Where to read
//
// schema.go is the model. compile.go lists the phases. load.go, declare.go,
// resolve.go, relations.go, permissions.go, constraints.go, flags.go, cycles.go and
// annotations.go check a schema; graph.go, plan.go, edges.go and reach.go precompute
// what the engine needs; lint.go warns. canonical.go prints a schema, diff.go compares
// two, and compat.go says under which conditions one may replace the other.
package schema
