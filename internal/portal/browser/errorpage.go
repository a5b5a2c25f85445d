package browser

import (
	"html/template"
	"net/http"
)

// A browser between a service, the portal and an identity provider has no page of the console
// loaded, so an error needs a page of its own.

var page = template.Must(template.New("").Parse(`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Cannot continue · Pemba</title>
<style>
main { max-width: 26rem; margin: 25vh auto 0; padding: 1rem; font: 1rem/1.5 system-ui, sans-serif; overflow-wrap: anywhere }
h1 { font-size: 1.5rem }
a { color: inherit }
</style>
</head>
<body>
<main>
<h1>Cannot continue</h1>
<p>{{.Text}}</p>
{{if .Temporary}}<p><a href="">Try again</a></p>{{end}}
<p><a href="/console/">Go to the portal</a></p>
</main>
</body>
</html>
`))

// WriteErrorPage responds with a page that has the text and a way to continue.
func WriteErrorPage(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Referrer-Policy", "no-referrer") // the URL may contain a code or a token
	w.WriteHeader(status)
	temporary := status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable
	// An error means that the browser is gone.
	_ = page.Execute(w, map[string]any{"Text": text, "Temporary": temporary})
}
