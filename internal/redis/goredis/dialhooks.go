package goredis

import (
	"reflect"

	"github.com/redis/go-redis/v9"
)

// MissesDialHooks implements Node. Only a user's client can have hooks.
func (n *RedisNode) MissesDialHooks() bool {
	_, hooked := dialerOf(n.client)
	return n.pool == nil && !hooked
}

// dialerOf returns the function with which a client connects: its Dialer, inside its dial hooks. A
// hook can choose another server than Addr, as for a tunnel. A check of the address without it
// would reach the wrong server, and take that for a move.
//
// go-redis does not export the hooks, so dialerOf reads its private fields. If a later version has
// moved them, it returns the Dialer alone, and false.
func dialerOf(client interface{ Options() *redis.Options }) (dial redis.DialHook, hooked bool) {
	defer func() {
		if recover() != nil || dial == nil {
			dial = client.Options().Dialer
			hooked = false
		}
	}()
	state := privateField(reflect.ValueOf(client).Elem(), "state") // an *atomic.Pointer
	hooks := state.MethodByName("Load").Call(nil)[0].Elem().FieldByName("current")
	return privateField(hooks, "dial").Interface().(redis.DialHook), true
}

// privateField returns an unexported field of an addressable struct, in a form that can be used.
func privateField(v reflect.Value, name string) reflect.Value {
	field := v.FieldByName(name)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
