package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

// Each scene begins at 02:50. Scans and health checks come at random times, so a scene reads the
// log and the page only when those have settled.
var scenes = map[string]func(*stage){
	"first-start":     playFirstStart,
	"redis-down":      playRedisDown,
	"redis-restarted": playRedisRestarted,
	"deploy":          playDeploy,
	"kill":            playKill,
	"job-fails":       playJobFails,
	"job-hangs":       playJobHangs,
	"job-deleted":     playJobDeleted,
}

// A sceneJob is a job of the program in a scene.
type sceneJob struct {
	name, crontab string
	every         time.Duration // in place of crontab
	takes         time.Duration
	err           error
	options       []gocron.JobOption
}

func (j sceneJob) definition() gocron.JobDefinition {
	if j.every > 0 {
		return gocron.DurationJob(j.every)
	}
	return gocron.CronJob(j.crontab, false)
}

func (j sceneJob) run(ctx context.Context) error {
	select {
	case <-time.After(j.takes):
		return j.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

var (
	syncJob    = sceneJob{name: "sync", crontab: "*/5 * * * *", takes: 2 * time.Second}
	hangingJob = sceneJob{name: "sync", crontab: "*/15 * * * *", takes: 24 * time.Hour}
	reportJob  = sceneJob{name: "daily report", crontab: "0 3 * * *", takes: 2 * time.Minute}
	backupJob  = sceneJob{name: "backup", crontab: "59 2 * * *", takes: 3 * time.Minute,
		options: []gocron.JobOption{schedule.RepeatUnfinished(true)}}
	failingJob = sceneJob{name: "daily report", crontab: "0 3 * * *", takes: 2 * time.Second,
		err: fmt.Errorf("load orders: query SELECT %stotal FROM orders: %w",
			strings.Repeat("a_long_column, ", 12), errors.New("permission denied for table orders"))}
)

func playFirstStart(s *stage) {
	s.at("02:54:55", "web-1 starts, and Redis has never been used")
	web := s.start("web-1", syncJob)
	s.look("02:54:58.3", web)
	s.command("nodes")
	s.look("02:56:20", web)
	s.command("jobs")
}

func playRedisDown(s *stage) {
	web := s.running("web-1", syncJob)
	for i, n := range s.majority() {
		s.at(fmt.Sprintf("02:5%d:10", 6+2*i), n.Name()+" refuses connections")
		n.Faults().Down(true)
	}
	s.look("03:06:20", web)
	s.command("nodes")
	s.command("jobs")
	s.command("run", "sync")
	for i, n := range s.majority() {
		s.at(fmt.Sprintf("03:%02d:40", 6+4*i), n.Name()+" is reachable again, and has not restarted")
		n.Faults().Down(false)
	}
	s.look("03:13:20", web)
	s.command("history", "sync")
	s.command("rerun-all", "-since", "2h")
}

func playRedisRestarted(s *stage) {
	web := s.running("web-1", reportJob)
	for i, n := range s.majority() {
		s.at(fmt.Sprintf("02:5%d:10", 6+2*i), n.Name()+" stops")
		n.Faults().Down(true)
	}
	for i, n := range s.majority() {
		s.at(fmt.Sprintf("03:%02d:10", 2+4*i), n.Name()+" starts without its data")
		n.RestartEmpty()
		n.Faults().Down(false)
	}
	s.look("03:10:20", web, "daily report")
	s.command("why", "daily report", "03:00")
	s.command("rerun-all", "-since", "2h")
}

func playDeploy(s *stage) {
	old := s.running("web-1", reportJob, backupJob)
	s.at("03:00:35", "a deploy starts web-2 while web-1 runs both jobs; backup has RepeatUnfinished")
	web := s.start("web-2", reportJob, backupJob)
	s.at("03:01:05.3", "web-1 shuts down")
	old.stop()
	s.look("03:06:20", web, "daily report")
	s.command("jobs")
	s.command("rerun-all", "-since", "2h", "-status", "failed")
}

func playKill(s *stage) {
	old := s.running("web-1", reportJob, backupJob)
	s.at("03:00:35", "web-2 starts while web-1 runs both jobs; backup has RepeatUnfinished")
	web := s.start("web-2", reportJob, backupJob)
	s.at("03:01:05.3", "web-1 is killed")
	old.kill()
	s.look("03:06:20", web, "daily report")
	s.command("jobs")
	s.command("why", "daily report", "03:00")
}

func playJobFails(s *stage) {
	web := s.running("web-1", failingJob)
	s.at("02:59:50", "the task of 03:00 will return a long error")
	s.look("03:03:20", web, "daily report")
	s.command("jobs")
	s.command("history", "daily report")
	s.command("history", "daily reprot")
}

func playJobHangs(s *stage) {
	web := s.running("web-1", hangingJob)
	s.at("02:59:50", "the task of 03:00 will hang")
	s.look("04:20:20", web)
	s.command("jobs", "-status", "running")
	s.command("run", "sync")
}

func playJobDeleted(s *stage) {
	old := s.running("web-1", failingJob)
	s.at("03:01:10", "the job has failed, and a deploy replaces it with another")
	old.stop()
	web := s.start("web-2", syncJob)
	s.look("03:12:20", web, "daily report")
	s.command("jobs")
	s.command("run", "daily report")
}
