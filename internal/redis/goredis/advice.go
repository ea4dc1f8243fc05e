package goredis

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// variableName matches $NAME, ${NAME}, $(NAME) and %NAME%. A real password can look like that, so
// it is a likely mistake only after a failed login.
var variableName = regexp.MustCompile(`^(\$[({]?[A-Za-z_]\w*[)}]?|%[A-Za-z_]\w*%)$`)

// failedLogin matches the replies to a wrong password, and to one that the server does not want.
var failedLogin = regexp.MustCompile(`^WRONGPASS|^ERR .*password`)

// Explain adds the likely cause to a failed login, and to the failure of a configured address that
// has never answered. To the failure of a group's primary, it adds which server that is.
func (n *RedisNode) Explain(err error) error {
	if err == nil || errors.Is(err, redisnode.ErrAdvised) {
		return err
	}
	if n.group != nil {
		return n.group.withPortAdvice(n.explain(err))
	}
	return n.explain(err)
}

// explain is Explain for an error without advice, apart from the port of a sentinel.
func (n *RedisNode) explain(err error) error {
	if redisnode.IsErrorReply(err) {
		return n.explainLogin(err)
	}
	if n.group != nil {
		if explained := n.group.primary.explain(err); explained != nil {
			return n.withTLSAdvice(explained, err)
		}
	}
	if errors.As(err, new(*schemeError)) {
		if n.group != nil && n.group.primary.wasNamed() && !diagnosis.IsSentinelFailure(err) {
			return advised(fmt.Errorf("%w. %s", withoutSchemeAdvice(err), fault.AdviceGroupTLS))
		}
		return err
	}
	silent := isSilent(err)
	// go-redis retries stopped sentinels for longer than a request may take, so they look like a
	// silent primary.
	if !n.HasPlainAddress() && silent {
		err = fault.SilentSentinels.Wrap(redisnode.AsTimeout(err))
	}
	options := n.client.Options()
	announced := n.name == "" // so another member of its cluster has accepted these options
	if n.reached.Load() || announced || options.Network == "unix" {
		return err
	}
	advice := n.schemeAdvice()
	if n.isUsers() && !n.HasPlainAddress() { // its error does not show which of the two has failed
		advice += ". " + fault.AdviceGroupTLS
	}
	switch {
	case silent:
		err = redisnode.AsTimeout(err)
		advice = "Check the address and firewalls. " + advice
	case diagnosis.ClosedByPeer(err) && options.TLSConfig == nil:
		advice += ". " + fault.AdviceProxy
	default:
		return err
	}
	return advised(fmt.Errorf("%w; it has never answered. %s", err, advice))
}

// withTLSAdvice adds advice on TLS to explained if the group's primary has never answered, and
// fails as it would with the wrong scheme. The sentinels have accepted that scheme, so another one
// would break them.
func (n *RedisNode) withTLSAdvice(explained, cause error) error {
	isPlain := n.client.Options().TLSConfig == nil
	isSchemeError := errors.As(errors.Join(cause, n.group.primary.lastDialErr()), new(*schemeError))
	suggestsScheme := isSchemeError || (isPlain && diagnosis.IsHangUp(cause))
	if n.reached.Load() || !suggestsScheme {
		return explained
	}
	return fmt.Errorf("%w. %s", explained, fault.AdviceGroupTLS)
}

// advised marks an error that has its advice now.
func advised(err error) error { return fault.Mark(err, redisnode.ErrAdvised) }

func isSilent(err error) bool { return isTimeout(err) || errors.Is(err, fault.Unreachable) }

// schemeAdvice says how to switch TLS on, or off if the node uses it.
func (n *RedisNode) schemeAdvice() string {
	switch usesTLS := n.client.Options().TLSConfig != nil; {
	case usesTLS && n.isUsers():
		return fault.AdviceNoTLSConfig
	case usesTLS:
		return fault.AdviceNoTLS
	case n.isUsers():
		return fault.AdviceTLSConfig
	}
	return fault.AdviceTLS
}

// explainLogin adds advice to an error reply that refuses credentials which look like a variable,
// or one of the two logins of a group.
func (n *RedisNode) explainLogin(err error) error {
	options := n.client.Options()
	if n.group != nil {
		return n.group.explain(err, options)
	}
	n.reached.Store(true) // a refusal also shows that the address and its scheme are right
	if !hasVariable(options.Username, options.Password) || !failedLogin.MatchString(err.Error()) {
		return err
	}
	return advised(fmt.Errorf("%w (%s)", err, fault.AdviceVariable))
}

func hasVariable(user, password string) bool {
	return variableName.MatchString(user) || variableName.MatchString(password)
}
