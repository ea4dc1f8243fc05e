package cli

import "strings"

// shellWord is like shellQuote, but text that cannot be printed becomes a placeholder.
func shellWord(text string) string {
	if printable(text) != text {
		return "NAME"
	}
	return shellQuote(text)
}

// shellQuote quotes text for a POSIX shell, unless it needs no quotes.
func shellQuote(text string) string {
	const safe = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.,:/@+"
	if text != "" && strings.Trim(text, safe) == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
