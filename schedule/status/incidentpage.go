package status

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/bulk"
	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// maxIncidentRows is how many ticks the page of an incident lists.
const maxIncidentRows = 200

// actionStop ends a batch. The allow functions are asked about actionRerun instead.
const actionStop = "stop"

func incidentURL(s bulk.Selection) string {
	format := func(t time.Time) string { return url.QueryEscape(t.UTC().Format(time.RFC3339Nano)) }
	return fmt.Sprintf("?ticks=%v&from=%s&to=%s", s.Status, format(s.From), format(s.To))
}

// parseSelection is the inverse of incidentURL.
func parseSelection(query url.Values) (bulk.Selection, error) {
	from, errFrom := time.Parse(time.RFC3339, query.Get("from"))
	to, errTo := time.Parse(time.RFC3339, query.Get("to"))
	if errFrom != nil || errTo != nil || to.Before(from) {
		return bulk.Selection{}, errors.New(
			"from, to: use the first and the last scheduled time, such as 2026-01-02T03:00:00Z")
	}
	for _, status := range incidentStatuses {
		if status.String() == query.Get("ticks") {
			return bulk.Selection{Status: status, From: from.UTC(), To: to.UTC()}, nil
		}
	}
	return bulk.Selection{}, errors.New("ticks: use missed or lost")
}

// An incidentView is an incident as one visitor sees it.
type incidentView struct {
	view
	incident incident
	reruns   []jobTick // of the ticks in the period
	batch    *batch    // this replica's latest, if it is for this incident
	may      func(job string) bool
}

func (p *page) incidentView(r *http.Request, s bulk.Selection) incidentView {
	v := incidentView{view: p.view(r), incident: incident{Selection: s}}
	allowed := make(map[string]bool) // the application may need a query for each answer
	v.may = func(job string) bool {
		if _, asked := allowed[job]; !asked {
			_, err := p.authorize(r, actionRerun, job)
			allowed[job] = err == nil
		}
		return allowed[job]
	}
	if b := p.cache.batch.Load(); b.overlaps(s) {
		v.batch = b
	}
	for _, j := range v.jobs {
		for _, t := range j.Ticks {
			switch {
			case !s.Covers(t.At):
			case t.Rerun:
				v.reruns = append(v.reruns, jobTick{j, t})
			case j.isIncidentTick(t, s.Status):
				v.incident.ticks = append(v.incident.ticks, jobTick{j, t})
			}
		}
	}
	return v
}

// serveIncident serves the page of an incident, its confirmation, and its actions.
func (p *page) serveIncident(w http.ResponseWriter, r *http.Request) {
	s, err := parseSelection(r.URL.Query())
	switch {
	case err != nil:
		p.refuse(w, r, http.StatusBadRequest, command{}, err)
	case r.Method == http.MethodPost:
		if code, err := p.incidentView(r, s).act(r.PostForm.Get("do")); err != nil {
			p.refuse(w, r, code, command{}, err)
			return
		}
		w.Header().Set("Location", incidentURL(s))
		w.WriteHeader(http.StatusSeeOther)
	case r.URL.Query().Has("do") && !p.isReadOnly():
		render(w, r, http.StatusOK, "dialog.html", p.incidentView(r, s).question())
	default:
		render(w, r, http.StatusOK, "incident.html", p.incidentView(r, s).report())
	}
}

// rerunnable returns the ticks that the visitor's rerun would cover.
func (v incidentView) rerunnable() (ticks []bulk.Tick) {
	for _, t := range v.incident.ticks {
		if !t.job.isPaused() && v.may(t.job.Name) {
			ticks = append(ticks, bulk.Tick{Job: t.job.Name, TickStatus: t.TickStatus})
		}
	}
	return ticks
}

// mayStop reports whether the visitor could have started the batch.
func (v incidentView) mayStop() bool {
	return !slices.ContainsFunc(v.batch.ticks, func(t bulk.Tick) bool { return !v.may(t.Job) })
}

// act starts or stops the reruns. With an error, it returns the status code.
func (v incidentView) act(action string) (int, error) {
	switch ticks := v.rerunnable(); {
	case action == actionStop && v.batch == nil:
		return http.StatusConflict, errors.New("this replica has not started these reruns;" +
			" try again on the one that has, or pause the jobs")
	case action == actionStop && !v.mayStop():
		return http.StatusForbidden, errors.New("you may not stop these reruns")
	case action == actionStop:
		v.batch.stop()
	case action != actionRerun:
		return http.StatusBadRequest, errors.New("do: use rerun or stop")
	case v.stale:
		return http.StatusServiceUnavailable, errors.New("the history cannot be read; check the nodes")
	case len(ticks) > 0:
		return http.StatusConflict, v.cache.startBatch(v.incident.Selection, ticks)
	case len(v.incident.ticks) > 0:
		return http.StatusForbidden, errors.New("these jobs are paused, or you may not rerun them")
	}
	return 0, nil
}

// question builds the page that asks whether to rerun the ticks.
func (v incidentView) question() dialog {
	n := len(v.rerunnable())
	d := v.dialog("", "There is no tick that you can rerun")
	d.Back = button{"The ticks", incidentURL(v.incident.Selection)}
	if n == 0 {
		return d
	}
	d.Heading, d.Facts = "Rerun "+count(n, "tick")+"?", []*message{v.describeIncident(v.incident)}
	if failure := v.sourceFailure(); failure != nil {
		d.Facts = append(d.Facts, failure)
	}
	d.Effects = []string{fmt.Sprintf("Each tick runs once, with its scheduled time. %d jobs run at"+
		" a time, oldest tick first.", bulk.Parallel),
		"You can close the page. If this replica stops, rerun the remaining ticks on another."}
	if left := len(v.incident.ticks) - n; left > 0 {
		d.Effects = append(d.Effects, countWithVerb(left, "tick")+
			" left out: the job is paused, or you may not rerun it.")
	}
	if v.incident.Status == ledger.StatusLost {
		d.Effects = append(d.Effects, "A lost tick may have run fully or partly. That work is repeated.")
	}
	d.Form = &form{URL: d.Back.URL, Action: actionRerun, Label: "Rerun them"}
	return d
}

// An incidentReport is the template data for the page of an incident.
type incidentReport struct {
	layout
	Facts   []*message
	Rerun   *button
	StopURL string
	Rows    []incidentRow
	More    int // rows that are not listed
}

type incidentRow struct {
	*message
	Due   string
	stage stage
}

// A stage is how far the rerun of a tick has come. The page lists the ticks in this order.
type stage int

const (
	stageFailed stage = iota
	stageRefused
	stageRunning
	stageLeft
	stageDone
)

var stageNames = [...]string{"failed", "could not start", "unfinished", "not rerun", "succeeded"}

// report builds the page of the incident. All replicas show the results, which the nodes store.
func (v incidentView) report() (x incidentReport) {
	s := v.incident.Selection
	var counts [len(stageNames)]int
	for _, t := range slices.Concat(v.incident.ticks, v.reruns) {
		row := v.incidentRow(t)
		x.Rows = append(x.Rows, row)
		counts[row.stage]++
	}
	x.layout = v.layout(capitalize(s.Status.String())+" ticks "+v.period(s),
		counts[stageDone] < len(x.Rows))
	if len(v.incident.ticks) > 0 {
		x.Facts = append(x.Facts, v.describeIncident(v.incident))
	}
	if counts[stageLeft] < len(x.Rows) || v.batch.isActive() {
		x.Facts = append(x.Facts, v.progress(counts[:]))
	}
	if n := len(v.rerunnable()); n > 0 && !v.batch.isActive() {
		x.Rerun = &button{"Rerun " + count(n, "tick"), incidentURL(s) + "&do=" + actionRerun}
	} else if v.batch.isActive() && v.mayStop() {
		x.StopURL = incidentURL(s)
	}
	slices.SortStableFunc(x.Rows, func(a, b incidentRow) int { return cmp.Compare(a.stage, b.stage) })
	x.More = max(len(x.Rows)-maxIncidentRows, 0)
	x.Rows = x.Rows[:len(x.Rows)-x.More]
	return x
}

// progress describes how many ticks are in each stage.
func (v incidentView) progress(counts []int) *message {
	var parts []string
	for i, n := range counts {
		if n > 0 {
			parts = append(parts, fmt.Sprint(n, " ", stageNames[i]))
		}
	}
	m := &message{State: "ran", What: "Reruns: " + strings.Join(parts, ", ")}
	if v.batch.isActive() {
		m.State, m.Why = "running", "This replica is working through the ticks."
	} else if counts[stageFailed]+counts[stageRefused] > 0 {
		m.State = "failed"
	}
	return m
}

func (v incidentView) incidentRow(t jobTick) incidentRow {
	row := incidentRow{Due: v.formatTime(t.At), stage: stageLeft,
		message: &message{State: stateOf(t.TickStatus), What: statusLabel(t.TickStatus)}}
	switch err := v.batch.failure(t); {
	case t.Rerun:
		row.message, row.stage = v.describeRun(t.job, "The rerun", t.TickStatus), stageRunning
		if t.Status == ledger.StatusDone {
			row.stage = stageDone
		} else if isRerunnable(t.TickStatus) {
			row.stage = stageFailed
		}
	case err != nil:
		row.stage, row.Why = stageRefused, "Not rerun: "+excerpt(err.Error())
	case t.job.isPaused():
		row.Why = "The job is paused."
	case v.allowControl != nil && !v.may(t.job.Name):
		row.Why = "You may not rerun this job."
	}
	row.Name, row.URL = safetext.Text(t.job.Name), v.jobURL(t.job.Name)
	return row
}
