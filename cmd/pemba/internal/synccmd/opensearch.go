package synccmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/searchsync"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
	"github.com/pemba-authz/pemba/internal/protocol/staleness"
)

func syncOpenSearchCommand(a *cli.App) *cobra.Command {
	f := syncFlags{}
	k := &searchKeeper{}
	config := &k.config
	c := f.command(a, &keeper{attach: k.attach, open: k.open, lost: k.lost, query: config.Query}, "print-query")
	c.Use = "opensearch"
	c.Short = "Synchronize permission sets to OpenSearch"
	c.Long = `Keeps a field with permission sets in the documents of an OpenSearch index, and an index of
the sets that each subject is in, so that a filter finds the documents on which a subject
has a permission. It compares all documents when it starts, then applies every change until
Ctrl-C. It may be killed at any moment. If several processes run with one --prefix, the
newest writes and the others wait to take over.

The indexes serve one cluster, and refuse the processes of any other, such as a restored copy.
If this cluster replaces that one, run the command once with --take-over.

Write your documents as updates with doc_as_upsert. A document that is replaced loses the
field, and is not found until the next check (--check-every) restores it.`
	c.Example = "  pemba sync opensearch --url https://app:secret@search:9200 --follow document#view@user\n  pemba sync opensearch --follow document#view@user --print-query"
	c.Flags().StringVar(&config.URL, "url", "http://127.0.0.1:9200", "address of OpenSearch, as https://USER:PASSWORD@HOST:PORT")
	c.Flags().StringVar(&config.Prefix, "prefix", "pemba", "prefix for the name of the index of subjects")
	c.Flags().StringToStringVar(&config.Index, "index", nil, "index or alias with the documents of a type, such as document=files (default: the type with an s)")
	c.Flags().StringVar(&config.CAFile, "opensearch-ca", "", "PEM file with the certificates to trust for OpenSearch (default: the system's)")
	c.Flags().StringVar(&config.PasswordFile, "password-file", "", "file with the password of the user in --url")
	c.Flags().BoolVar(&config.NoCreate, "no-create", false, "never create the application's indexes or documents")
	c.Flags().BoolVar(&config.AllowFieldLoss, "allow-field-loss", false, "sync an index that keeps fields out of _source, although each update erases them from the document")
	c.Flags().DurationVar(&config.CheckEvery, "check-every", time.Second, "how often to check the documents that the application has written")
	c.Flags().DurationVar(&config.MaxStaleness, "max-staleness", staleness.Default, "with --print-query: the filter matches nothing once the heartbeat is older; 0 for no limit, as OpenSearch before 3.2 requires")
	c.PreRunE = func(*cobra.Command, []string) error {
		config.StoreIDs = c.Flags().Changed("store")
		config.StoredLimit = !c.Flags().Changed("max-staleness")
		config.Once = f.once
		switch {
		case config.CheckEvery < 0:
			return cli.Usagef("--check-every must not be negative")
		case c.Flags().Changed("max-staleness") && !f.print:
			return cli.Usagef("--max-staleness is part of the search filter: use it with --print-query, and put that filter into the application")
		case config.MaxStaleness != 0 && config.MaxStaleness < 2*time.Second:
			return cli.Usagef("--max-staleness must be at least 2s, because the heartbeat is written once a second")
		}
		return nil
	}
	return c
}

// searchKeeper uses the same searchsync.Indexes for all connections, so that the rows in memory
// and the unfinished writes outlast a failure.
type searchKeeper struct {
	config  searchsync.Config
	syncer  *syncer
	indexes *searchsync.Indexes
	loads   int // before this connection
}

func (k *searchKeeper) attach(s *syncer) {
	k.syncer = s
	k.config.Log = s.app.Note
	k.config.Claim = &s.claim
	k.config.Protected = func(lacks map[string]string) { s.metrics.setProtected(lacks) }
	s.rebuild = cmp.Or(s.rebuild, "the process started")
	k.config.ListRows = func(ctx context.Context, token string, f func([]setrows.Row) error) error {
		_, err := s.rows(ctx, token, f)
		return err
	}
}

func (k *searchKeeper) open(ctx context.Context, _ func()) (setrows.Target, error) {
	if k.indexes == nil {
		if err := k.checkIndexTypes(); err != nil {
			return nil, err
		}
		indexes, err := searchsync.Open(ctx, &k.config)
		if err != nil {
			return nil, err
		}
		k.indexes = indexes
	}
	k.loads = k.indexes.Loads()
	return k.indexes, nil
}

// checkIndexTypes refuses a misspelled type in --index, which would send revocations to the
// default index. An unused entry is harmless if every followed type has its own.
func (k *searchKeeper) checkIndexTypes() error {
	for _, name := range slices.Sorted(maps.Keys(k.config.Index)) {
		roots := k.syncer.followed.Roots
		if k.syncer.schema.Type(name) != nil || slices.ContainsFunc(roots, func(r setrows.Root) bool { return r.Object() == name }) {
			continue
		}
		for _, root := range roots {
			if k.config.Index[root.Object()] == "" {
				return cli.Usagef("--index names the type %q, which the schema lacks: remove the entry, or name a followed type such as %q", name, root.Object())
			}
		}
	}
	return nil
}

// lost retries every error of OpenSearch after the first load: exiting would stop all
// revocations because of one index or a password that is being rotated.
func (k *searchKeeper) lost(err error) bool {
	if k.indexes == nil || k.indexes.Loads() == 0 || cli.Is[*cli.ServerError](err) {
		return searchsync.Lost(err)
	}
	if k.indexes.Loads() > k.loads {
		k.syncer.rebuild = ""
	}
	return !k.syncer.flags.once || searchsync.Lost(err)
}
