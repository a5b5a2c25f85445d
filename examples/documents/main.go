// This web application lists "my documents": filtered, sorted, 50 a page, with their
// number. Its documents are in a PostgreSQL table of its own. `pemba sync postgres` keeps
// the permissions in the same database, so one query does it all.
//
// /naive is the same page as one writes it first: ask Pemba for the ids, then query by
// these. docs/build/lists.md says when that is enough.
package main

import (
	"context"
	_ "embed"
	"errors"
	"html/template"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

const pageSize = 50

//go:embed page.html
var pageHTML string

// document is a row of the application's table.
type document struct {
	ID, Title string
	Created   time.Time
}

// page is what page.html shows.
type page struct {
	User, Search, Sort string
	Page, Count        int
	Documents          []document
	Next               int // 0: this is the last page
}

type application struct {
	db    *pgxpool.Pool
	pemba v1.PermissionsServiceClient
	html  *template.Template
}

// orders are what a list can be sorted by. Users choose a name, never SQL.
var orders = map[string]string{"newest": "created DESC, id", "title": "title, id"}

// list is the page by a join. The functions are in setup.sql: one finds the first 50 fast,
// the other all.
func (a *application) list(ctx context.Context, p *page) error {
	return a.query(ctx, p, "visible_documents($1)", "all_visible_documents($1)", p.User)
}

// naive is the page by the ids of a lookup.
func (a *application) naive(ctx context.Context, p *page) error {
	var user string
	if err := a.db.QueryRow(ctx, "SELECT pemba.encode_id($1)", p.User).Scan(&user); err != nil {
		return err
	}
	found, err := a.pemba.LookupResources(ctx, &v1.LookupResourcesRequest{
		ResourceObjectType: "document", Permission: "view",
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: user}},
	})
	ids := []string{}
	for err == nil {
		var d *v1.LookupResourcesResponse
		if d, err = found.Recv(); err == nil {
			ids = append(ids, d.ResourceObjectId)
		}
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	const byID = "(SELECT * FROM documents WHERE id IN (SELECT pemba.decode_id(unnest($1::text[])))) d"
	return a.query(ctx, p, byID, byID, ids)
}

// query counts what matches, and reads one page of it.
func (a *application) query(ctx context.Context, p *page, some, all string, visible any) error {
	const filter = " WHERE strpos(lower(title), lower($2)) > 0"
	if err := a.db.QueryRow(ctx, "SELECT count(*) FROM "+all+filter, visible, p.Search).Scan(&p.Count); err != nil {
		return err
	}
	rows, err := a.db.Query(ctx, "SELECT id, title, created FROM "+some+filter+" ORDER BY "+orders[p.Sort]+" LIMIT $3 OFFSET $4",
		visible, p.Search, pageSize, (p.Page-1)*pageSize)
	if err != nil {
		return err
	}
	p.Documents, err = pgx.CollectRows(rows, pgx.RowToStructByPos[document])
	if p.Page*pageSize < p.Count {
		p.Next = p.Page + 1
	}
	return err
}

// serve answers with one of the two lists.
func (a *application) serve(list func(context.Context, *page) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		p := &page{User: q.Get("user"), Search: q.Get("search"), Sort: q.Get("sort")} // yours takes the user from the session
		if p.User == "" {
			http.Redirect(w, r, r.URL.Path+"?user=ana", http.StatusFound)
			return
		}
		if orders[p.Sort] == "" {
			p.Sort = "newest"
		}
		number, _ := strconv.Atoi(q.Get("page")) // 0 for what is not a number
		p.Page = min(max(number, 1), 1_000_000)
		if err := list(r.Context(), p); err != nil {
			log.Print(err)
			http.Error(w, "The list cannot be shown now.", http.StatusInternalServerError)
			return
		}
		if err := a.html.Execute(w, p); err != nil {
			log.Print(err)
		}
	}
}

func main() {
	db, err := pgxpool.New(context.Background(), os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	conn, err := grpc.NewClient(os.Getenv("PEMBA_ENDPOINT"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}
	a := &application{db, v1.NewPermissionsServiceClient(conn), template.Must(template.New("page").Parse(pageHTML))}
	http.HandleFunc("GET /{$}", a.serve(a.list))
	http.HandleFunc("GET /naive", a.serve(a.naive))
	http.HandleFunc("POST /share", a.serveShare)
	listener, err := net.Listen("tcp", os.Getenv("LISTEN"))
	if err != nil {
		log.Fatal(err)
	}
	log.Printf("listening on http://%s/?user=ana", listener.Addr())
	log.Fatal(http.Serve(listener, nil))
}
