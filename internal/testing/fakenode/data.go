package fakenode

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// The values that TTL returns for a key that never expires and for a key that does not exist.
const (
	NoExpiry time.Duration = -1
	NoKey    time.Duration = -2
)

// A Key is a key that has not expired.
type Key struct {
	Name      string
	Hash      bool
	TTL       time.Duration // NoExpiry if the key never expires
	ExpiresAt time.Time     // by the node's clock; zero if the key never expires
}

// Keys lists the node's keys, sorted by name. Tests use it to check that every key except ql:node
// expires.
func (n *Node) Keys() []Key {
	n.mu.Lock()
	defer n.mu.Unlock()
	v := n.view()
	var keys []Key
	for name := range n.entries {
		e := v.find(name)
		if e == nil {
			continue
		}
		key := Key{Name: name, Hash: e.hash != nil, TTL: ttlOf(&v, name)}
		if e.expiresMS != noExpiry {
			key.ExpiresAt = time.UnixMilli(e.expiresMS)
		}
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b Key) int { return strings.Compare(a.Name, b.Name) })
	return keys
}

// Get returns the string value of a key, and whether it exists.
func (n *Node) Get(key string) (string, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	v := n.view()
	return v.get(key)
}

// HGet returns a field of a hash, and whether it exists.
func (n *Node) HGet(key, field string) (string, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	v := n.view()
	return v.hget(key, field)
}

// Hash returns a copy of a hash, or nil if there is none.
func (n *Node) Hash(key string) map[string]string {
	n.mu.Lock()
	defer n.mu.Unlock()
	v := n.view()
	e := v.hashOf(key)
	if e == nil {
		return nil
	}
	return maps.Clone(e.hash)
}

// TTL returns a key's remaining time to live by the node's clock, or NoExpiry or NoKey.
func (n *Node) TTL(key string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	v := n.view()
	return ttlOf(&v, key)
}

func ttlOf(v *view, key string) time.Duration {
	switch ms := v.pttl(key); ms {
	case pttlNoKey:
		return NoKey
	case pttlNoExpiry:
		return NoExpiry
	default:
		return time.Duration(ms) * time.Millisecond
	}
}

// Set writes a string and replaces any previous value. With a TTL of zero the key never expires.
func (n *Node) Set(key, text string, ttl time.Duration) {
	n.put(key, &entry{text: text}, ttl)
}

// SetHash writes a hash and replaces any previous value. With a TTL of zero the key never expires.
func (n *Node) SetHash(key string, fields map[string]string, ttl time.Duration) {
	hash := maps.Clone(fields)
	if hash == nil {
		hash = make(map[string]string)
	}
	n.put(key, &entry{hash: hash}, ttl)
}

// Delete removes a key.
func (n *Node) Delete(key string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.entries, key)
}

// Evict removes the keys that selected chooses, and returns their names.
func (n *Node) Evict(selected func(Key) bool) (names []string) {
	for _, key := range n.Keys() {
		if selected(key) {
			n.Delete(key.Name)
			names = append(names, key.Name)
		}
	}
	return names
}

func (n *Node) put(key string, e *entry, ttl time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	e.expiresMS = noExpiry
	if ttl > 0 {
		e.expiresMS = n.clock.now().UnixMilli() + ttl.Milliseconds()
	}
	n.entries[key] = e
}
