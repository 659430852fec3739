package main

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/bot"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// handlers say what answers a bot's messages.
type handlers struct{ exec, webhook, secret string }

// handlerTimeout bounds one try, unless the user says otherwise.
const handlerTimeout = 5 * time.Minute

// secretOf checks the flags, and returns the secret that they name.
func (a *app) secretOf(h handlers) (string, error) {
	switch {
	case (h.exec == "") == (h.webhook == ""):
		e := cli.Usage("want either --exec or --webhook")
		e.Needs = []string{"--exec", "cat"}
		return "", e
	case h.exec != "":
		return "", nil
	}
	if u, err := url.Parse(h.webhook); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return "", cli.Usage("--webhook %s: want a URL that begins with https:// or http://", h.webhook)
	}
	return a.ReadPassword("The webhook's secret", h.secret, "--secret-file")
}

// handlerOf is what runs the command of a hook, or posts to its URL.
func (a *app) handlerOf(k sessionapi.KeptHook) bot.Handler[json.RawMessage] {
	if k.Exec != "" {
		return a.execHandler(k.Exec, k.Dir)
	}
	return a.post(k.Webhook, webhookKey(k.Secret))
}

// execHandler runs a command for each message, in dir if it is not ""; what it prints is the answer.
func (a *app) execHandler(command, dir string) bot.Handler[json.RawMessage] {
	return func(ctx context.Context, message json.RawMessage) (string, error) {
		ctx, cancel := a.Deadline(ctx, handlerTimeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, "sh", "-c", command)
		cmd.Dir = dir
		cmd.Stdin, cmd.Stderr = bytes.NewReader(append(message, '\n')), a.Err
		cmd.WaitDelay = time.Second // for those that it has started, and that keep its output open
		out, err := cmd.Output()
		if err != nil {
			return "", err
		}
		return answerIn(out)
	}
}

// answerIn is the text of an answer, without the end of its last line.
func answerIn(out []byte) (string, error) {
	if len(out) > client.MaxText {
		return "", fault.New(fault.Invalid, "answer", "%d bytes, want at most %d", len(out), client.MaxText)
	}
	return strings.TrimRight(string(out), "\r\n"), nil
}

// webhookKey is the key in a secret, which may be written as standardwebhooks.com has it: "whsec_" and
// base64.
func webhookKey(secret string) []byte {
	if text, ok := strings.CutPrefix(secret, "whsec_"); ok {
		if key, err := base64.StdEncoding.DecodeString(text); err == nil {
			return key
		}
	}
	return []byte(secret)
}

// post posts each message to a URL, signed; the text that it answers with is the answer.
func (a *app) post(to string, key []byte) bot.Handler[json.RawMessage] {
	return func(ctx context.Context, message json.RawMessage) (string, error) {
		ctx, cancel := a.Deadline(ctx, handlerTimeout)
		defer cancel()
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(message))
		if err != nil {
			return "", err
		}
		var m sessionapi.Received
		if err := json.Unmarshal(message, &m); err != nil {
			return "", err
		}
		id, at := m.ID+"@"+m.From, fmt.Sprint(time.Now().Unix())
		if m.Kind != "message" { // what happens to one has its ID too
			id = fmt.Sprint("event-", m.Seq)
		}
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Webhook-Id", id)
		req.Header.Set("Webhook-Timestamp", at)
		req.Header.Set("Webhook-Signature", signature(key, id, at, message))
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return "", err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(io.LimitReader(resp.Body, client.MaxText+1))
		switch {
		case resp.StatusCode/100 != 2:
			return "", fault.New(fault.Unavailable, "post message", "%s answered %s", req.URL.Host, resp.Status)
		case err != nil || !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/plain"):
			return "", err
		}
		return answerIn(body)
	}
}

// signature is that of standardwebhooks.com, version 1.
func signature(key []byte, id, at string, body []byte) string {
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, at, body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}
