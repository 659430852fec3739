package sessionapi

// Scenario is an end-to-end scenario.
type Scenario struct {
	Name  string `json:"name"`
	About string `json:"about"`
}

// Scenarios lists the scenarios that e2e can run; kind e2e.list.
type Scenarios struct {
	Scenarios []Scenario `json:"scenarios"`
}

// ScenarioPlay is the result of one scenario. P50 and P95 are convergence times.
type ScenarioPlay struct {
	Scenario string  `json:"scenario"`
	Devices  int     `json:"devices"`
	Fault    bool    `json:"fault"`
	OK       bool    `json:"ok"`
	Error    string  `json:"error,omitempty"`
	Note     string  `json:"note,omitempty"`
	MS       float64 `json:"ms"`
	Changes  int     `json:"changes"`
	P50      float64 `json:"p50_ms"`
	P95      float64 `json:"p95_ms"`

	FaultKind string `json:"fault_kind,omitempty"` // with Fault: FaultKill or FaultCut
}

// The faults that the leader of a scenario's mailbox can suffer.
const (
	FaultKill = "kill"
	FaultCut  = "cut"
)

// ScenarioPlan is a run of a scenario that has no result.
type ScenarioPlan struct {
	Scenario  string `json:"scenario"`
	Devices   int    `json:"devices"`
	FaultKind string `json:"fault_kind,omitempty"`
}

// DescribeFault returns a kind of fault as text for reports.
func DescribeFault(kind string) string {
	if kind == FaultCut {
		return "leader cut off"
	}
	return "leader killed"
}

// ScenarioRun is the result of a run of scenarios; kind e2e.run.
type ScenarioRun struct {
	Cluster string  `json:"cluster"`
	Seed    uint64  `json:"seed"`
	Passed  int     `json:"passed"`
	Failed  int     `json:"failed"`
	Changes int     `json:"changes"`
	P50     float64 `json:"p50_ms"`
	P95     float64 `json:"p95_ms"`

	Plays  []ScenarioPlay `json:"plays"`
	NotRun []ScenarioPlan `json:"not_run,omitempty"` // if the run ended early
}

// Demo holds the measurements of the demo; kind demo.
type Demo struct {
	Lost    int          `json:"lost"`
	Doubled int          `json:"doubled"`
	TotalMS float64      `json:"total_ms"`
	Figures []DemoFigure `json:"figures"`
}

// DemoStep is something that happened in the demo, and how long it took; kind demo.step.
type DemoStep struct {
	Step string  `json:"step"`
	Text string  `json:"text"`
	MS   float64 `json:"ms,omitempty"`
}

// DemoFigure is a time that the demo measured.
type DemoFigure struct {
	Name string  `json:"name"`
	MS   float64 `json:"ms"`
}
