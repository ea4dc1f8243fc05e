package browser

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

// invoices fails on schedule, succeeds when it is rerun, and hangs in a manual run.
func invoices(ctx context.Context, tick schedule.Tick) error {
	switch {
	case tick.Rerun:
		return nil
	case tick.Manual:
		<-ctx.Done()
		return ctx.Err()
	}
	return errors.New("the bank is closed")
}

// reloadUntil reloads the page until it shows a text, as a visitor without JavaScript must.
func (b tab) reloadUntil(text string) {
	b.t.Helper()
	// The flag marks a document that is being replaced. Reloading it again would abort the load.
	b.await(`!window.reloading && (document.body.innerText.includes(arg) ||
		(window.reloading = true, location.reload(), false))`, text)
}

func TestEachActionIsClickedWithoutJavaScript(t *testing.T) {
	v, b := startService(t), openTab(t).withoutScripts()
	_, err := v.Add("invoices", dailyAt(time.Now().Add(3*time.Second)), invoices)
	must(t, err)
	_, err = v.Add("retired", gocron.DurationJob(time.Hour), invoices)
	must(t, err)
	b.open(v.url)
	b.reloadUntil("the bank is closed")
	b.click("invoices")

	b.click("Pause")
	b.awaitText("Pause invoices?")
	b.screenshot("pause-question")
	b.selectReason()
	b.MustInsertText(strings.Repeat("ü", 101)) // 202 bytes
	b.click("Pause it")
	b.awaitText("Nothing was changed")
	b.screenshot("pause-error")
	b.selectReason()
	b.MustInsertText("<b>bank holiday</b>, Maria")
	b.click("Pause it")
	b.awaitText("by web-1")
	b.awaitText("Reason: <b>bank holiday</b>, Maria")
	b.screenshot("pause-result")

	b.click("Rerun")
	b.awaitText("The tick failed on web-1")
	b.screenshot("rerun-question")
	b.click("Rerun it")
	b.awaitText("The rerun of the tick")
	b.reloadUntil("succeeded on web-1")
	b.screenshot("rerun-result")

	b.click("Resume")
	b.click("Resume it")
	b.awaitText("The job is resumed")

	b.click("Run now")
	b.click("Run it")
	b.awaitText("has been running on web-1")
	b.screenshot("run-result")
	b.click("Run now")
	b.click("Run it")
	b.awaitText("A run of the job is in progress")
	b.screenshot("run-error")
	b.click("Go back")
	b.awaitNoText("Nothing was changed") // an earlier reload would abort the navigation

	b.reloadUntil("Cancel run")
	b.click("Cancel run")
	b.awaitText("Cancel the run of invoices?")
	b.screenshot("cancel-question")
	b.click("Cancel the run")
	b.awaitText("The cancellation is recorded")
	b.reloadUntil("run canceled")
	b.screenshot("cancel-result")

	must(t, v.Remove("retired"))
	b.open(v.url + "?job=retired")
	b.reloadUntil("Forget")
	b.click("Forget")
	b.click("Forget it")
	b.awaitText("The job was removed from the list")
	b.screenshot("forget-result")
	b.open(v.url + "?job=retired")
	b.reloadUntil("There is no such job")
}

// selectReason selects the text in the reason field, so that typing replaces it.
func (b tab) selectReason() { b.MustEval(`() => document.querySelector("#reason").select()`) }
