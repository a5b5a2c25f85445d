package clustercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// maxKeyList is enough for the largest key file.
const maxKeyList = 256 << 20

func keyListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List a node's keys with their scopes, last use and refusals",
		Long: `Lists the key file in effect on the connected node. Last use and counts are those of
that node since it started; lines with one name share their counts. Requires an admin
key without a scope.`,
		Example: "  pemba key list --endpoint node-2.example.com:50051",
		Args:    cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				r, err := pembav1.NewKeyServiceClient(cl.Conn).ListKeys(c.Context(), &pembav1.ListKeysRequest{}, grpc.MaxCallRecvMsgSize(maxKeyList))
				if err != nil {
					return err
				}
				if !r.FileValid {
					a.Note("warning: the node's key file has an error, so these keys may differ from its lines; see its log, or run `pemba key check`")
				}
				return printKeys(a, r.Keys)
			})
		},
	}
}

func printKeys(a *cli.App, keys []*pembav1.ApiKey) error {
	if a.Format == "auto" {
		a.Format = "table"
	}
	p := a.List("name", "role", "last_used", "allowed", "refused", "limited", "expired", "scope")
	for _, k := range keys {
		data, err := protojson.MarshalOptions{EmitUnpopulated: true}.Marshal(k)
		if err != nil {
			return err
		}
		used := "-"
		if k.LastUsed != nil {
			used = k.LastUsed.AsTime().Format(time.RFC3339)
		}
		cells := []string{k.Name, k.Role, used, fmt.Sprint(k.Allowed), fmt.Sprint(k.Refused), fmt.Sprint(k.Limited), fmt.Sprint(k.Expired), keyScope(k)}
		if err := p.Add(cli.Item{Cells: cells, Value: json.RawMessage(data)}); err != nil {
			return err
		}
	}
	return p.Close()
}

func keyScope(k *pembav1.ApiKey) string {
	limits := keyLimits{types: k.Types, writes: k.Writes, stores: k.Stores, documents: k.Documents, rate: int(k.Rate)}
	if k.Until != nil {
		limits.until = k.Until.AsTime().Format(time.RFC3339)
	}
	var words []string
	if k.OidcSubject != "" {
		words = append(words, "oidc:"+k.OidcSubject)
	}
	for _, word := range limits.words() {
		if word[1] != "" {
			words = append(words, word[0]+"="+word[1])
		}
	}
	return cmp.Or(strings.Join(words, " "), "-")
}
