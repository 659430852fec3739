package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// prometheus is the address of a Prometheus server.
type prometheus string

// startPrometheus scrapes the nodes every second, and otherwise has the configuration of docs/host/monitoring.md.
func startPrometheus(t *testing.T, cluster *procs) prometheus {
	var targets []string
	for i := range cluster.node {
		loaded, err := node.Load(node.Layers{File: cluster.config(i)})
		check(t, "load configuration", err)
		targets = append(targets, loaded.Config.Listen.Ops)
	}
	page, err := os.ReadFile("../../docs/host/monitoring.md")
	check(t, "read the manual", err)
	rules, err := filepath.Abs("../../deploy/prometheus")
	check(t, "find the rules", err)
	_, config, _ := strings.Cut(string(page), "```yaml\n")
	config, _, _ = strings.Cut(config, "```")
	config = strings.NewReplacer("/usr/share/swarmd", rules, ": 1m", ": 1s", "127.0.0.1:7703", strings.Join(targets, ", ")).Replace(config)

	addr := fmt.Sprint("127.0.0.1:", testenv.Ports(t, 1))
	cmd := exec.CommandContext(t.Context(), "prometheus", "--web.listen-address", addr, "--storage.tsdb.path", t.TempDir(),
		"--config.file", writeFile(t, config+"global: {evaluation_interval: 1s}\n"), "--log.level", "warn")
	cmd.Stderr = t.Output()
	server := testenv.Start(t, cmd)
	t.Cleanup(func() { _ = server.Wait() })
	waitFor(t, "Prometheus to start", func() error {
		server.MustRun(t)
		return prometheus(addr).get("status/buildinfo", nil)
	})
	return prometheus(addr)
}

func (p prometheus) get(path string, data any) error {
	res, err := http.Get("http://" + string(p) + "/api/v1/" + path)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	answer := struct {
		Data  any
		Error string
	}{Data: data}
	if err := json.NewDecoder(res.Body).Decode(&answer); err != nil {
		return err
	}
	if answer.Error != "" {
		return errors.New(answer.Error)
	}
	return nil
}

// wantSeries waits until a query yields a number, in a series with the given labels.
func (p prometheus) wantSeries(t *testing.T, query string, labels ...string) {
	t.Helper()
	waitFor(t, query, func() error {
		var data struct {
			Result []struct {
				Metric map[string]string
				Value  [2]any
			}
		}
		if err := p.get("query?query="+url.QueryEscape(query), &data); err != nil {
			return err
		}
		for _, series := range data.Result {
			missing := func(label string) bool { return series.Metric[label] == "" }
			if series.Value[1] != "NaN" && !slices.ContainsFunc(labels, missing) {
				return nil
			}
		}
		return fmt.Errorf("got %v, want a number with the labels %q", data.Result, labels)
	})
}

// labelsIn returns the labels that a legend of Grafana or an annotation of an alert refers to.
func labelsIn(template string) (labels []string) {
	for _, m := range regexp.MustCompile(`(?:\{\{|\$labels\.)(\w+)`).FindAllStringSubmatch(template, -1) {
		labels = append(labels, m[1])
	}
	return labels
}

func (p prometheus) checkDashboard(t *testing.T) {
	var dashboard struct {
		Templating struct {
			List []struct{ Type, Query string }
		}
		Panels []struct {
			Type, Title string
			Targets     []struct{ Expr, LegendFormat string }
		}
	}
	text, err := os.ReadFile("../../deploy/grafana/dashboard.json")
	check(t, "read the dashboard", errors.Join(err, json.Unmarshal(text, &dashboard)))
	if len(dashboard.Panels) == 0 {
		t.Error("the dashboard has no panels")
	}
	variables := strings.NewReplacer("$job", "swarmd", "$instance", ".+", "$__rate_interval", "5m")
	for _, v := range dashboard.Templating.List {
		if v.Type == "query" {
			m := regexp.MustCompile(`^label_values\((.+), (\w+)\)$`).FindStringSubmatch(v.Query)
			p.wantSeries(t, variables.Replace(m[1]), m[2])
		}
	}
	for _, panel := range dashboard.Panels {
		if panel.Type != "row" && len(panel.Targets) == 0 {
			t.Errorf("the panel %q has no query", panel.Title)
		}
		for _, target := range panel.Targets {
			p.wantSeries(t, variables.Replace(target.Expr), labelsIn(target.LegendFormat)...)
		}
	}
}

// checkAlerts makes each comparison yield 0 or 1, because a rule with a mistyped name is as silent as a correct one.
func (p prometheus) checkAlerts(t *testing.T) {
	var data struct {
		Groups []struct {
			Rules []struct {
				Name, Query, Health string
				Annotations         map[string]string
			}
		}
	}
	check(t, "list rules", p.get("rules", &data))
	for _, rule := range data.Groups[0].Rules {
		if rule.Health != "ok" {
			t.Errorf("%s: got the health %q", rule.Name, rule.Health)
		}
		query := strings.NewReplacer(" < ", " < bool ", " > ", " > bool ", " == ", " == bool ").Replace(rule.Query)
		for alternative := range strings.SplitSeq(query, " or ") {
			p.wantSeries(t, alternative, labelsIn(rule.Annotations["summary"]+rule.Annotations["remedy"])...)
		}
	}
}

func TestDashboardAndAlertsOnPrometheus(t *testing.T) {
	testenv.Long(t)
	cluster := &procs{size: 4}
	cluster.Start(t)
	p := startPrometheus(t, cluster)
	p.wantSeries(t, "sum(swarmd_ready) == 4")

	alice := &device{t: t, bin: binary(t, "sessionctl"), home: t.TempDir(), cluster: cluster.ClusterFile(), name: "alice"}
	alice.do("init", "--name", "Alice")
	alice.do("send", "me", "hello")
	mustRun(t, cluster.dir, nil, cluster.swarmd, "backup", "save", "--config", cluster.config(0), filepath.Join(t.TempDir(), "backup"))
	p.checkDashboard(t)
	p.wantSeries(t, `absent(ALERTS{severity="critical"} or ALERTS{alertname=~".*(Refused|Placement).*"})`)

	loaded, err := node.Load(node.Layers{File: cluster.config(0)})
	check(t, "load configuration", err)
	for range 300 { // more than one address may have waiting
		conn, err := net.Dial("tcp", loaded.Config.Listen.Client)
		check(t, "connect", err)
		defer conn.Close()
	}
	p.wantSeries(t, `ALERTS{alertname="StarlingClientsRefused", cause="lobby_full"}`)

	cluster.Crash(t, 3)
	p.wantSeries(t, `ALERTS{alertname="StarlingNodeDown"}`)
	p.wantSeries(t, `ALERTS{alertname="StarlingNodeUnreachable"}`)
	p.wantSeries(t, `ALERTS{alertname="StarlingPlacementUnsafe", domain="node"}`)
	p.checkAlerts(t)
	cluster.Restart(t, 3)
}
