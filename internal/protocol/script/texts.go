package script

import "slices"

// MaxReadReply is the maximum size of a reply to a read of jobs or control records, in bytes.
// The largest record that the library writes has about 520 ticks of about 650 bytes each. The
// scripts return an error instead of a longer reply, which fails only that read and keeps the
// connection open.
const MaxReadReply = 384 << 10

// ParseTexts parses a reply whose head is followed by length-prefixed strings.
func ParseTexts(text string) (reply Reply, texts []string, err error) {
	reply, rest, err := ParseHead(text, "+", WithTime)
	if err == nil {
		texts, err = CutTexts(rest)
	}
	if err != nil {
		return Reply{}, nil, BadReply(text)
	}
	return reply, texts, nil
}

// CutTexts splits strings that are each preceded by a space, their length and another space.
func CutTexts(rest string) (texts []string, err error) {
	const typicalLength = 48 // bytes
	texts = slices.Grow(texts, len(rest)/typicalLength)
	for rest != "" {
		var length int64
		if length, rest, err = CutNumber(rest); err != nil {
			return nil, err
		}
		if int64(len(rest)) <= length || rest[0] != ' ' {
			return nil, BadReply(rest)
		}
		texts = append(texts, rest[1:1+length])
		rest = rest[1+length:]
	}
	return texts, nil
}
