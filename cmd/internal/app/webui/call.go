package webui

import (
	"context"
	"errors"
	"net/url"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// A call is one action, request or rendering of a tab. It keeps the profile open while it runs.
type call struct {
	*account // nil if the profile is not open
	tab      *tab
	ctx      context.Context
	args     url.Values
	svc      *service.Service
	keepOpen bool // the action's dialog stays, or the action has opened another
}

// begin starts a call. The caller must call done.
func (t *tab) begin(ctx context.Context, args url.Values) (k *call, done func()) {
	k = &call{tab: t, ctx: ctx, args: args}
	t.srv.mu.Lock()
	defer t.srv.mu.Unlock()
	if k.account = t.srv.account; k.account == nil {
		return k, func() {}
	}
	a := k.account
	a.users.Add(1)
	if args.Has("agreed") {
		ctx = service.WithConsent(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(a.ctx, cancel)
	// The page has asked for confirmation already.
	ui := service.Unattended{Yes: true, OnWarn: func(text string) { k.toast(k.wording().technical(text)) },
		OnReason: func(why *reason.Reason) { k.toast(k.wording().explain(why)) }}
	k.ctx, k.svc = ctx, t.srv.cfg.Service.Interactive(ui).With(&uploads{}, t.zone.Load())
	return k, func() {
		stop()
		cancel()
		a.users.Done()
	}
}

// then changes the tab's view after an action.
func (k *call) then(change func(*view)) {
	k.tab.post(func() {
		change(&k.tab.view)
		k.tab.redraw()
	})
}

// toast shows a text that is translated already.
func (k *call) toast(text string) { k.tab.tell("toast", text) }

// showDialog opens a dialog with values that an action has computed.
func (k *call) showDialog(name string, args url.Values) {
	k.keepOpen = true
	k.then(func(v *view) { v.openDialog(name, args) })
}

// show opens a conversation after an action.
func (k *call) show(conversation string) {
	k.tab.post(func() { k.tab.dispatch(request{Do: "open", Args: url.Values{"peer": {conversation}}}) })
}

// prioritize puts the call ahead of the client's background work, until end is called.
func (k *call) prioritize() (end func()) {
	if k.account == nil {
		return func() {}
	}
	return k.c.Prioritize()
}

// dispatch runs a request. It is called in the tab's goroutine.
func (t *tab) dispatch(r request) {
	finish := func(err error) {
		t.command("done", map[string]any{"n": r.N, "error": t.describe(err), "ask": needsConsent(err)})
	}
	if change := viewActions[r.Do]; change != nil {
		k, done := t.begin(t.ctx, r.Args)
		defer done()
		defer k.prioritize()()
		var err error
		if k.account != nil || r.Do == "start.step" || r.Do == "presence" || r.Do == "zone" {
			err = t.srv.attempt(r.Do, func() error {
				change(k, &t.view)
				return nil
			})
		}
		switch r.Do {
		case "used", "emoji", "members", "presence":
		case "scroll":
			t.invalidate(thread | frame)
		case "zone":
			t.redraw()
		default:
			t.invalidate(everything)
		}
		finish(err)
		return
	}
	generation := t.view.generation
	run := func() {
		// A message that was typed is sent even if its tab closes.
		k, done := t.begin(t.srv.ctx, r.Args)
		var err error
		if r.Do == "follow" {
			done()
			err = t.srv.attempt(r.Do, func() error { return t.srv.follow(&call{tab: t, ctx: t.ctx, args: r.Args}) })
		} else if action := profileActions[r.Do]; action != nil {
			done()
			err = t.srv.attempt(r.Do, func() error {
				return t.srv.runProfileAction(&call{tab: t, ctx: t.ctx, args: r.Args}, action)
			})
		} else {
			err = t.srv.attempt(r.Do, func() error { return runAction(k, r.Do) })
			done()
		}
		t.post(func() {
			if err == nil && !k.keepOpen && r.Args.Has("close") && t.view.generation == generation {
				t.view.openDialog("", nil)
			}
			switch {
			case quietActions[r.Do]:
			case r.Do == "send", r.Do == "draft":
				// No event reports a draft of this device.
				t.srv.each(func(other *tab) { other.stale.add(r.Args.Get("peer")) })
				t.invalidate(everything)
			default:
				t.redraw()
			}
			finish(err)
		})
	}
	if !orderedActions[r.Do] {
		t.running.Go(run)
		return
	}
	select {
	case t.ordered <- run:
	default:
		finish(problem("Too many messages are waiting; try again"))
	}
}

// attempt runs an action. A panic fails only that action.
func (s *Server) attempt(name string, action func() error) error {
	err := contain.Run(action)
	if p, ok := errors.AsType[*contain.Panic](err); ok {
		s.failures.Note("action "+name, p.Error())
		return problem("That failed because of an error in Starling")
	}
	return err
}

func runAction(k *call, name string) error {
	action := actions[name]
	if action == nil {
		return fault.New(fault.NotFound, "", "there is no action %q", name)
	}
	if k.account == nil {
		return problem("Starling is locked")
	}
	return action(k)
}

// op returns the action for an operation of the service. The arguments are named as in its JSON request.
func op[R, T any](do func(*service.Service, context.Context, R) (T, error)) func(*call) error {
	return func(k *call) error {
		_, err := perform(k, do)
		return err
	}
}

// perform runs an operation of the service with the call's arguments, and returns its result.
func perform[R, T any](k *call, do func(*service.Service, context.Context, R) (T, error)) (result T, err error) {
	request, err := service.DecodeForm[R](k.args)
	if err != nil {
		return result, err
	}
	return do(k.svc, k.ctx, request)
}
