package main

import (
	_ "embed"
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

//go:embed site.html
var siteText string

var siteTemplate = template.Must(template.New("site").Parse(siteText))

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

// site serves the replicas' status page and, if manual is set, the fault buttons.
func site(s *cluster, b *buttons, manual bool) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /jobs/", http.StripPrefix("/jobs", newBalancer(s)))
	if !manual {
		mux.Handle("GET /{$}", http.RedirectHandler("/jobs/", http.StatusFound))
		return mux
	}
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		_ = siteTemplate.Execute(w, s.nodes.Addrs())
	})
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
	cluster   *cluster
	transport http.RoundTripper
}

func newBalancer(s *cluster) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme = "http" },
		Transport: balancer{s, &http.Transport{ResponseHeaderTimeout: 2 * time.Second}},
		ErrorLog:  log.New(io.Discard, "", 0), // a log line would garble the terminal display
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			w.Header().Set("Refresh", "1")
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		},
	}
}

// RoundTrip implements http.RoundTripper.
func (b balancer) RoundTrip(request *http.Request) (*http.Response, error) {
	for _, addr := range b.cluster.pages() {
		try := request.Clone(request.Context())
		try.URL.Host = addr
		if response, err := b.transport.RoundTrip(try); err == nil {
			return response, nil
		}
	}
	return nil, errors.New("waiting for a replica to start")
}
