package webpush

import "testing"

func TestOnlyAPlainReasonOfARefusalIsLogged(t *testing.T) {
	if got := causeIn([]byte(`{"reason":"BadJwtToken"}`)); got == nil || got.Error() != "BadJwtToken" {
		t.Errorf("got %v, want Apple's reason", got)
	}
	for _, body := range []string{"", "<html>", `{"reason":"no https://web.push.apple.com/secret"}`} {
		if got := causeIn([]byte(body)); got != nil {
			t.Errorf("%q: got %v, want no cause", body, got)
		}
	}
}
