package redisaddr

import (
	"errors"
	"regexp"
	"strings"
)

// maxPasted is the length of the longest text that textAround examines.
const maxPasted = 4 << 10

var (
	// clientCommand matches the command that a provider's console offers to copy.
	clientCommand = regexp.MustCompile(`^(\S+\s+)?(\S*/)?(redis|valkey)-cli\s`)
	// tlsFlag matches the flag with which that command uses TLS even for redis://.
	tlsFlag = regexp.MustCompile(`(^|\s)--tls\b`)
	// tlsWord matches a mention of TLS, as in (TLS), --ssl, ssl=True or REDIS_TLS_URL.
	tlsWord = regexp.MustCompile(`(?i)tls|ssl|secure|encrypt|(rediss|valkeys)\b|sentinels://`)
	// tlsScheme matches a scheme with TLS, also of another library, as in rediss+sentinel://.
	tlsScheme = regexp.MustCompile(`(?i)(rediss|valkeys)([+-]\w+)*://`)
	// commentStart matches the sign of a comment, in the usual files of settings.
	commentStart = regexp.MustCompile(`(^|\s+)(#|//\s)`)
	// label matches a variable's name, a key or an item of YAML, or a flag.
	label = regexp.MustCompile(`^((export\s+)?[\w.-]+\s*=\s*|[\w.-]+:\s+|-[\w-]*\s+)`)
	// remark matches words after an address that hold no credentials, port, database or setting.
	remark = regexp.MustCompile(`\s+[^\s\d/:@=][^\d:@=]*$`)
)

// badAddress returns the error for an invalid address. If the address mentions TLS, so does the
// error: without that text the address may be valid, and would send the password unencrypted.
func badAddress(addr, problem string) error {
	if len(addr) <= maxPasted && tlsWord.MatchString(addr) {
		problem = keepingTLS(addr, problem)
	}
	return errors.New("bad address: " + problem)
}

// keepingTLS returns the problem of an address that mentions TLS, with advice that keeps TLS.
func keepingTLS(addr, problem string) string {
	if tlsScheme.MatchString(addr) && !strings.Contains(problem, "rediss://") {
		problem = strings.ReplaceAll(problem, "redis://", "rediss://") // in its examples
	}
	if strings.Contains(addr+problem, "rediss://") {
		return problem
	}
	return problem + "; for TLS, begin the address with rediss://"
}

// textAround describes what copying or a template has added to an address, or returns "". addr must
// be invalid. Where that text could also be part of a password, the rest must be a valid address.
func textAround(addr string) string {
	if len(addr) > maxPasted {
		return ""
	}
	if tlsFlag.MatchString(addr) { // without the flag alone, the password would be sent unencrypted
		return "it has the --tls of a redis-cli command; pass only the URL, and begin it with rediss://"
	}
	if clientCommand.MatchString(addr) {
		return "it is a redis-cli command; pass only the URL, as in redis://user:password@host:6379"
	}
	if problem := ampersandProblem(addr); problem != "" {
		return problem
	}
	if isEncodedAddr(addr) {
		return problemEncoded
	}
	if hasComment(addr) {
		return "it has a comment; remove the # or //, and the comment's text"
	}
	if rest := strings.Trim(addr, separators+`"' `); isValid(rest) {
		return characterProblem(strings.Replace(addr, rest, "", 1))
	}
	if rest := label.ReplaceAllString(addr, ""); isValid(rest) {
		if strings.Contains(rest, "://") {
			return problemTextBefore
		}
		return "it has text before the host; remove that"
	}
	if isValid(remark.ReplaceAllString(addr, "")) {
		return "it has text after the address; remove that, or pass each address separately"
	}
	return ""
}

// hasComment reports whether an address is commented out, or a comment follows it.
func hasComment(addr string) bool {
	at := commentStart.FindStringIndex(addr)
	if at == nil {
		return false
	}
	before, after := addr[:at[0]], addr[at[1]:]
	if before == "" {
		return isValid(after)
	}
	return isValid(before) || !strings.Contains(after, "@")
}

func isValid(addr string) bool {
	addr = normalize(addr)
	if NamesGroup(addr) {
		_, problem := groupOptions(addr)
		return problem == ""
	}
	parts := splitAddr(addr)
	_, problem := parts.parse(addr)
	return problem == ""
}
