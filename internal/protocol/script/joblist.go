package script

import (
	"strconv"
	"time"
)

// MaxReadReply is the maximum size of a reply from ticks.lua, jobs.lua or control.lua, in bytes.
// The largest record that the library writes has about 520 ticks of about 650 bytes each. The
// scripts return an error instead of a longer reply, which fails only that read and keeps the
// connection open.
const MaxReadReply = 384 << 10

// A ListedJob is an entry of a node's list of jobs.
type ListedJob struct {
	Name  string
	Seen  time.Time // when it was last announced, by the node's clock
	Score string    // Seen as the node wrote it; with Name, the cursor for the next page
}

// ParseJobPage parses the reply of jobs.lua. If more is true, the page is not empty and another one
// may follow.
func ParseJobPage(text string) (page []ListedJob, more bool, err error) {
	_, texts, err := parseTexts(text)
	if err != nil || len(texts) == 1 {
		return nil, false, badReply(text)
	}
	page = make([]ListedJob, 0, len(texts)/2)
	for i := 0; i+1 < len(texts); i += 2 {
		ms, err := strconv.ParseFloat(texts[i+1], 64)
		if err != nil {
			return nil, false, badReply(text)
		}
		page = append(page,
			ListedJob{Name: texts[i], Seen: time.UnixMilli(int64(ms)).UTC(), Score: texts[i+1]})
	}
	return page, len(texts)%2 == 1, nil
}
