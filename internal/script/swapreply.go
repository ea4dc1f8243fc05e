package script

// ParseSwap parses the reply of swap.lua.
func ParseSwap(text string) (Reply, error) {
	reply, rest, err := parseHead(text, "+0-~!", withTime)
	if err != nil {
		return Reply{}, err
	}
	rest, err = parseNode(&reply, rest)
	switch {
	case err == nil && reply.Letter == OtherOwner:
		return parseOtherOwner(reply, rest, text)
	case err != nil || rest != "":
		return Reply{}, badReply(text)
	}
	return reply, nil
}
