package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/ossync"
	"github.com/pemba-authz/pemba/cmd/pemba/setrows"
)

func syncOpenSearchCommand(a *app) *cobra.Command {
	f := syncFlags{}
	config := ossync.Config{}
	c := f.command(a, &keeper{
		open:  func(ctx context.Context, _ func()) (setrows.Target, error) { return ossync.Open(ctx, &config) },
		lost:  ossync.Lost,
		query: config.Query,
	}, "print-query")
	c.Use, c.Short = "opensearch", "Keep permission sets in OpenSearch"
	c.Long = `Keeps a field with permission sets in the documents of an OpenSearch index, and an index of
the sets that each subject is in, so that a filter finds the documents on which a subject
has a permission. It applies every change until Ctrl-C, and continues where it was after a
crash. Run one process for each index.

If the application has not written a document yet, this command creates it. Write your
documents as updates with doc_as_upsert, or they lose the field.`
	c.Example = "  pemba sync opensearch --url https://app:secret@search:9200 --follow document#view@user\n  pemba sync opensearch --follow document#view@user --print-query"
	c.Flags().StringVar(&config.URL, "url", "http://127.0.0.1:9200", "address of OpenSearch, as https://USER:PASSWORD@HOST:PORT")
	c.Flags().StringVar(&config.Prefix, "prefix", "pemba", "prefix for the name of the index of subjects")
	c.Flags().StringToStringVar(&config.Index, "index", nil, "index with the documents of a type, such as document=files (default: the type with an s)")
	return c
}
