package nodeplan

import "github.com/quorumlock/quorumlock/quorum/vote"

// A stage is one list of a plan. It does not matter for safety which nodes are joining.
type stage struct {
	on  vote.Set // the nodes that its clients use
	off int      // the number of joining nodes

	admit, reset vote.Set // before its deploy
}

func (s stage) size() int     { return s.on.Len() + s.off }
func (s stage) majority() int { return vote.Majority(s.size()) }

// spare returns how many nodes may fail if only the given nodes vote. It is negative if they are no
// majority.
func (s stage) spare(voting vote.Set) int { return (s.on & voting).Len() - s.majority() }

func (s stage) hasQuorum(voting vote.Set) bool { return s.spare(voting) >= 0 }

// pauses reports whether the resets before the stage's deploy take away the majority.
func (s stage) pauses(previous stage, down vote.Set) bool {
	return s.reset != 0 && previous.spare(^down) == 0
}

// notices reports whether a majority of the stage's list has, or may have, each write by a client
// of the writer. newer holds the nodes whose dataset began after the write.
func (s stage) notices(writer stage, newer vote.Set) bool {
	read := s.on &^ newer
	written := max(0, writer.majority()-(writer.on&^read).Len())
	return written+s.size()-read.Len() >= s.majority()
}

// isSafe reports whether the last of the stages may follow the others.
func isSafe(stages []stage) bool {
	last := len(stages) - 1
	s := stages[last]
	if !s.notices(stages[last-1], 0) || !stages[last-1].notices(s, 0) {
		return false
	}
	// The clients of stage i write until the deploy of stage i+1 is complete. So only a later
	// deploy, or a reset before it, starts a dataset after all their writes.
	var newer vote.Set
	for i := last - 2; i >= 0; i-- {
		later := stages[i+2]
		newer |= later.on&^stages[i+1].on | later.reset
		if !s.notices(stages[i], newer) {
			return false
		}
	}
	return true
}
