package notify

// Wake sends a signal unless one is already waiting. The channel must have room for one.
func Wake(signals chan<- struct{}) {
	select {
	case signals <- struct{}{}:
	default:
	}
}

// IsClosed reports whether a channel that carries no values is closed.
func IsClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}
