package view

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

func TestDeviceListNamesAComingRemoval(t *testing.T) {
	now := time.Date(2030, 5, 1, 12, 0, 0, 0, time.UTC)
	var out strings.Builder
	WriteDevices(&out, render.Style{}, client.Devices{Devices: []client.Device{{Label: "phone", This: true},
		{Label: "laptop", RemovalAt: now.AddDate(0, 0, 7)}}}, "sessionctl", now)
	const want = "laptop will be removed unless it comes online before 2030-05-08"
	if got := out.String(); !strings.Contains(got, want) || strings.Count(got, "removed") != 1 {
		t.Errorf("got %q, want one warning with %q", got, want)
	}
}
