package bench

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/starling-swarm/starling/internal/fault"
)

// spent is the metric of the processor time that a process has used, user and system.
const spent = "process_cpu_seconds_total"

// processors sums the processor time of this process and of the nodes with the given ops addresses. Unlike a
// rate, it is meaningful on a busy machine.
func processors(ctx context.Context, ops []string) (time.Duration, error) {
	total, err := own()
	if err != nil {
		return 0, fault.Wrap(fault.Internal, "read processor time", err)
	}
	for _, addr := range ops {
		s, err := scrape(ctx, addr)
		if err != nil {
			return 0, fault.New(fault.Invalid, "--ops "+addr, "%v; want what a running node has as listen.ops", err)
		}
		total += s
	}
	return time.Duration(math.Round(total * float64(time.Second))), nil
}

func own() (seconds float64, err error) {
	r := prometheus.NewRegistry()
	if err := r.Register(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})); err != nil {
		return 0, err
	}
	all, err := r.Gather()
	for _, m := range all {
		if m.GetName() == spent {
			return m.GetMetric()[0].GetCounter().GetValue(), nil
		}
	}
	return 0, err // not supported on this system
}

func scrape(ctx context.Context, addr string) (seconds float64, err error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	all, err := parser.TextToMetricFamilies(resp.Body)
	if err != nil || len(all[spent].GetMetric()) == 0 {
		return 0, fmt.Errorf("the metrics lack %s: HTTP %s", spent, resp.Status)
	}
	return all[spent].GetMetric()[0].GetCounter().GetValue(), nil
}
