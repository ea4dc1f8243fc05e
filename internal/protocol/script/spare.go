package script

import _ "embed"

//go:embed spare.lua
var spareText string

// noSparesText replaces spare.lua on a server that evicts nothing.
const noSparesText = "local spares = false\n"

//go:embed sweep.lua
var sweepText string

// Sweep deletes the spares that have expired.
var Sweep = New("sweep", sweepText, 1)

// Free is Release for another client's lock, and takes ql:node as its third key. It deletes the
// spare under any policy, because the holder still keeps one after a return to noeviction. Its next
// renewal would restore the key.
var Free = New(Release.Name, Release.WithSpares.Text, Release.Keys+1)

// UsesSpares is the Trait of a script that reads the variable spares, and gives it its two texts.
// With one text, each call would have to ask the node whether it keeps spares, and a server with
// noeviction would pay for them.
func UsesSpares(s *Script) {
	s.WithSpares = New(s.Name, spareText+s.Text, s.Keys)
	plain := New(s.Name, noSparesText+s.Text, s.Keys)
	s.Text = plain.Text
	s.SHA = plain.SHA
	s.Arg = plain.Arg
	if s.Many != nil {
		UsesSpares(&s.Many.Script)
	}
}
