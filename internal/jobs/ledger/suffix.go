package ledger

import "strings"

// ClaimSuffix ends the owner token of every claim, before any suffix that RequestOwner adds. It
// tells a claim from another holder of a lock.
const ClaimSuffix = ".c"

// lacksSuffix reports whether an owner token has no suffix such as ClaimSuffix. Only the records of
// the stored formats 1 and 2 have such tokens; the changelog lists the formats.
//
// A token ends in "<identity>/<random part><suffix>". A suffix starts with a dot, and the random
// part has none. The replica's identity may contain dots, so only the text after the last slash
// counts.
func lacksSuffix(owner string) bool {
	return owner != "" && !strings.Contains(randomPart(owner), ".")
}

// randomPart returns what follows the identity in an owner token, including the suffixes.
func randomPart(owner string) string { return owner[strings.LastIndexByte(owner, '/')+1:] }
