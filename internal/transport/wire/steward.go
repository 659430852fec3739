package wire

import (
	"strings"

	"github.com/starling-swarm/starling/internal/admission"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// ReportProto converts r to its protobuf message, within the limits of a report.
func ReportProto(r admission.Report) *pb.ReportResponse {
	p := &pb.ReportResponse{Nodes: uint32(r.Nodes), NodesUp: uint32(r.NodesUp), Users: uint32(r.Users),
		FreeBytes: r.FreeBytes, LastBackupMs: int64(r.LastBackup), OrdersLeft: uint32(r.OrdersLeft)}
	// A problem may quote another node, and protobuf refuses a whole message for one text that is not UTF-8.
	clip := func(s string) string { return strings.ToValidUTF8(s[:min(len(s), admission.MaxProblemText)], "") }
	for _, problem := range r.Problems[:min(len(r.Problems), admission.MaxProblems)] {
		p.Problems = append(p.Problems, &pb.ReportResponse_Problem{What: clip(problem.What), Try: clip(problem.Try)})
	}
	return p
}
