package jobscript

import (
	"strconv"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// A ListedJob is an entry of a node's list of jobs.
type ListedJob struct {
	Name  string
	Seen  time.Time // when it was last announced, by the node's clock
	Score string    // Seen as the node wrote it; with Name, the cursor for the next page
}

// ParseJobPage parses the reply of jobs.lua. If more is true, the page is not empty and another one
// may follow.
func ParseJobPage(text string) (page []ListedJob, more bool, err error) {
	_, texts, err := script.ParseTexts(text)
	if err != nil || len(texts) == 1 {
		return nil, false, script.BadReply(text)
	}
	page = make([]ListedJob, 0, len(texts)/2)
	for i := 0; i+1 < len(texts); i += 2 {
		ms, err := strconv.ParseFloat(texts[i+1], 64)
		if err != nil {
			return nil, false, script.BadReply(text)
		}
		page = append(page,
			ListedJob{Name: texts[i], Seen: time.UnixMilli(int64(ms)).UTC(), Score: texts[i+1]})
	}
	return page, len(texts)%2 == 1, nil
}
