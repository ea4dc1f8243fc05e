package redisaddr_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/goredis"
	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

func TestAddrNames(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]string{
		"localhost:6379":                          "localhost:6379",
		"[::1]:6379":                              "[::1]:6379",
		":6379":                                   ":6379",
		"redis://host:6379":                       "redis://host:6379",
		"redis://user:secret@host:6379/2":         "redis://host:6379/2",
		"rediss://:secret@host:6379":              "rediss://host:6379",
		"redis://user:se@cret@host:6379":          "redis://host:6379",
		"redis://host:6379?password=secret&db=1":  "redis://host:6379",
		"valkey://:secret@host:6379/2":            "redis://host:6379/2",
		"\ufeffredis://:secret@host:6379":         "redis://host:6379",
		"\ufeffhost:6379":                         "host:6379",
		"VALKEYS://host":                          "rediss://host",
		"host:6379,password=secret":               "host:6379,...",
		"unix://user:secret@/run/redis.sock?db=1": "unix:///run/redis.sock?db=1",
		"unix:///run/redis@1.sock":                "unix:///run/redis@1.sock",
	} {
		if got := redisaddr.Name(addr); got != want {
			t.Errorf("Name(%q) = %q, want %q", addr, got, want)
		}
		if strings.Contains(addr, "se@cret") {
			continue // its name hides the password, but it is not a valid URL
		}
		if err := redisaddr.Check(addr); err != nil && !strings.Contains(addr, "password=") {
			t.Errorf("Check(%q): %v", addr, err)
		}
		node, err := goredis.Dial(addr, time.Second)
		if err != nil {
			if !strings.Contains(addr, "password=") {
				t.Errorf("Dial(%q): %v", addr, err)
			}
			continue
		}
		if node.Name() != want {
			t.Errorf("Dial(%q) is named %q, want %q", addr, node.Name(), want)
		}
		if err := node.Close(); err != nil {
			t.Errorf("Close: %v", err)
		}
	}
}

func TestAddrErrorsHidePasswords(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{
		"", "host", ":secret", "host:", "user:secret@host", "http://user:secret@host:1",
		"redis://user:secret@host:port", "redis://user:secret@host:1/db/x", "redis://:secret@[::1",
		"redis://user:secret@host:1/notanumber", "rediss://user:secret@ho st:1",
		"redis://user:secret%zz@host:1", "host:99999", "host:0", "host:-1",
		"redis://user:secret@host:99999", "rediss://user:secret@host:0",
		"redis://:secret/1@host:1", "redis://:1/secret@host:1", "redis://:1/2/secret@host:1",
		"redis://:secret?1@host:1", "redis://:1?secret@host:1", "redis://:secret#1@host:1",
		"redis://:1#secret@host:1", "unix://:secret/1@/x", "redis://host:1/%zz?password=secret",
		"redis:///:secret@host:1", "user:secret", "redis://secret?a;b@host:1",
	} {
		err := redisaddr.Check(addr)
		if err == nil {
			t.Errorf("Check(%q) returned no error", addr)
			continue
		}
		if strings.Contains(err.Error(), "secret") {
			t.Errorf("Check(%q) shows the password: %v", addr, err)
		}
		if _, dialErr := goredis.Dial(addr, time.Second); dialErr == nil {
			t.Errorf("Dial(%q) accepted an address that Check rejects", addr)
		}
	}
}

// An address that cannot reach a server, or would reach the wrong one, is rejected with the reason.
func TestAddrErrorsExplainConfigurationMistakes(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]string{
		"":                                      "address is empty",
		"redis+sentinel://:secret@a:1,b:1/main": "?master_name=mymaster",
		"rediss-sentinel://a:1#main":            "?master_name=mymaster",
		"redis://a:1?masterName=main":           "?master_name=mymaster",
		"a:1,serviceName=main,password=secret":  "?master_name=mymaster",
		"a:1?master_name=main":                  "?master_name=mymaster",
		"redis://:secret@b (TLS)":               "rediss://",
		"redis://:secret@b --ssl":               "rediss://",
		"redis://:secret@b -tls":                "rediss://",
		"b:6379 [SSL only]":                     "rediss://",
		"redis://:secret@b # needs TLS":         "rediss://",
		"REDIS_TLS_URL=redis://:secret@b":       "rediss://",
		"b:6380,password=secret,ssl=True":       "rediss://",
		"redis://redis://b":                     "a scheme twice",
		"redis://rediss://:secret@b:1/2":        "a scheme twice",
		"redis://:secret@rediss://b:1":          "a scheme twice",
		"a:1,password=secret":                   "connection string",
		"redis://a:1?protocol=secret":           "invalid value of the option protocol",
		":":                                     "port is empty",
		"[]:6379":                               "host is empty",
		"redis:":                                "port is empty",
		"localhost":                             "port is missing",
		"[::1]":                                 "port is missing",
		"::1:6379":                              "needs brackets",
		"redis://::1":                           "needs brackets",
		".svc.cluster.local:6379":               "part of the host is empty",
		"redis://-0.redis:6379":                 "part of the host is empty",
		"redis-.redis:6379":                     "part of the host is empty",
		"tcp://10.0.0.1:6379":                   "Kubernetes",
		"redis:tcp://10.0.0.1:6379":             "Kubernetes", // go-redis would connect to localhost
		"redis://redis:tcp://10.0.0.1:6379":     "Kubernetes",
		`"redis:6379"`:                          "quotes",
		"'redis:6379'":                          "quotes",
		`redis://"redis":6379`:                  "quotes",
		"${REDIS_HOST}:6379":                    "unexpanded variable",
		"redis://$REDIS_HOST:6379":              "unexpanded variable",
		"{{.Host}}:6379":                        "unexpanded variable",
		"%HOST%:6379":                           "a host cannot contain %",
		"a:6379，b:6379":                         "full-width comma",
		"redis://a:1、 redis://b:1":              "full-width comma",
		"redis://:secret@a；redis://:secret@b":   "full-width comma",
		"a：6379":                                "full-width colon",
		"a:6379,b:6379":                         "a list",
		"redis://a:6379,b:6379":                 "a list",
		"redis://a:1,redis://b:1":               "a list",
		"redis:6379/":                           "only a URL can contain",
		"redis:6379/0":                          "only a URL can contain",
		"/run/redis.sock":                       "unix:///path",
		"unix:/run/redis.sock":                  "unix:///path",
		" \r\n":                                 "address is empty",
		"a:6379 b:6379":                         "if it is a list",
		"a;":                                    "remove the stray ';'",
		"redis://a:6379,":                       "remove the stray ','",
		"a redis://:secret@b":                   "it is a list",
		"redis://:secret@a;redis://:secret@b":   "it is a list",
		"[::1]:1 redis://b?password=secret":     "it is a list",
		`"redis://:secret@b"`:                   "quotes",
		"URL=redis://:secret@b":                 "text before the URL",
		"export URL=redis://b":                  "text before the URL",
		"REDIS_ADDR=b:6379":                     "text before the host",
		"url: redis://:secret@b":                "text before the URL",
		"- b:6379":                              "text before the host",
		"-u redis://:secret@b":                  "text before the URL",
		"redis-cli -u redis://default:secret@b": "a redis-cli command",
		"$ valkey-cli -h b -p 6379 -a secret":   "a redis-cli command",
		"redis://b/1 # for the cache":           "a comment",
		"redis://:secret@b # ask ops@b":         "a comment",
		"b:6379\t#was redis://a, then c":        "a comment",
		"b:6379 // cache":                       "a comment",
		`"redis://b" # cache`:                   "a comment",
		"#redis://:secret@b":                    "a comment",
		"redis://:secret #1@b":                  "%23 for #",
		"redis://b/0,":                          "remove the stray ','",
		"redis://b?protocol=3 ;":                "remove the stray ';'",
		",redis://:secret@b":                    "remove the stray ','",
		`redis://b/0"`:                          "quotes",
		"redis://:secret@b --raw":               "text after the address",
		"redis://:secret@b --tls":               "rediss://",
		"redis-cli --tls -u redis://:secret@b":  "rediss://",
		"--tls redis://:secret@b":               "rediss://",
		"redis://:secret@b --tls;":              "rediss://",
		"redis://b -p 6380":                     "white space",
		"redis://b:6379 -n 2":                   "white space",
		"redis://b: 6380":                       "white space",
		"redis://b:6379 /1":                     "white space",
		"b:6379 (primary)":                      "text after the address",
		"redis\ufeff:6379":                      `an address cannot contain \ufeff`,
		"redis\x1b[31m:6379":                    `an address cannot contain \x1b`,
		"redis://redis\u202e:6379":              `an address cannot contain \u202e`,
		"redis\u009b:6379":                      `an address cannot contain \u009b`,
		"redis\x00:6379":                        `an address cannot contain \x00`,
		"redis://redis\xff:6379":                `a host cannot contain \xff`,
		"redis:6379:6379":                       "not host:port",
		"http://redis:6379":                     "not host:port, redis://",
		"redis://redis:port":                    "port is not a number",
		"cache:abc":                             "nor a known service",
		"cache:10.96.0.1":                       "nor a known service",
		"cache:6379x":                           "nor a known service",
		"cache:+":                               "nor a known service",
		"cache:99999999999999999999":            "from 1 to 65535",
		"[::1]:abc":                             "nor a known service",
		"127.0.0.1:63.79":                       "nor a known service",
		"redis://cache:10.96.0.1":               "port",
		"rediss://[::1]:abc":                    "port",
		"redis://c:99999999999999999999":        "from 1 to 65535",
		"redis://redis/one":                     "invalid database number",
		"redis://redis#1":                       "it contains a #",
		"redis://redis?ssl=true":                "begin the address with rediss://",
		"rediss://redis?ssl_cert_reqs=none":     "skip_verify=true",
		"rediss://redis?ssl_cert_reqs=":         "skip_verify=true",
		"rediss://redis?ssl_ca_certs=/ca.pem":   "TLSConfig",
		"redis://redis?addr=other:6379":         "only one member",
		"redis://redis?password=secret":         "redis://:password@host",
		"redis://redis?db=1&password=secret":    "redis://:password@host",
		"redis://redis?username=a":              "redis://user:password@host",
		"redis://redis?skip_verify=true":        "begin the address with rediss://",
		"redis://redis?passwd=1":                "unexpected option: passwd",
		"user:secret@redis:6379":                "redis://user:password@host",
		"secret@redis://redis":                  "redis://user:password@host",
		strings.Repeat("a", 1<<10) + ":1":       "1024 bytes",

		"redis://:" + strings.Repeat("secret", 1<<12) + "@redis":            "the limit is 16384",
		"redis://s?master_name=m" + strings.Repeat("&addr=secret:1", 1<<11): "the limit is 16384",
	} {
		err := redisaddr.Check(addr)
		if text := fmt.Sprint(err); !strings.Contains(text, want) || len(text) > 600 ||
			!safetext.IsPlain(text) || strings.Contains(text, "secret") {
			t.Errorf("Check(%.80q): got %.700q, want it to say %q", addr, text, want)
		}
	}
}

// The error lists the characters that need escaping, and reveals nothing else of the password.
func TestPasswordsThatNeedEscapes(t *testing.T) {
	t.Parallel()
	for password, want := range map[string]string{
		"hunter2^":         "needs %5E for ^",
		`hunter2{"`:        `needs %22 for ", %7B for {`,
		"hunter2 hunter2":  "needs %20 for a space",
		"hunter2ä":         "needs %C3%A4 for ä",
		"hunter2öäü":       "needs %C3%A4 for ä", // one example is enough
		"hunter2\n":        `needs %0A for \n`,
		"hunter2\xff":      `needs %FF for \xff`,
		"hunter2%":         "needs %25 for %",
		"hunter2%2F%zz":    "needs %25 for %",
		"/?#hunter2###":    "needs %23 for #, %2F for /, %3F for ?",
		"hunter2%5E!$&'()": "",
	} {
		err := redisaddr.Check("redis://:" + password + "@127.0.0.1:1")
		if got := fmt.Sprint(err); !strings.HasSuffix(got, want) || strings.Contains(got, "hunter2") ||
			(want == "" && err != nil) {
			t.Errorf("with the password %q: got %s, want %q at the end", password, got, want)
		}
	}
}

// An unexpanded variable is reported as such. Braces in a real password are reported as needing
// escapes.
func TestAPasswordThatIsAVariable(t *testing.T) {
	t.Parallel()
	const variable = "it contains an unexpanded variable"
	for user, want := range map[string]string{
		":${REDIS_PASSWORD}":            variable,
		"app:${REDIS_PASSWORD:-x/#}":    variable,
		"${REDIS_USER}:hunter2":         variable,
		":{{ .Values.redis.password }}": variable,
		":{{redis_password}}":           variable,
		":hunter2${A}":                  "needs %7B for {, %7D for }",
		":{hunter2}":                    "needs %7B for {, %7D for }",
		":${}":                          "needs %7B for {, %7D for }",
		":${hunter2":                    "needs %7B for {",
	} {
		err := redisaddr.Check("redis://" + user + "@127.0.0.1:1")
		if got := fmt.Sprint(err); !strings.HasSuffix(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("with %q: got %s, want %q at the end", user, got, want)
		}
	}
}

// Addresses that earlier releases accepted still work, with a warning if their meaning may
// surprise.
func TestSurprisingAddrsAreAcceptedWithWarnings(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]string{
		"redis:6379": "", "[::1]:6379": "", "[fe80::1%eth0]:6379": "", "my_redis:6379": "",
		"größe:6379": "",
		"redis-0.redis.default.svc.cluster.local.:6379": "", "redis:https": "", "unix:6379": "",
		"redis://redis":   "",
		"REDIS://redis:1": "", "rediss://redis?skip_verify=true": "", "redis://::1:6379": "",
		"unix:///run/a@b": "", "redis://user:@redis?client_name=a&db=2": "no password",
		"redis://user@redis?auth_empty_password=true": "",
		"redis://":                  "has no host and means localhost:6379",
		":6380":                     "has no host and means localhost:6380",
		"redis://:secret@:6380":     "has no host and means localhost:6380",
		"redis://redis:/1":          "has an empty port and means 6379",
		"0.0.0.0:6379":              "means this machine",
		"redis://[::]:6379":         "means this machine",
		"unix://run/redis.sock":     "means the socket /redis.sock",
		"redis://secret@redis:6379": "a password needs a colon before it",
		"redis://redis?read_timeout=3s&max_retries=5": "without effect on locks: max_retries, read_timeout",
	} {
		if err := redisaddr.Check(addr); err != nil {
			t.Errorf("%v; earlier releases accepted this address", err)
		}
		warnings := redisaddr.Warnings(addr)
		if got := strings.Join(warnings, "; "); !strings.Contains(got, want) ||
			(got == "") != (want == "") ||
			strings.Contains(got, "secret") {
			t.Errorf("Warnings(%q) = %q, want %q", addr, got, want)
		}
		// Handles of detached locks store node names. The name of "redis://" has always been
		// "redis:".
		if name := redisaddr.Name(addr); !redisaddr.Same(addr, name) && name != "redis:" {
			t.Errorf("%q is not found by its name, %s", addr, redisaddr.Name(addr))
		}
	}
}

// Every URL option either takes effect or is reported as ignored.
func TestURLOptionsAreAppliedOrReportedAsIgnored(t *testing.T) {
	t.Parallel()
	const applied = "redis://127.0.0.1:1?client_name=x&conn_max_idle_time=77s&conn_max_lifetime=77s&db=7&protocol=3"
	node, err := goredis.Dial(applied, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	if o := node.Client().Options(); o.ClientName != "x" || o.ConnMaxIdleTime != 77*time.Second ||
		o.ConnMaxLifetime != 77*time.Second || o.DB != 7 || o.Protocol != 3 {
		t.Errorf("options of %s were not applied: %+v", applied, o)
	}
	if warnings := redisaddr.Warnings(applied); warnings != nil {
		t.Errorf("Warnings(%q) = %q, want none", applied, warnings)
	}
	for _, option := range []string{
		"dial_timeout=7s", "max_active_conns=7", "max_idle_conns=7", "max_retries=7", "min_idle_conns=7",
		"min_retry_backoff=7s", "pool_fifo=true", "pool_size=7", "pool_timeout=7s", "read_timeout=7s",
		"write_timeout=7s",
	} {
		name, _, _ := strings.Cut(option, "=")
		if got := fmt.Sprint(redisaddr.Warnings(applied + "&" + option)); !strings.Contains(got,
			"on locks: "+name+";") {
			t.Errorf("%s: got %s, want a warning that it has no effect", option, got)
		}
	}
}

func TestThePoolSizesOfAnAddressOpenNoConnections(t *testing.T) {
	t.Parallel()
	node, err := goredis.Dial("redis://127.0.0.1:1?min_idle_conns=7&pipeline_min_idle_conns=7"+
		"&max_active_conns=1", time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	o := node.Client().Options()
	if got := [...]int{o.MinIdleConns, o.PipelineMinIdleConns, o.MaxActiveConns}; got != [3]int{} {
		t.Errorf("got the sizes %v, want none", got)
	}
}

// No part of an address before its last @ is ever shown, because it may hold a password. Everything
// shown is printable and of limited length.
func FuzzAddr(f *testing.F) {
	for _, addr := range [][3]string{
		{"redis://u:", "", "h:1"}, {"", "", "h"}, {"redis://h?password=", "", ""},
		{"unix://u:", "", "/x"},
		{"", "", "redis://h:1"}, {"u:", "", "redis://h"}, {"redis://:", "^{\"/?#%ä", "h:1/1?db=1"},
		{"redis://h:1?client_name=", "", "\x1b\u202e"}, {"redis:tcp://", "", "[::1]:6379,$a"},
	} {
		f.Add(addr[0], addr[1], addr[2])
	}
	f.Fuzz(func(t *testing.T, before, more, after string) {
		const secret = "hunter2"
		if strings.Contains(before+after, secret) || strings.Contains(after, "@") ||
			strings.HasPrefix(strings.ToLower(before), "unix:///") { // a socket path
			return
		}
		addr := before + secret + more + "@" + after
		err := redisaddr.Check(addr)
		for _, text := range append(redisaddr.Warnings(addr), fmt.Sprint(err),
			redisaddr.Name(addr)) {
			if strings.Contains(text, secret) {
				t.Errorf("%q shows the password: %q", addr, text)
			}
			if !safetext.IsPlain(text) || len(text) > 1000+10*len(addr) {
				t.Errorf("%q is shown as %q", addr, text)
			}
		}
		if err != nil && len(err.Error()) > 2000 {
			t.Errorf("an error of %d bytes", len(err.Error()))
		}
	})
}

func TestSameAddr(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{"host:1", "host:1", true},
		{"host:1", "HOST:1", true},
		{"host:1", "valkey://host:1", true},
		{"host:1", "redis://host:1", true},
		{"host:1", "redis://user:pass@host:1/3", true},
		{"localhost:1", "127.0.0.1:1", true},
		{"host:1", "host:2", false},
		{"host:1", "other:1", false},
		{"unix:///a", "unix:///b", false},
		{"nonsense", "nonsense", true},
		{"nonsense", "host:1", false},
	} {
		if got := redisaddr.Same(c.a, c.b); got != c.want {
			t.Errorf("Same(%q, %q) = %v, want %v", c.a, c.b, got, c.want)
		}
	}
}

func TestPasswordOfAURLMayLookLikeASetting(t *testing.T) {
	t.Parallel()
	for _, password := range []string{"x;pwd=y", "7a&auth=y", "x,password=y"} {
		for _, user := range []string{"", "app"} {
			addr := "redis://" + user + ":" + password + "@127.0.0.1:6379"
			if err := redisaddr.Check(addr); err != nil {
				t.Errorf("%s: got %v, want no error", addr, err)
			}
		}
	}
}

func TestCredentialsAreNotTakenForASocketPath(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{"unix:///:secret@/r.sock", "UNIX:///app:secret@run/r.sock",
		"unix:///:a/secret@/r.sock", "unix://:/secret@/r.sock", "unix://app:7/secret@/r.sock"} {
		name, err := redisaddr.Name(addr), redisaddr.Check(addr)
		if err == nil || strings.Contains(fmt.Sprint(name, err), "secret") {
			t.Errorf("%s: got %q and %v, want an error and no password", addr, name, err)
		}
	}
	for _, addr := range []string{"unix://app:secret@/run/redis@1.sock", "unix:///run/a:1/r@1.sock",
		"unix:///r.sock?client_name=a:b@c", "unix:///redis:1", "unix://:a%2Fb@/r.sock",
		"unix:///redis:1/r%401.sock?client_name=a%40b"} {
		if err := redisaddr.Check(addr); err != nil {
			t.Errorf("%s: got %v, want no error", addr, err)
		}
	}
}
