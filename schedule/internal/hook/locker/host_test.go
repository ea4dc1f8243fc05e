package locker

import "testing"

// A slowStarter counts the offers of late runs, for which gocron has not called Lock yet.
type slowStarter struct {
	Starter
	offers int
}

func (s *slowStarter) OfferLateRun(Key) { s.offers++ }

// A scan calls Admits again after it has reported older ticks.
func TestEachScanAsksGocronForOnePlace(t *testing.T) {
	t.Parallel()
	starter := new(slowStarter)
	h := &host{tracker: &tracker{starter: starter}}
	for scans := 1; scans <= 2; scans++ {
		release := h.Reserve()
		for range 2 {
			if h.Admits() {
				t.Error("got a place, want none before gocron calls Lock")
			}
		}
		release()
		if starter.offers != scans {
			t.Fatalf("got %d offers in %d scans, want one in each", starter.offers, scans)
		}
	}
}
