package rpc

import (
	"context"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/unixms"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// framing is room for the parts of an answer that have a fixed size.
const framing = 1 << 10

// FetchReport asks a node for the state of the cluster. pass is that of the steward, or of one of its devices. Errors: as
// FetchDirectory, Denied, Unauthenticated.
func FetchReport(ctx context.Context, conn grpc.ClientConnInterface, steward admission.Key, pass []byte) (admission.Report, error) {
	resp, err := pb.NewStewardsClient(conn).Report(ctx, &pb.ReportRequest{Steward: &pb.StewardPass{User: steward[:], Pass: pass}},
		grpc.MaxCallRecvMsgSize(admission.MaxProblems*2*admission.MaxProblemText+framing))
	if err != nil {
		return admission.Report{}, FromStatus("", err)
	}
	r := admission.Report{Nodes: int(resp.GetNodes()), NodesUp: int(resp.GetNodesUp()), Users: int(resp.GetUsers()),
		FreeBytes: resp.FreeBytes, LastBackup: unixms.Time(resp.GetLastBackupMs()), OrdersLeft: int(resp.GetOrdersLeft())}
	for _, p := range resp.GetProblems()[:min(len(resp.GetProblems()), admission.MaxProblems)] {
		r.Problems = append(r.Problems, admission.Problem{What: p.GetWhat(), Try: p.GetTry()})
	}
	return r, nil
}

// FetchUsers asks a node for the result of admission.Roster.Page. Errors: as FetchReport.
func FetchUsers(ctx context.Context, conn grpc.ClientConnInterface, steward admission.Key, pass []byte, after admission.Key) ([]byte, error) {
	resp, err := pb.NewStewardsClient(conn).Users(ctx,
		&pb.UsersRequest{Steward: &pb.StewardPass{User: steward[:], Pass: pass}, After: after[:]},
		grpc.MaxCallRecvMsgSize(admission.MaxPage+framing))
	return resp.GetPage(), FromStatus("", err)
}
