package browser

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

func TestABlockedJobRefusesAManualRunAndCanGiveUpItsTick(t *testing.T) {
	b := openTab(t).withoutScripts()
	v := startService(t, schedule.WithCheckpoints(checkpointtest.New()))
	_, err := v.Add("invoices", dailyAt(time.Now().Add(3*time.Second)), invoices,
		schedule.WithExactlyOnce())
	must(t, err)
	b.open(v.url + "?job=invoices")
	b.reloadUntil("Next: attempt")
	b.awaitText("Rerun oldest tick")
	b.awaitNoText("Run now")
	b.screenshot("owed")
	b.open(v.url + "?job=invoices&do=run")
	b.awaitText("use Rerun")
	b.awaitNoText("Run it")

	b.open(v.url + "?job=invoices")
	b.click("Give up oldest tick")
	b.awaitText("is never done")
	b.screenshot("give-up-question")
	if n := v.posts.Load(); n != 0 {
		t.Fatalf("got %d POSTs before the confirmation", n)
	}
	b.click("Give up")
	b.await(`location.search.includes(arg)`, "did=skip")
	b.reloadUntil("Given up")
	b.awaitText("is owed any more")
	b.awaitNoText("Rerun")
	b.screenshot("given-up")
}

func TestJobsThatOweTicksForOneCauseShareOneEntry(t *testing.T) {
	b, store := openTab(t), checkpointtest.New()
	store.Fail(errors.New("the database is shutting down"))
	v := startService(t, schedule.WithCheckpoints(store))
	for i := range 10 {
		_, err := v.Add(fmt.Sprint("bill-", i), dailyAt(time.Now().Add(3*time.Second)), invoices,
			schedule.WithExactlyOnce())
		must(t, err)
	}
	b.open(v.url)
	b.awaitText("10 exactly-once jobs owe 10 ticks")
	b.awaitText("Owes 1 tick")
	b.await(`document.body.innerText.split(arg).length === 2`, "is shutting down")
	b.screenshot("owed-jobs")
}
