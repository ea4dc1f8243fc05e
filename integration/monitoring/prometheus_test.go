package monitoring

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/loopback"
	"github.com/quorumlock/quorumlock/internal/testing/missing"
)

// timeout bounds every wait. The longest alert delay under test is "for: 2m".
const timeout = 4 * time.Minute

const configHead = `
global: { scrape_interval: 2s, evaluation_interval: 1s }
rule_files: [%q]
scrape_configs:`

const configOfService = `
  - job_name: %s
    static_configs:
      - targets: [%[2]q]
      - targets: [%[2]q]
        labels: { __metrics_path__: /otel, source: otel }
      - targets: [%[2]q]
        labels: { __metrics_path__: /elector, source: elector }`

// config returns an element of scrape_configs, with the name as the label "job".
func (s *service) config(name string) string { return fmt.Sprintf(configOfService, name, s.addr) }

// A prometheus is a real Prometheus process that evaluates the shipped alert rules.
type prometheus struct {
	addr   string
	exited chan struct{}
}

// require skips the test if a program is missing; with CI=true it fails.
func require(t *testing.T, program string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		missing.Skip(t, err.Error()+"; make integration SUITE=monitoring sets it up")
	}
}

// startPrometheus takes the elements of scrape_configs.
func startPrometheus(t *testing.T, services ...string) *prometheus {
	t.Helper()
	rules, err := filepath.Abs(rulesFile)
	must(t, err)
	config := fmt.Appendf(nil, configHead, rules)
	for _, s := range services {
		config = append(config, s...)
	}
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "config.yml"), config, 0o600))
	port, err := loopback.Reserve()
	must(t, err)
	t.Cleanup(func() { port.Close() })

	p := &prometheus{addr: port.Addr(), exited: make(chan struct{})}
	cmd := exec.CommandContext(t.Context(), "prometheus", "--config.file=config.yml",
		"--storage.tsdb.path=data", "--log.level=warn", "--web.listen-address="+p.addr)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	must(t, cmd.Start())
	go func() {
		defer close(p.exited)
		_ = cmd.Wait() // the process is killed at the end of the test
	}()
	t.Cleanup(func() { <-p.exited })
	return p
}

// await waits until the query has a result.
func (p *prometheus) await(t *testing.T, query string) {
	t.Helper()
	for deadline := time.After(timeout); ; {
		found, err := p.query(query)
		if len(found) > 0 {
			return
		}
		select {
		case <-time.After(250 * time.Millisecond):
		case <-p.exited:
			t.Fatal("Prometheus has exited")
		case <-deadline:
			alerts, _ := p.query("ALERTS")
			t.Fatalf("no result for %s; error %v, alerts %s", query, err, alerts)
		}
	}
}

func (p *prometheus) query(query string) ([]json.RawMessage, error) {
	body, err := get("http://" + p.addr + "/api/v1/query?query=" + url.QueryEscape(query))
	if err != nil {
		return nil, err
	}
	var answer struct {
		Data struct{ Result []json.RawMessage }
	}
	err = json.Unmarshal(body, &answer)
	return answer.Data.Result, err
}

func get(address string) ([]byte, error) {
	response, err := (&http.Client{Timeout: time.Minute}).Get(address)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", response.Status, body)
	}
	return body, err
}
