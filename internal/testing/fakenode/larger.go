package fakenode

// raiseMaxTTL implements larger.lua. It updates ql:node for a client whose MaxTTL is the largest so
// far.
func (r *run) raiseMaxTTL(
	hash, since, from, maxTTL, floor, requested string,
) (newFrom, newMaxTTL, newFloor string) {
	increase := r.number(requested) - r.number(maxTTL)
	if increase <= 0 {
		return from, maxTTL, floor
	}
	minFloor := r.number(since) + r.number(requested)*1000
	if from != "0" {
		minFloor = r.number(from) + increase*1000
		from = wireNumber(minFloor)
	}
	if minFloor > r.number(floor) {
		floor = wireNumber(minFloor)
	}
	r.hset(hash, "from", from, "max", requested, "floor", floor)
	return from, requested, floor
}
