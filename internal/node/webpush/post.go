package webpush

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/internal/pushwire"
)

// maxPause bounds Retry-After.
const maxPause = time.Hour

// answer is the result of one attempt.
type answer struct {
	outcome    pushwire.Outcome
	temporary  bool
	retryAfter time.Duration // 0: the service named no time
	cause      error         // of Unreachable or Refused; it does not contain the endpoint
}

// post makes one attempt, and logs a failure.
func (s *Sender) post(ctx context.Context, sub *pushwire.Subscription, u *url.URL, payload []byte) answer {
	a := s.exchange(ctx, sub, u, payload)
	if step := a.outcome.Step(); ctx.Err() == nil && (step == pushwire.Refused || step == pushwire.Unreachable) {
		s.warn.Do(func() {
			s.cfg.Logger.Warn("push service did not take a notification", "host", hostOf(u),
				"status", a.outcome.Status(), "err", a.cause)
		})
	}
	return a
}

func (s *Sender) exchange(ctx context.Context, sub *pushwire.Subscription, u *url.URL, payload []byte) answer {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := newRequest(ctx, sub, u, payload, s.cfg.Now())
	if err != nil {
		return answer{outcome: pushwire.Unreadable.With(0)}
	}
	resp, err := s.transport.RoundTrip(req)
	if err != nil {
		return answer{outcome: pushwire.Unreachable.With(0), temporary: true, cause: err}
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponse)) // all of it, so that the connection can be used again
	a := answerOf(resp, s.cfg.Now())
	if a.outcome.Step() == pushwire.Refused {
		a.cause = causeIn(body)
	}
	s.limits.note(sub, a, time.Now())
	return a
}

// reasonWord matches the reasons of Apple's service, such as BadJwtToken. Other text could repeat the endpoint.
var reasonWord = regexp.MustCompile(`^[A-Za-z]{1,40}$`)

// causeIn returns the cause that the body of a refusal names, or nil.
func causeIn(body []byte) error {
	var refusal struct{ Reason string }
	if json.Unmarshal(body, &refusal) != nil || !reasonWord.MatchString(refusal.Reason) {
		return nil
	}
	return errors.New(refusal.Reason)
}

func answerOf(resp *http.Response, now time.Time) answer {
	switch status := resp.StatusCode; {
	case status/100 == 2:
		return answer{outcome: pushwire.Accepted.With(status)}
	case status == http.StatusNotFound || status == http.StatusGone:
		return answer{outcome: pushwire.Expired.With(status)}
	case status == http.StatusTooManyRequests, status == http.StatusNotAcceptable, status/100 == 5: // Microsoft throttles with 406
		return answer{outcome: pushwire.Refused.With(status), temporary: true,
			retryAfter: min(max(retryAfter(resp.Header.Get("Retry-After"), now), 0), maxPause)}
	}
	return answer{outcome: pushwire.Refused.With(resp.StatusCode)}
}

// retryAfter parses a number of seconds or a date. It returns 0 for anything else.
func retryAfter(header string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(header); err == nil {
		return at.Sub(now)
	}
	return 0
}
