package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/bot"
	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/input"
)

// handlerTimeout is the default limit of one attempt to handle an event.
const handlerTimeout = 5 * time.Minute

// handlerOf returns the handler that runs a hook's command or posts to its URL.
func (a *app) handlerOf(hook sessionapi.KeptHook) bot.Handler[json.RawMessage] {
	limit := cmp.Or(a.Timeout, handlerTimeout)
	return func(ctx context.Context, event json.RawMessage) (reply string, err error) {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		out := &process.LimitedBuffer{Max: client.MaxText + 1, Truncate: true}
		if hook.Exec != "" {
			err = a.runHandler(ctx, hook.Hook, event, out)
		} else {
			err = a.postWebhook(ctx, hook, event, out)
		}
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
			return "", fmt.Errorf("it exceeded its time limit of %v, which --timeout sets", limit)
		}
		if err != nil || !hook.Answer {
			return "", err
		}
		reply, err = replyOf(out.Bytes())
		if err != nil { // the handler has done its work, and must not repeat it
			return "", bot.Final(err)
		}
		return reply, nil
	}
}

// runHandler runs a hook's command with an event as its input.
func (a *app) runHandler(ctx context.Context, hook sessionapi.Hook, event json.RawMessage, out io.Writer) error {
	home, err := filepath.Abs(a.Home)
	if err != nil {
		return err
	}
	// The input is one write, so that concurrent commands which append it to a file keep their lines apart.
	script := process.Script{Line: hook.Exec, Dir: hook.Dir, Input: string(event) + "\n",
		Env: []string{"SESSIONCTL_HOME=" + home, session.ProfileVariable + "=" + a.Profile}}
	return script.Run(ctx, out, a.Err)
}

// replyOf returns a handler's output as the text of a message.
func replyOf(output []byte) (string, error) {
	if len(output) > client.MaxText {
		return "", fault.New(fault.Invalid, "reply", "longer than %d bytes", client.MaxText)
	}
	reply, err := input.Prose(output)
	if err != nil {
		return "", fault.New(fault.Invalid, "reply", "it is not UTF-8 text: make the handler write UTF-8")
	}
	return strings.TrimRight(reply, "\r\n"), nil
}

// webhookKey returns the key in a secret, which can be in the Standard Webhooks form: "whsec_" and base64.
func webhookKey(secret string) []byte {
	if text, ok := strings.CutPrefix(secret, "whsec_"); ok {
		if key, err := base64.StdEncoding.DecodeString(text); err == nil {
			return key
		}
	}
	return []byte(secret)
}

// webhookClient returns a client that uses the session's proxy, except on this machine. It follows no redirects: most
// turn a POST into an empty GET, and the others would send the message to a host that the user did not name.
func (a *app) webhookClient() *http.Client {
	proxyFor := func(req *http.Request) (*url.URL, error) {
		host := req.URL.Hostname()
		if host == "localhost" || net.ParseIP(host).IsLoopback() {
			return nil, nil
		}
		through, err := a.ChooseProxy(req.Context())
		if err != nil {
			return nil, err
		}
		return through.For(req.URL.Host)
	}
	return &http.Client{Transport: &http.Transport{Proxy: proxyFor, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// postWebhook posts a signed event to a hook's URL, and copies a text/plain response to reply if the hook answers.
func (a *app) postWebhook(ctx context.Context, hook sessionapi.KeptHook, event json.RawMessage, reply io.Writer) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, hook.Webhook, bytes.NewReader(event))
	if err != nil {
		return err
	}
	var e sessionapi.Received
	if err := json.Unmarshal(event, &e); err != nil {
		return err
	}
	id, at := e.ID+"@"+e.From, fmt.Sprint(time.Now().Unix())
	if e.Kind != "message" { // changes of a message would share its ID
		id = fmt.Sprint("event-", e.Seq)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Webhook-Id", id)
	req.Header.Set("Webhook-Timestamp", at)
	req.Header.Set("Webhook-Signature", signature(webhookKey(hook.Secret), id, at, event))
	resp, err := a.webhookClient().Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fault.New(fault.Unavailable, "post to "+req.URL.Host, "got status %d, want 2xx", resp.StatusCode)
	}
	if !hook.Answer || !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/plain") {
		return nil
	}
	if _, err := io.Copy(reply, io.LimitReader(resp.Body, client.MaxText+1)); err != nil { // the status says that it is handled
		return bot.Final(fault.New(fault.Unavailable, "read the reply of "+req.URL.Host, "%v", err))
	}
	return nil
}

// signature returns a Standard Webhooks signature of version 1.
func signature(key []byte, id, at string, body []byte) string {
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, at, body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}
