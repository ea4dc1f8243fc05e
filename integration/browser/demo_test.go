package browser

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A demo is a process of examples/demo.
type demo struct {
	cmd *exec.Cmd
	out *bufio.Reader
	url string
}

func startDemo(t *testing.T, args ...string) demo {
	binary := filepath.Join(t.TempDir(), "demo")
	build := exec.Command("go", "-C", "../..", "build", "-o", binary, "./examples/demo")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*timeout)
	t.Cleanup(cancel)
	d := demo{cmd: exec.CommandContext(ctx, binary, args...)}
	d.cmd.Stderr = t.Output() // the replicas inherit this pipe, so Wait also waits for them
	out, err := d.cmd.StdoutPipe()
	must(t, err)
	must(t, d.cmd.Start())
	t.Cleanup(func() { _ = d.cmd.Wait() })
	d.out = bufio.NewReader(out)
	first, err := d.out.ReadString('\n')
	must(t, err)
	_, d.url, _ = strings.Cut(strings.TrimSpace(first), ": ")
	return d
}

// wait returns the demo's output once it has exited with the wanted status.
func (d demo) wait(t *testing.T, want ...int) string {
	t.Helper()
	out, err := io.ReadAll(d.out)
	must(t, err)
	_ = d.cmd.Wait()
	if got := d.cmd.ProcessState.ExitCode(); !slices.Contains(want, got) {
		t.Fatalf("got exit status %d, want one of %d:\n%s", got, want, out)
	}
	return string(out)
}

// texts returns the text of each element that matches a selector.
func (b tab) texts(selector string) (all []string) {
	const script = `arg => [...document.querySelectorAll(arg)].map((e) => e.innerText)`
	for _, text := range b.MustEval(script, selector).Arr() {
		all = append(all, oneLine(text.Str()))
	}
	return all
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func TestTheDemoIsFollowedToItsVerdict(t *testing.T) {
	b := openTab(t)
	d := startDemo(t)
	b.open(d.url)
	b.awaitText("Current fault")
	b.awaitText("not the default of 10s")
	b.awaitText("2 nodes down")
	b.await(`new RegExp(arg).test(document.body.innerText)`,
		"was killed before its commit|billing was not interrupted") // the latter on a slow machine
	b.screenshot("demo-fault")

	out := d.wait(t, 0, 3) // the page must also show an inconclusive run
	t.Log(out)
	b.await(`frames[0].document.body.innerText.includes(arg)`, outOfDate)
	b.await(`/^(The guarantees held|Inconclusive)/.test(document.title)`, nil)
	for _, text := range []string{"Verdict", "nodes wiped", "frozen", "Elector", "deploy"} {
		b.awaitText(text)
	}
	const shared = "h1, #text, #ttl, #retry h2, #retry li, #verdict p, #verdict tbody tr," +
		" .recovery, .violation"
	for _, text := range b.texts(shared) {
		if !strings.Contains(oneLine(out), text) {
			t.Errorf("the page says %q, but the terminal does not", text)
		}
	}
	if rows := b.texts("#verdict tbody tr"); len(rows) < 4 {
		t.Errorf("the verdict has the rows %q, want one for each job", rows)
	}
	b.checkTimeline(oneLine(out))
	if done := b.texts("#retry .done"); len(done) != 3 && !strings.Contains(out, "Inconclusive") {
		t.Errorf("billing's tick took the steps %q, want an interruption, a retry and a commit", done)
	}
	if len(b.texts(".terms .killed")) == 0 && !strings.Contains(out, "no leader was killed") {
		t.Error("the timeline does not show the death of the leader")
	}
	b.screenshot("demo-verdict")
}

// checkTimeline compares the page's history of the most frequent job with the terminal's output.
func (b tab) checkTimeline(out string) {
	const ticks = ".axis + .job .tick"
	if got, want := len(b.texts(ticks)), 36; got < want { // delayed faults prolong the demo
		b.t.Errorf("mail-outbox has %d ticks, want at least %d: one for each second", got, want)
	}
	succeeded := b.MustElements(ticks + ".succeeded")
	if len(succeeded) == 0 && !strings.Contains(out, "Inconclusive") {
		b.t.Error("the page shows no tick that succeeded")
	}
	for _, tick := range succeeded {
		due, _, _ := strings.Cut(*tick.MustAttribute("title"), " ")
		line := "mail-outbox " + due + " runs on web-" + tick.MustText()
		if !strings.Contains(out, line) {
			b.t.Errorf("the page shows that %s, but the terminal does not", line)
		}
	}
}

func TestTheManualDemoShowsItsFaultsAndAnInterrupt(t *testing.T) {
	b := openTab(t)
	d := startDemo(t, "-manual", "-for", "5m", "-nodes", "3")
	b.open(d.url)
	b.awaitText("Which replica ran each tick")
	b.open(b.MustElement(`a[href="leader"]`).MustProperty("href").Str())
	b.awaitText("leads cron")
	b.open(d.url)
	b.click("Kill a replica")
	b.awaitText("was killed")
	b.click("Stop node 2")
	b.awaitText("Node 2 is down")
	b.await(`document.querySelector(".members .down")?.innerText.includes(arg)`, "node 2")
	b.screenshot("demo-manual")

	must(t, d.cmd.Process.Signal(os.Interrupt))
	d.wait(t, 130)
	b.awaitText("The demo has stopped")
	b.awaitNoText("voting")
}
