package webui

import (
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/session"
)

func TestNameFailsOnlyWithoutARequestForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Name: "name", Session: &session.Session{}}, fixedAddr{})
		for _, c := range []struct {
			url   string
			fails bool
		}{{"http://127.0.0.1:1/", true}, {"http://name.localhost:1/", false}, {"http://other.localhost:1/", true}} {
			time.Sleep(time.Minute)
			time.AfterFunc(4*time.Second, func() {
				s.handler().ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", c.url, nil))
			})
			if got := s.NameFails(t.Context(), time.Now()); got != c.fails {
				t.Errorf("after a request for %s: got %t, want %t", c.url, got, c.fails)
			}
		}
	})
}
