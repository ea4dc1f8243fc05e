package goredis

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

type wholeReply string

func (r wholeReply) Error() string { return string(r) }
func (wholeReply) RedisError()     {}

func TestNoErrorOfAChainRepeatsThePassword(t *testing.T) {
	t.Parallel()
	const echo = wholeReply("ERR unknown command 'auth', with args beginning with: 'secret'")
	long := strings.Repeat("secret", 50)
	for err, known := range map[error]string{
		echo: "",
		wholeReply("ERR unknown command `HELLO`, with args beginning with: `secret`"): "",
		wholeReply("ERR unsupported command: AUTH secret"):                            "",
		wholeReply("WRONGPASS secret is wrong"):                                       "",
		wholeReply("ERR no account for 'secret'"):                                     "secret\n",
		wholeReply("ERR secret is no argument of the command auth"):                   "secret",
		wholeReply("ERR bad token " + long[:128]):                                     long,
		replyNotRESP([]byte("what is secret?")):                                       "secret",
		fmt.Errorf("sentinels: %w", errors.Join(wholeReply("BUSY now"), echo)):        "another",
	} {
		got := hidePassword(err, known)
		if redisnode.IsErrorReply(got) != redisnode.IsErrorReply(err) ||
			redisnode.ReplyCode(got) != redisnode.ReplyCode(err) {
			t.Errorf("got %q, want the same kind of error as %q", got, err)
		}
		for ; got != nil; got = errors.Unwrap(got) {
			if strings.Contains(got.Error(), "secret") {
				t.Errorf("got %q, want no password", got)
			}
		}
	}
}

func TestAPasswordThatIsACommonWordChangesNoUsualError(t *testing.T) {
	t.Parallel()
	for password, err := range map[string]error{
		"password": wholeReply("WRONGPASS invalid username-password pair or user is disabled."),
		"redis":    wholeReply("MOVED 1 redis:6379"),
		"default":  wholeReply("section (default) is not supported"),
		"o":        wholeReply("OOM command not allowed"),
		"cache":    errors.New("lookup cache: no such host"),
		"123":      wholeReply("ERR Error running script (call to f_51237e): @user_script:4: -OOM"),
	} {
		if got := hidePassword(err, password); got != err {
			t.Errorf("got %q, want %q", got, err)
		}
	}
}

func TestANilThatAHookHasWrappedOutlastsThePasswordRedis(t *testing.T) {
	t.Parallel()
	if got := hidePassword(fmt.Errorf("hook: %w", redis.Nil), "redis"); !errors.Is(got, redis.Nil) {
		t.Errorf("got %q, want redis.Nil", got)
	}
}
