package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"time"
)

//go:embed ui
var ui embed.FS

var templates = template.Must(template.ParseFS(ui, "ui/*.html"))

// listen serves handler on a free port of 127.0.0.1, until the server is closed.
func listen(handler http.Handler) (*http.Server, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	server := &http.Server{Addr: listener.Addr().String(), Handler: handler,
		ReadTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }()
	return server, nil
}

// drain closes a server after the open pages have received the end of the feed.
func drain(server *http.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	_ = server.Shutdown(ctx)
	_ = server.Close()
}

// site serves the demo's page, the replicas' status page and, if manual is set, the fault buttons.
func site(f *feed, b *buttons, manual bool) http.Handler {
	s := f.cluster
	mux := http.NewServeMux()
	page := http.StripPrefix("/jobs", newBalancer(s))
	mux.Handle("GET /jobs/", page)
	mux.Handle("POST /jobs/", page) // the page itself rejects cross-site requests
	mux.Handle("GET /leader", newBalancer(s))
	mux.Handle("GET /ui/", http.FileServerFS(ui))
	mux.Handle("GET /feed", f)
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		_ = templates.ExecuteTemplate(w, "page.html",
			map[string]any{"Story": f.story(), "Manual": manual, "Addrs": s.nodes.Addrs()})
	})
	if !manual {
		return mux
	}
	mux.HandleFunc("POST /fault", func(w http.ResponseWriter, r *http.Request) {
		done, err := b.press(r.FormValue("do"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		fmt.Fprintln(w, done)
	})
	return http.NewCrossOriginProtection().Handler(mux)
}

// A balancer sends a request to the first replica that answers it. So the page keeps its address
// while the replicas that serve it are killed and frozen.
type balancer struct {
	cluster     *cluster
	short, long http.RoundTripper // by their timeouts
}

func newBalancer(s *cluster) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme = "http" },
		Transport: balancer{cluster: s,
			short: &http.Transport{ResponseHeaderTimeout: 2 * time.Second},
			// An action can take 20 s. On a new connection, a dead replica fails before it is sent.
			long: &http.Transport{ResponseHeaderTimeout: 25 * time.Second, DisableKeepAlives: true},
		},
		ErrorLog: log.New(io.Discard, "", 0), // a log line would garble the terminal display
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			if r.Method != http.MethodPost {
				w.Header().Set("Refresh", "1")
			}
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		},
	}
}

// RoundTrip implements http.RoundTripper. It never repeats an action that a replica may have
// received.
func (b balancer) RoundTrip(request *http.Request) (*http.Response, error) {
	pages, isAction := b.cluster.pages(), request.Method == http.MethodPost
	for i, addr := range pages {
		transport := b.short
		if isAction || i == len(pages)-1 { // giving up early helps only if another replica is next
			transport = b.long
		}
		try := request.Clone(request.Context())
		try.URL.Host = addr
		if try.Body != nil {
			try.Body = io.NopCloser(try.Body) // a failed dial must leave the body open for the next try
		}
		response, err := transport.RoundTrip(try)
		if err == nil {
			return response, nil
		}
		if op, ok := errors.AsType[*net.OpError](err); isAction && (!ok || op.Op != "dial") {
			return nil, errors.New("the replica did not answer, so the outcome is unknown")
		}
	}
	return nil, errors.New("waiting for a replica to start")
}
