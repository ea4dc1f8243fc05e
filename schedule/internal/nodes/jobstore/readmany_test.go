package jobstore_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// readStatuses reads the jobs "job 0", "job 1" and so on.
func (f *fixture) readStatuses(count int) []jobstore.HistoryRead {
	names, reads := make([]string, count), make([]jobstore.HistoryRead, count)
	for i := range names {
		names[i] = fmt.Sprint("job ", i)
	}
	f.store.ReadStatuses(f.t.Context(), names,
		func(i int, read jobstore.HistoryRead) { reads[i] = read })
	return reads
}

// storeTicks gives "job N" a history of failed runs on every node.
func (f *fixture) storeTicks(job, ticks int, message string) {
	fields := map[string]string{"plan": "1 20 1000 every day"}
	for at := 1; at <= ticks; at++ {
		fields[fmt.Sprint("t", at)] = "7 once ql1:test/1"
		fields[fmt.Sprint("e", at)] = "7 1 fail 1 1 ql1:test/1\n" + message
	}
	for _, node := range f.nodes {
		node.SetHash(fmt.Sprint("ql:h:ql:job:job ", job), fields, time.Hour)
	}
}

func TestReadingManyJobsGivesWhatSingleReadsGive(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		for job := range 70 {
			f.storeTicks(job, job%4*job%110, fmt.Sprint("error ", job))
		}
		f.storeTicks(5, 1, strings.Repeat("x", script.MaxReadReply))
		f.storeTicks(6, 1, strings.Repeat("x", script.MaxReadReply/2))
		f.storeTicks(7, 1, strings.Repeat("x", script.MaxReadReply/2))
		f.nodes[0].Set("ql:h:ql:job:job 0", "no hash", time.Hour)
		f.nodes[0].Set("ql:h:ql:job:job 30", "no hash", time.Hour)
		f.nodes[1].SetHash("ql:h:ql:job:job 31", map[string]string{"low": "no number"}, time.Hour)
		f.nodes[2].Faults().Partition(true)
		for i, got := range f.readStatuses(70) {
			want, errs, err := f.store.ReadStatus(f.t.Context(), fmt.Sprint("job ", i))
			want.ReadAt = got.History.ReadAt // each single read waits for the third node
			if !reflect.DeepEqual(got.History, want) || len(got.Errs) != len(errs) || got.Err != err {
				t.Errorf("job %d: got %+v, want %+v, %v, %v", i, got, want, errs, err)
			}
		}
	})
}

func TestOneCallReadsManyShortHistoriesButFewLongOnes(t *testing.T) {
	t.Parallel()
	for ticks, want := range map[int][2]int{0: {1, 1}, 20: {2, 2}, 100: {3, 8}} {
		t.Run(fmt.Sprint(ticks, " ticks"), func(t *testing.T) {
			withEngine(t, 1, func(f *fixture) {
				for job := range jobscript.MaxJobsPerRead {
					f.storeTicks(job, ticks, "")
				}
				f.readStatuses(jobscript.MaxJobsPerRead)
				if got := f.count(0, "ticks"); got < want[0] || got > want[1] {
					t.Errorf("got %d calls, want %d to %d", got, want[0], want[1])
				}
			})
		})
	}
}

func TestAReadOfManyJobsFollowsTheResultWritesOfEach(t *testing.T) {
	withEngine(t, 1, func(f *fixture) {
		f.store.WriteResult(resultOf("job 1"))
		if got := f.readStatuses(3)[1]; len(got.History.Ticks) != 1 {
			t.Errorf("got %+v, want the tick that was just written", got)
		}
	})
}
