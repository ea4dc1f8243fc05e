package integration

import (
	"context"
	"errors"
	"time"

	"github.com/moby/moby/client"
)

// stopTimeout is how long a server may take to shut down.
const stopTimeout = 5 * time.Second

// Stop sends SIGTERM and waits until the server has exited. The server saves its data if it is
// configured to.
func (n *Node) Stop() error {
	return n.runOperation("stop", func(ctx context.Context) error {
		if err := n.thaw(ctx); err != nil {
			return err
		}
		timeout := stopTimeout
		return errors.Join(n.container.Stop(ctx, &timeout), n.disconnect())
	})
}

// Kill sends SIGKILL and waits until the server has exited.
func (n *Node) Kill() error {
	return n.runOperation("kill", func(ctx context.Context) error {
		_, err := n.engine().ContainerKill(ctx, n.container.ID,
			client.ContainerKillOptions{Signal: "KILL"})
		if err != nil {
			return err
		}
		err = poll(ctx, func() bool {
			state, err := n.container.State(ctx)
			return err == nil && !state.Running
		})
		n.paused = false
		return errors.Join(err, n.disconnect())
	})
}

// disconnect detaches the proxies from the mapped port, because another server may soon get that
// port.
func (n *Node) disconnect() error {
	n.mappedAddr = ""
	return n.updateProxies()
}

// Start restarts a stopped node with the data that it saved, and waits until it answers.
func (n *Node) Start() error { return n.runOperation("start", n.start) }

// StartEmpty is like Start, but the node has no data.
func (n *Node) StartEmpty() error {
	return n.runOperation("start empty", func(ctx context.Context) error {
		if n.mappedAddr != "" {
			return errors.New("already running")
		}
		err := withEngineSlot(context.WithoutCancel(ctx), func(ctx context.Context) error {
			return n.container.CopyToContainer(ctx, nil, emptyFile, 0o644)
		})
		if err != nil {
			return err
		}
		return n.start(ctx)
	})
}

func (n *Node) start(ctx context.Context) error {
	if n.mappedAddr != "" {
		return errors.New("already running")
	}
	ctx = context.WithoutCancel(ctx) // each step has its own time limit
	if err := withEngineSlot(ctx, n.container.Start); err != nil {
		return err
	}
	return n.connect(ctx)
}

// Pause freezes the container. The kernel still accepts connections, but nothing is answered.
func (n *Node) Pause() error {
	return n.runOperation("pause", func(ctx context.Context) error {
		// On a busy machine the engine can fail to freeze the container. That has no effect, so
		// retry.
		var lastErr error
		err := poll(ctx, func() bool {
			_, lastErr = n.engine().ContainerPause(ctx, n.container.ID, client.ContainerPauseOptions{})
			return lastErr == nil
		})
		n.paused = err == nil
		if err != nil {
			return errors.Join(err, lastErr)
		}
		return nil
	})
}

// Unpause resumes the container. The server then executes what it was sent in the meantime.
func (n *Node) Unpause() error { return n.runOperation("unpause", n.thaw) }

// thaw unpauses the container if it is paused.
func (n *Node) thaw(ctx context.Context) error {
	if !n.paused {
		return nil
	}
	_, err := n.engine().ContainerUnpause(ctx, n.container.ID, client.ContainerUnpauseOptions{})
	n.paused = n.paused && err != nil
	return err
}
