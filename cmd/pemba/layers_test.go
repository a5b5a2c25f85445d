package main

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/pemba-authz/pemba"

// room is what one package may import: of ours, and of others beside the
// standard library (by the beginning of the path).
type room struct {
	ours, others []string
}

// layers is the import table: imports go down only. A package that is missing
// here fails the test, as does a line without a package.
var layers = map[string]room{
	"cmd/pemba": {
		ours: []string{
			"cmd/pemba/internal/cli", "cmd/pemba/internal/datacmd", "cmd/pemba/internal/migratecmd", "cmd/pemba/internal/opscmd",
			"cmd/pemba/internal/portalcmd", "cmd/pemba/internal/servecmd", "cmd/pemba/internal/sourcecmd", "cmd/pemba/internal/synccmd",
		},
		others: []string{"github.com/spf13/cobra"},
	},
	"cmd/pemba/internal/cli": {
		ours: []string{
			"internal/pipe", "internal/retry", "internal/importstate", "engine", "engine/caveat", "schema", "schema/syntax", "server", "server/api/pemba/console/v1", "server/api/pemba/v1",
			"server/backup", "server/openfga", "server/permsets", "server/replica", "server/store", "server/suite", "server/textfile",
			"internal/moment", "internal/schemapart",
		},
		others: []string{
			"github.com/authzed/authzed-go", "github.com/openfga/api/proto", "github.com/prometheus/client_golang",
			"github.com/schollz/progressbar/v3", "github.com/spf13/cobra", "github.com/spf13/pflag", "go.yaml.in/yaml/v3", "golang.org/x/sys/windows",
			"golang.org/x/term", "google.golang.org/genproto/googleapis/rpc", "google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"cmd/pemba/internal/clitest": {
		ours:   []string{"cmd/pemba/internal/cli", "server/store"},
		others: []string{"github.com/authzed/authzed-go", "google.golang.org/grpc"},
	},
	"cmd/pemba/internal/datacmd": {
		ours: []string{
			"internal/idprefix", "internal/retry", "internal/effect", "cmd/pemba/internal/fgaexport", "cmd/pemba/internal/schemagen",
			"cmd/pemba/fgafile", "cmd/pemba/internal/cli", "cmd/pemba/migrate", "cmd/pemba/migrate/openfga", "engine", "server/internal/importgate",
			"internal/pagesize", "internal/plural", "schema", "schema/syntax", "server", "server/api/pemba/console/v1", "server/api/pemba/v1",
			"server/backup", "server/lsp", "server/openfga", "server/openfga/model", "server/replica", "server/store", "server/suite",
			"server/textfile", "internal/moment", "internal/schemapart",
		},
		others: []string{
			"github.com/authzed/authzed-go", "github.com/openfga/api/proto", "github.com/spf13/cobra", "go.yaml.in/yaml/v3",
			"google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"cmd/pemba/internal/schemagen": {ours: []string{"schema"}},
	"cmd/pemba/internal/fgaexport": {
		ours:   []string{"engine/caveat", "server/openfga", "server/openfga/model"},
		others: []string{"github.com/openfga/api/proto", "github.com/openfga/language/pkg/go", "go.yaml.in/yaml/v3", "google.golang.org/grpc", "google.golang.org/protobuf"},
	},
	"cmd/pemba/internal/migratecmd": {
		ours: []string{
			"internal/retry", "cmd/pemba/fgafile", "cmd/pemba/internal/cli", "cmd/pemba/internal/datacmd", "cmd/pemba/migrate", "cmd/pemba/migrate/openfga",
			"cmd/pemba/migrate/spicedb", "cmd/pemba/migrate/zedbackup", "internal/plural", "schema", "server/suite", "server/textfile",
		},
		others: []string{"github.com/authzed/authzed-go", "github.com/spf13/cobra", "google.golang.org/grpc"},
	},
	"cmd/pemba/internal/opscmd": {
		ours: []string{
			"internal/retry", "internal/moment",
			"cmd/pemba/internal/cli", "cmd/pemba/internal/datacmd", "cmd/pemba/migrate", "engine", "cmd/pemba/internal/archive", "internal/certwatch",
			"internal/durable", "server/internal/importgate", "cmd/pemba/internal/objects", "internal/plural", "server", "server/api/pemba/console/v1",
			"server/api/pemba/v1", "server/backup", "server/openfga", "server/portal", "server/replica", "server/store", "server/textfile",
		},
		others: []string{
			"filippo.io/age", "github.com/authzed/authzed-go", "github.com/prometheus/client_golang", "github.com/spf13/cobra",
			"golang.org/x/term", "google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"cmd/pemba/internal/portalcmd": {
		ours: []string{
			"internal/moment",
			"cmd/pemba/internal/cli", "internal/plural", "internal/xmlfile", "schema/syntax", "server/api/pemba/portal/v1", "server/portal",
			"server/textfile",
		},
		others: []string{"github.com/spf13/cobra", "golang.org/x/term", "google.golang.org/grpc", "google.golang.org/protobuf"},
	},
	"cmd/pemba/internal/servecmd": {
		ours: []string{
			"server/api/pemba/v1", "cmd/pemba/fgafile", "cmd/pemba/internal/cli", "cmd/pemba/internal/datacmd", "cmd/pemba/internal/opscmd",
			"cmd/pemba/internal/portalcmd", "cmd/pemba/modeler", "cmd/pemba/modeler/bpmn", "engine", "cmd/pemba/internal/archive", "cmd/pemba/internal/objects",
			"schema", "schema/syntax", "server", "server/api/pemba/portal/v1", "server/backup", "server/decisions", "server/openfga",
			"server/portal", "server/portal/mail", "server/replica", "server/replica/peer", "server/store", "server/suite", "server/textfile",
			"server/turns",
		},
		others: []string{
			"github.com/authzed/authzed-go/proto/authzed/api/v1", "github.com/oklog/ulid/v2", "github.com/openfga/api/proto", "github.com/spf13/cobra", "github.com/spf13/pflag",
			"go.yaml.in/yaml/v3", "google.golang.org/grpc",
		},
	},
	"internal/effect": {ours: []string{"internal/scc", "engine", "schema"}},
	"cmd/pemba/internal/pgsource": {
		ours: []string{
			"internal/retry", "cmd/pemba/internal/cli", "cmd/pemba/migrate", "engine", "internal/effect", "internal/namecode", "cmd/pemba/internal/pgwriter", "internal/sourcestate", "schema",
			"server/api/pemba/v1", "server/suite",
		},
		others: []string{
			"github.com/authzed/authzed-go", "github.com/jackc/pgx/v5", "github.com/prometheus/client_golang", "go.yaml.in/yaml/v3",
			"golang.org/x/sync/errgroup", "google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"cmd/pemba/internal/sourcecmd": {
		ours:   []string{"cmd/pemba/internal/cli", "cmd/pemba/internal/pgsource", "internal/sourcestate"},
		others: []string{"github.com/spf13/cobra"},
	},
	"cmd/pemba/internal/synccmd": {
		ours: []string{
			"internal/importstate", "internal/retry", "internal/sourcestate", "engine/caveat", "server/openfga/model",
			"cmd/pemba/internal/cli", "cmd/pemba/ossync", "cmd/pemba/pgsync", "cmd/pemba/setrows", "engine", "cmd/pemba/internal/pgwriter", "schema",
			"server/api/pemba/v1", "server/permsets", "server/replica",
		},
		others: []string{
			"github.com/openfga/api/proto",
			"github.com/authzed/authzed-go", "github.com/prometheus/client_golang", "github.com/spf13/cobra", "google.golang.org/grpc",
		},
	},
	"console":      {},
	"console/pack": {},
	"pembatest": { // what users' tests import
		ours:   []string{"client", "server", "server/replica", "server/store", "engine"},
		others: []string{"github.com/authzed/authzed-go", "google.golang.org/grpc"},
	},
	"cmd/pemba/ossync":            {ours: []string{"internal/retry", "internal/namecode", "cmd/pemba/setrows", "engine"}},
	"cmd/pemba/setrows":           {ours: []string{"engine"}},
	"cmd/pemba/pgsync":            {ours: []string{"internal/sourcestate", "internal/namecode", "cmd/pemba/setrows", "engine", "cmd/pemba/internal/pgwriter"}, others: []string{"github.com/jackc/pgx/v5"}},
	"internal/moment":             {},
	"cmd/pemba/internal/pgwriter": {others: []string{"github.com/jackc/pgx/v5"}},
	"cmd/pemba/fgafile":           {ours: []string{"internal/fgafile"}, others: []string{"github.com/openfga/api/proto"}},
	"internal/fgafile": {
		ours:   []string{"schema", "schema/syntax", "server/suite", "server/table", "server/textfile"},
		others: []string{"github.com/openfga/api/proto", "github.com/openfga/language/pkg/go", "go.yaml.in/yaml/v3", "google.golang.org/protobuf"},
	},
	"cmd/pemba/migrate": {ours: []string{"internal/retry"}, others: []string{"golang.org/x/sync/errgroup", "google.golang.org/grpc"}},
	"cmd/pemba/migrate/openfga": {
		ours:   []string{"internal/retry", "cmd/pemba/fgafile", "cmd/pemba/migrate", "server/api/pemba/v1", "server/openfga/model"},
		others: []string{"github.com/oklog/ulid/v2", "github.com/openfga/api/proto", "golang.org/x/oauth2", "golang.org/x/sync/errgroup", "google.golang.org/grpc", "google.golang.org/protobuf"},
	},
	"cmd/pemba/migrate/spicedb": {
		ours:   []string{"internal/retry", "cmd/pemba/migrate", "cmd/pemba/migrate/zedbackup", "internal/importstate", "server", "server/api/pemba/v1", "server/store", "engine", "engine/caveat", "schema"},
		others: []string{"github.com/authzed/authzed-go", "golang.org/x/sync/errgroup", "google.golang.org/genproto/googleapis/rpc", "google.golang.org/grpc", "google.golang.org/protobuf"},
	},
	"cmd/pemba/migrate/zedbackup": {
		others: []string{"github.com/authzed/authzed-go", "github.com/klauspost/compress/snappy", "google.golang.org/protobuf"},
	},
	"embedded": {
		ours:   []string{"server/inprocess", "client", "engine", "server", "server/replica", "server/store"},
		others: []string{"github.com/authzed/authzed-go", "google.golang.org/grpc", "google.golang.org/protobuf"},
	},
	"examples/notes/go": {ours: []string{"client"}, others: []string{"github.com/authzed/authzed-go", "google.golang.org/grpc"}},
	"examples/documents": { // for users to copy
		others: []string{"github.com/authzed/authzed-go", "github.com/jackc/pgx/v5", "google.golang.org/grpc"},
	},
	"cmd/pemba/modeler/bpmn":      {},
	"cmd/pemba/modeler/libraries": {},
	"cmd/pemba/modeler": { // another program, which reaches Pemba by its APIs alone
		ours: []string{"cmd/pemba/modeler/bpmn", "internal/xmlfile", "server/api/pemba/portal/v1"},
		others: []string{
			"github.com/authzed/authzed-go", "github.com/coreos/go-oidc/v3", "golang.org/x/oauth2", "google.golang.org/genproto/googleapis/rpc", "google.golang.org/grpc",
		},
	},
	"server": {
		ours: []string{
			"server/internal/rpc", "internal/pipe", "internal/idprefix", "console", "engine", "internal/certwatch", "internal/plural", "server/api/pemba/console/v1", "server/api/pemba/portal/v1", "server/api/pemba/v1",
			"server/backup", "server/decisions", "server/internal/authzen", "server/internal/consoleapi", "server/internal/core",
			"server/internal/metrics", "server/internal/openapi", "server/internal/pembaapi", "server/internal/spicedb", "server/internal/throttle",
			"server/internal/wire", "server/openfga", "server/portal", "server/portal/idp", "server/portal/scim", "server/portal/session",
			"server/reload", "server/replica", "server/replica/peer", "server/store", "server/textfile", "server/internal/scope",
		},
		others: []string{
			"golang.org/x/net/http2", "github.com/authzed/authzed-go", "github.com/coreos/go-oidc/v3", "github.com/grpc-ecosystem/grpc-gateway/v2",
			"github.com/openfga/api/proto", "github.com/prometheus/client_golang", "github.com/rs/cors", "go.opentelemetry.io",
			"github.com/klauspost/compress/s2", "google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"server/internal/authzen": {
		ours:   []string{"server/api/pemba/v1", "engine", "internal/namecode", "internal/pagesize", "server/internal/core", "server/internal/wire"},
		others: []string{"github.com/authzed/authzed-go", "google.golang.org/grpc", "google.golang.org/protobuf"},
	},
	"server/internal/consoleapi": {
		ours: []string{
			"server/internal/scope", "internal/schemapart", "internal/plural", "engine", "engine/caveat", "schema", "schema/syntax", "server/api/pemba/console/v1", "server/backup", "server/internal/core",
			"server/internal/metrics", "server/internal/pembaapi", "server/internal/wire", "server/openfga", "server/replica", "server/store",
			"server/suite", "server/textfile", "server/turns", "server/api/pemba/v1", "internal/fgafile",
		},
		others: []string{"github.com/authzed/authzed-go", "google.golang.org/grpc", "google.golang.org/protobuf"},
	},
	"server/internal/core": {
		ours: []string{
			"server/internal/upstream", "server/textfile", "server/api/pemba/console/v1", "server/internal/bulk", "internal/effect", "internal/sourcestate",
			"server/internal/scope",
			"engine", "engine/caveat", "internal/importstate", "schema", "server/api/pemba/v1", "server/decisions", "server/internal/metrics",
			"server/internal/throttle", "server/internal/wire", "server/openfga", "server/permsets", "server/replica", "server/store", "server/turns", "server/openfga/model", "internal/schemapart",
		},
		others: []string{
			"golang.org/x/sync/errgroup", "github.com/authzed/authzed-go", "github.com/grpc-ecosystem/grpc-gateway/v2", "github.com/prometheus/client_golang", "go.opentelemetry.io",
			"google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"server/internal/metrics": {
		ours:   []string{"engine", "server/api/pemba/console/v1", "server/internal/wire", "server/replica", "server/replica/peer", "server/store"},
		others: []string{"github.com/authzed/authzed-go", "github.com/prometheus/client_golang", "google.golang.org/grpc", "google.golang.org/protobuf"},
	},
	"server/internal/openapi": {},
	"server/internal/pembaapi": {
		ours: []string{
			"internal/effect", "internal/sourcestate",
			"internal/pagesize",
			"engine/caveat", "server/internal/accessdiff", "schema", "server/textfile",
			"engine", "server/api/pemba/v1", "server/backup", "server/internal/core", "server/internal/wire", "server/openfga", "server/portal",
			"server/replica", "server/store", "server/textfile", "server/internal/undo", "server/openfga/model", "server/internal/scope",
		},
		others: []string{"filippo.io/age", "github.com/authzed/authzed-go", "google.golang.org/grpc", "google.golang.org/protobuf"},
	},
	"server/internal/spicedb": {
		ours: []string{
			"server/internal/upstream", "server/openfga/model",
			"engine", "engine/caveat", "internal/pagesize", "schema", "schema/syntax", "server/api/pemba/v1", "server/bounded", "server/decisions",
			"server/internal/core", "server/internal/metrics", "server/internal/wire", "server/permsets", "server/replica", "server/store",
			"server/textfile", "server/openfga", "internal/schemapart", "server/internal/scope",
		},
		others: []string{
			"github.com/RoaringBitmap/roaring/v2", "github.com/authzed/authzed-go", "github.com/prometheus/client_golang", "go.opentelemetry.io",
			"google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"server/internal/scope": {others: []string{"google.golang.org/grpc"}},
	"server/internal/throttle": {
		ours:   []string{"server/bounded", "server/internal/wire"},
		others: []string{"golang.org/x/time/rate", "google.golang.org/grpc"},
	},
	"server/internal/undo": {ours: []string{"server/internal/scope", "server/internal/accessdiff", "engine", "internal/effect", "schema", "server/store"}},
	"server/internal/wire": {
		ours: []string{
			"internal/idprefix", "internal/structvalue", "engine", "engine/caveat", "schema", "schema/syntax", "server/api/pemba/console/v1", "server/api/pemba/v1", "server/openfga",
			"server/portal", "server/replica", "server/store",
		},
		others: []string{
			"github.com/authzed/authzed-go", "github.com/grpc-ecosystem/grpc-gateway/v2", "github.com/prometheus/client_golang",
			"golang.org/x/time/rate", "google.golang.org/genproto/googleapis/rpc", "google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"server/openfga": {
		ours: []string{"server/internal/upstream", "internal/graph", "internal/effect", "internal/moment", "server/openfga/model", "server/api/pemba/v1", "server/bounded", "server/decisions", "server/replica", "server/store", "engine", "engine/caveat", "schema", "server/internal/scope"},
		others: []string{
			"github.com/grpc-ecosystem/grpc-gateway/v2", "github.com/oklog/ulid/v2", "github.com/openfga/api/proto",
			"google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"server/openfga/model": {ours: []string{"engine", "schema", "schema/syntax"}, others: []string{"github.com/openfga/api/proto", "google.golang.org/protobuf"}},
	// It says what is written in the store's words.
	"server/portal": {
		ours:   []string{"server/internal/wire", "internal/moment", "internal/plural", "internal/xmlfile", "server/api/pemba/portal/v1", "server/portal/factor", "server/portal/outside", "server/portal/session", "server/replica", "server/store", "server/table", "server/typed", "engine", "engine/caveat", "schema"},
		others: []string{"github.com/alexedwards/argon2id", "github.com/authzed/authzed-go", "google.golang.org/grpc", "google.golang.org/protobuf"},
	},
	"server/portal/mail":    {others: []string{"github.com/wneessen/go-mail", "golang.org/x/net/idna", "golang.org/x/oauth2"}},
	"server/portal/outside": {others: []string{"github.com/coreos/go-oidc/v3", "golang.org/x/oauth2"}},
	"server/portal/session": {ours: []string{"server/replica", "server/store"}},
	"server/portal/factor":  {others: []string{"github.com/go-webauthn/webauthn", "github.com/pquerna/otp"}},
	"server/portal/scim":    {ours: []string{"server/portal", "server/replica"}},
	"server/portal/idp": {
		ours:   []string{"server/portal"},
		others: []string{"github.com/go-jose/go-jose/v4", "github.com/rs/cors", "github.com/zitadel/oidc/v3"},
	},
	"server/replica": {
		ours: []string{"server/replica/internal/raftlog", "server/internal/codec", "internal/durable", "internal/graph", "server/api/pemba/peer/v1", "server/replica/internal/raftfix", "server/store", "engine", "engine/caveat", "schema", "schema/syntax"},
		others: []string{
			"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb/v2", "go.etcd.io/bbolt", "golang.org/x/sync/semaphore",
			"google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"server/replica/internal/raftfix": {others: []string{"github.com/hashicorp/raft"}},
	"server/replica/peer": {
		ours:   []string{"internal/certwatch", "server/api/pemba/peer/v1", "server/reload", "server/textfile"},
		others: []string{"github.com/hashicorp/raft", "google.golang.org/grpc"},
	},
	"server/replica/peer/faulty": {},
	"server/bounded":             {others: []string{"github.com/maypok86/otter/v2"}},
	"server/reload":              {},
	"server/bubble":              {},
	"server/table":               {ours: []string{"internal/plural", "server/textfile", "server/typed"}},
	"server/textfile":            {others: []string{"golang.org/x/text"}},
	"internal/xmlfile":           {others: []string{"golang.org/x/text"}},
	"server/typed":               {others: []string{"golang.org/x/text/unicode/norm"}},
	"server/lsp":                 {ours: []string{"schema", "schema/syntax", "server/suite"}, others: []string{"go.lsp.dev/jsonrpc2"}},
	"server/decisions":           {ours: []string{"engine"}, others: []string{"go.opentelemetry.io", "google.golang.org/grpc", "google.golang.org/genproto"}},
	"server/permsets":            {ours: []string{"internal/importstate", "internal/graph", "server/replica", "server/store", "engine", "schema"}},
	"server/turns":               {},
	"server/chaos":               {}, // tests alone
	"internal/plural":            {},
	"internal/schemapart":        {ours: []string{"schema", "schema/syntax"}},
	"server/internal/accessdiff": {ours: []string{"engine", "schema"}},
	"internal/certwatch":         {},
	"server/internal/importgate": {ours: []string{"engine", "schema"}},
	"internal/sourcestate":       {ours: []string{"engine"}},
	"internal/namecode":          {ours: []string{"engine"}},
	"internal/importstate":       {},
	"internal/pagesize":          {others: []string{"google.golang.org/grpc"}},
	"internal/testenv/planted":   {},
	"internal/graph":             {},
	"internal/testenv/shapes":    {ours: []string{"engine"}},
	"internal/testenv":           {},
	"server/api/pemba/peer/v1": {
		others: []string{"google.golang.org/grpc", "google.golang.org/protobuf"},
	},
	"server/api/pemba/v1": {
		others: []string{
			"github.com/authzed/authzed-go", "github.com/grpc-ecosystem/grpc-gateway/v2",
			"google.golang.org/genproto/googleapis/api", "google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"server/api/pemba/portal/v1": {
		others: []string{
			"github.com/authzed/authzed-go", "github.com/grpc-ecosystem/grpc-gateway/v2",
			"google.golang.org/genproto/googleapis/api", "google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"server/api/pemba/console/v1": {
		ours: []string{"server/api/pemba/v1"},
		others: []string{
			"github.com/authzed/authzed-go", "github.com/grpc-ecosystem/grpc-gateway/v2",
			"google.golang.org/genproto/googleapis/api", "google.golang.org/grpc", "google.golang.org/protobuf",
		},
	},
	"server/store/internal/fileio": {},
	"server/store/internal/badgerguard": {
		ours:   []string{"server/store/internal/fileio"},
		others: []string{"github.com/dgraph-io/badger/v4", "google.golang.org/protobuf"},
	},
	"server/store/internal/graphindex": {ours: []string{"internal/graph"}, others: []string{"github.com/dgraph-io/ristretto/v2"}},
	"server/store": {
		ours:   []string{"internal/effect", "internal/graph", "server/store/internal/graphindex", "internal/moment", "server/internal/importgate", "server/store/internal/badgerguard", "server/store/internal/fileio", "engine", "engine/caveat", "schema", "schema/syntax"},
		others: []string{"github.com/dgraph-io/badger/v4", "github.com/dgraph-io/ristretto/v2", "github.com/maypok86/otter/v2", "google.golang.org/protobuf"},
	},
	// Records of chains follow each other as the store says.
	"server/backup": {
		ours:   []string{"internal/plural", "internal/durable", "server/store", "engine", "engine/caveat", "schema"},
		others: []string{"filippo.io/age", "github.com/klauspost/compress/zstd", "github.com/prometheus/client_golang"},
	},
	"cmd/pemba/internal/archive":      {ours: []string{"internal/moment", "cmd/pemba/internal/objects", "server/backup", "server/replica", "server/store"}},
	"internal/durable":                {},
	"cmd/pemba/internal/objects":      {ours: []string{"internal/durable"}, others: []string{"github.com/minio/minio-go/v7"}},
	"internal/scc":                    {},
	"server/internal/bulk":            {ours: []string{"server/store", "schema", "internal/graph", "internal/effect", "engine"}},
	"server/internal/codec":           {},
	"server/replica/internal/raftlog": {ours: []string{"server/store", "server/internal/codec", "internal/durable"}, others: []string{"go.etcd.io/bbolt", "github.com/hashicorp/raft-boltdb/v2", "github.com/hashicorp/raft"}},
	"internal/retry":                  {others: []string{"google.golang.org/grpc/status", "google.golang.org/grpc/codes", "google.golang.org/genproto/googleapis/rpc/errdetails"}},
	"server/internal/upstream":        {ours: []string{"schema"}},
	"client":                          {ours: []string{"server/api/pemba/v1", "internal/idprefix", "internal/structvalue", "internal/retry", "internal/namecode", "engine"}, others: []string{"google.golang.org/protobuf/types/known/timestamppb", "google.golang.org/protobuf/types/known/structpb", "google.golang.org/grpc", "google.golang.org/genproto/googleapis/rpc/errdetails", "github.com/authzed/authzed-go/proto/authzed/api/v1"}},
	"internal/testenv/clienttest":     {others: []string{"google.golang.org/grpc/status", "google.golang.org/grpc/codes"}, ours: []string{"client"}},
	"internal/structvalue":            {others: []string{"google.golang.org/protobuf/types/known/structpb", "google.golang.org/protobuf/encoding/protowire"}, ours: []string{"engine/caveat"}},
	"internal/idprefix":               {ours: []string{"internal/namecode", "engine"}},
	"internal/pipe":                   {others: []string{"google.golang.org/grpc"}},
	"server/inprocess":                {ours: []string{"server/store", "server/replica", "server/internal/wire", "server/internal/rpc", "server/internal/core", "server/api/pemba/v1", "internal/pipe"}, others: []string{"google.golang.org/protobuf/proto", "google.golang.org/grpc", "github.com/openfga/api/proto/openfga/v1", "github.com/authzed/authzed-go/proto/authzed/api/v1"}},
	"server/internal/rpc":             {ours: []string{"server/store", "server/replica", "server/openfga", "server/internal/wire", "server/internal/spicedb", "server/internal/scope", "server/internal/pembaapi", "server/internal/metrics", "server/internal/core", "server/api/pemba/v1", "server/api/pemba/console/v1"}, others: []string{"google.golang.org/protobuf/proto", "google.golang.org/grpc", "github.com/openfga/api/proto/openfga/v1", "github.com/klauspost/compress/s2", "github.com/authzed/authzed-go/proto/authzed/api/v1", "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0", "github.com/authzed/authzed-go/pkg/responsemeta", "github.com/authzed/authzed-go/pkg/requestmeta"}},
	"server/suite": {
		ours:   []string{"engine", "schema", "schema/syntax", "server/table", "server/textfile", "server/typed"},
		others: []string{"go.yaml.in/yaml/v3", "go.yaml.in/yaml/v4"},
	},
	"engine":            {ours: []string{"internal/graph", "schema", "schema/syntax"}},
	"engine/caveat":     {ours: []string{"schema", "schema/syntax"}, others: []string{"cel.dev/cel-go", "google.golang.org/protobuf"}},
	"engine/enginetest": {ours: []string{"engine", "engine/caveat", "schema", "schema/syntax"}},
	"schema":            {ours: []string{"internal/scc", "schema/syntax"}},
	"schema/syntax":     {},
}

// testsOnly may be imported by tests alone.
var testsOnly = []string{"cmd/pemba/internal/clitest", "engine/enginetest", "internal/testenv/planted", "internal/testenv/shapes", "internal/testenv", "server/bubble"}

// listed is what `go list` says of a package.
type listed struct {
	ImportPath string
	Imports    []string
	Standard   bool
}

func TestLayers(t *testing.T) {
	packages := goList(t, module+"/...")
	known := standard(t)
	missing := maps.Clone(layers)
	for _, p := range packages {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		r, ok := layers[name]
		if !ok {
			t.Errorf("%s stands in no line of the import table: say what it may import", name)
			continue
		}
		delete(missing, name)
		for _, path := range p.Imports {
			if known[path] {
				continue
			}
			if why := r.refuses(path); why != "" {
				t.Errorf("%s imports %s: %s", name, path, why)
			}
		}
	}
	for name := range missing {
		t.Errorf("the import table has %s, which is not a package", name)
	}
}

// refuses returns why a room may not import a path, "" when it may.
func (r room) refuses(path string) string {
	ours, ok := strings.CutPrefix(path, module+"/")
	switch {
	case ok && slices.Contains(testsOnly, ours):
		return "only tests may"
	case ok && !slices.Contains(r.ours, ours):
		return "imports go down only"
	case !ok && !slices.ContainsFunc(r.others, func(o string) bool { return path == o || strings.HasPrefix(path, o+"/") }):
		return "not a dependency of this room"
	}
	return ""
}

// TestLayersRefuse makes sure that the table can say no.
func TestLayersRefuse(t *testing.T) {
	for _, c := range []struct {
		room, path string
		allowed    bool
	}{
		{"engine", module + "/schema", true},
		{"engine", module + "/server/store", false},
		{"engine", module + "/engine/caveat", false},
		{"engine", "cel.dev/cel-go/cel", false},
		{"engine/caveat", "cel.dev/cel-go/cel", true},
		{"schema", module + "/engine", false},
		{"server/store", module + "/engine/enginetest", false},
		{"server/store", module + "/cmd/pemba", false},
		{"cmd/pemba", "github.com/spf13/cobra", true},
		{"cmd/pemba", "github.com/dgraph-io/badger/v4", false},
	} {
		if why := layers[c.room].refuses(c.path); (why == "") != c.allowed {
			t.Errorf("%s importing %s: allowed %t, want %t (%s)", c.room, c.path, why == "", c.allowed, why)
		}
	}
}

func standard(t *testing.T) map[string]bool {
	known := map[string]bool{"C": true}
	for _, p := range goList(t, "std") {
		known[p.ImportPath] = true
	}
	return known
}

func goList(t *testing.T, pattern string) []listed {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-json=ImportPath,Imports,Standard", pattern).Output()
	if err != nil {
		t.Fatalf("go list %s: %v", pattern, err)
	}
	var packages []listed
	dec := json.NewDecoder(strings.NewReader(string(out)))
	for {
		var p listed
		err := dec.Decode(&p)
		if errors.Is(err, io.EOF) {
			return packages
		}
		if err != nil {
			t.Fatal(err)
		}
		packages = append(packages, p)
	}
}
