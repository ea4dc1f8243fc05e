package goredis

import (
	"errors"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// slotCount is the number of slots in a Redis Cluster.
const slotCount = 16384

// slotOf returns the slot of the keys that begin with prefix, which must have a hash tag. The hash
// is CRC-16/XMODEM, as the Redis Cluster specification defines.
func slotOf(prefix string) int {
	var crc uint16
	for _, b := range []byte(redisnode.HashTag(prefix)) {
		crc ^= uint16(b) << 8
		for range 8 {
			crc = crc<<1 ^ crc>>15*0x1021
		}
	}
	return int(crc) % slotCount
}

// A slotMap is a reply to CLUSTER SLOTS. Each range has at least one member, and its primary comes
// first.
type slotMap []redis.ClusterSlot

var errBadSlots = errors.New("answered nonsense: not a list of slot ranges with their members")

// parseSlots parses the reply of the server at origin. It leaves out the members that have no known
// address, and the ranges of such primaries.
func parseSlots(reply any, origin string) (slotMap, error) {
	ranges, ok := reply.([]any)
	if !ok {
		return nil, errBadSlots
	}
	var slots slotMap
	for _, r := range ranges {
		fields, _ := r.([]any) // first slot, last slot, primary, replicas
		if len(fields) < 3 {
			return nil, errBadSlots
		}
		first, firstOK := fields[0].(int64)
		last, lastOK := fields[1].(int64)
		if !firstOK || !lastOK || first < 0 || last < first || last >= slotCount {
			return nil, errBadSlots
		}
		var members []redis.ClusterNode
		for _, field := range fields[2:] {
			member, ok := parseMember(field, origin)
			if !ok {
				return nil, errBadSlots
			}
			members = append(members, member)
		}
		if noAddr := func(m redis.ClusterNode) bool { return m.Addr == "" }; !noAddr(members[0]) {
			slots = append(slots, redis.ClusterSlot{Start: int(first), End: int(last),
				Nodes: slices.DeleteFunc(members, noAddr)})
		}
	}
	return slots, nil
}

// parseMember parses the host, port and ID of a member.
func parseMember(field any, origin string) (member redis.ClusterNode, ok bool) {
	parts, _ := field.([]any)
	if len(parts) < 2 {
		return member, false
	}
	host, hostOK := parts[0].(string)
	port, portOK := parts[1].(int64)
	validHost := hostOK || parts[0] == nil
	validPort := portOK && port >= 0 && port <= 65535
	if !validHost || !validPort {
		return member, false
	}
	if len(parts) > 2 {
		member.ID, _ = parts[2].(string)
	}
	if host == "?" { // the member has not announced a host name
		return member, true
	}
	member.Addr = memberAddr(host, port, origin)
	return member, plainHost.MatchString(host)
}

var plainHost = regexp.MustCompile(`^[\w.:%-]{0,255}$`)

// memberAddr returns the address of a member as the client can reach it. A missing host or port
// stands for that of origin. So does a loopback address that a remote server announces.
func memberAddr(host string, port int64, origin string) string {
	originHost, originPort, err := net.SplitHostPort(origin)
	if err != nil { // a Unix socket
		originHost = "127.0.0.1"
		originPort = "0"
	}
	remoteLoopback := isLoopback(host) && !isLoopback(originHost)
	if host == "" || remoteLoopback {
		host = originHost
	}
	if port == 0 {
		return net.JoinHostPort(host, originPort)
	}
	return net.JoinHostPort(host, strconv.FormatInt(port, 10))
}

func isLoopback(host string) bool {
	ip, _ := netip.ParseAddr(host)
	return ip.IsLoopback() || strings.EqualFold(host, "localhost")
}

// primaryOf returns the address of the primary that serves a slot, or "".
func (m slotMap) primaryOf(slot int) string {
	for _, r := range m {
		if r.Start <= slot && slot <= r.End {
			return r.Nodes[0].Addr
		}
	}
	return ""
}

// addrs returns the address of each member, once.
func (m slotMap) addrs() (addrs []string) {
	for _, r := range m {
		for _, member := range r.Nodes {
			addrs = append(addrs, member.Addr)
		}
	}
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

// sharesMember reports whether two maps have a member ID in common. A missing ID counts as an ID,
// so the maps of servers that report none always do.
func (m slotMap) sharesMember(other slotMap) bool {
	ids := make(map[string]bool)
	for _, r := range m {
		for _, member := range r.Nodes {
			ids[member.ID] = true
		}
	}
	return slices.ContainsFunc(other, func(r redis.ClusterSlot) bool {
		return slices.ContainsFunc(r.Nodes, func(n redis.ClusterNode) bool { return ids[n.ID] })
	})
}
