package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/prometheus/procfs"
)

// memberCommand makes this program one member of a cluster; a place in JSON follows.
const memberCommand = "member"

// place is where a member runs.
type place struct {
	System string
	Index  int
	Dir    string
	Ports  []int // two for each member: for clients and for the others
}

func (p place) client(i int) string { return fmt.Sprintf("127.0.0.1:%d", p.Ports[2*(i%memberCount)]) }
func (p place) peer(i int) string   { return fmt.Sprintf("127.0.0.1:%d", p.Ports[2*i+1]) }

// memberCount is how many members etcd and NATS have.
const memberCount = 3

// members are processes of this program. They end when their standard input does, also if this one is killed.
type members struct {
	place
	processes []*exec.Cmd
	stdin     []io.Closer
}

func start(dir, system string) (*members, error) {
	first, err := freePorts(2 * memberCount)
	if err != nil {
		return nil, err
	}
	m := &members{place: place{System: system}}
	for i := range 2 * memberCount {
		m.Ports = append(m.Ports, first+i)
	}
	for i := range memberCount {
		at := m.place
		at.Index, at.Dir = i, filepath.Join(dir, fmt.Sprint(i))
		arg, err := json.Marshal(at)
		if err != nil {
			return nil, err
		}
		cmd := exec.Command(os.Args[0], memberCommand, string(arg))
		if err := logTo(cmd, at.Dir+".log"); err != nil {
			return nil, errors.Join(err, m.stop())
		}
		in, err := cmd.StdinPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			return nil, errors.Join(err, m.stop())
		}
		m.processes, m.stdin = append(m.processes, cmd), append(m.stdin, in)
	}
	return m, nil
}

// stop ends the members.
func (m *members) stop() (err error) {
	for i, p := range m.processes {
		err = errors.Join(err, m.stdin[i].Close(), p.Wait())
	}
	return err
}

// spent returns the processor time, user and system, that this process and the others have used.
func spent(others []*exec.Cmd) (total time.Duration, err error) {
	pids := []int{os.Getpid()}
	for _, p := range others {
		pids = append(pids, p.Process.Pid)
	}
	for _, pid := range pids {
		p, err := procfs.NewProc(pid)
		if err != nil {
			return 0, err
		}
		s, err := p.Stat()
		if err != nil {
			return 0, err
		}
		total += time.Duration(s.CPUTime() * float64(time.Second))
	}
	return total, nil
}

// member is one member's process.
func member(arg string) error {
	var at place
	if err := json.Unmarshal([]byte(arg), &at); err != nil {
		return fmt.Errorf("a member is started by the benchmark: %w", err)
	}
	serve := etcdMember
	if at.System == "nats" {
		serve = natsMember
	}
	stop, err := serve(at)
	if err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, os.Stdin) // until whoever started it ends it, or has ended
	stop()
	return nil
}

// freePorts returns the first of n ports in a row on loopback that nobody listens on.
func freePorts(n int) (first int, err error) {
	for range 100 {
		first = 10_000 + rand.IntN(20_000) // below those that outgoing connections take
		if err = listenAll(first, n); err == nil {
			break
		}
	}
	return first, err
}

func listenAll(first, n int) error {
	for i := range n {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", first+i))
		if err != nil {
			return err
		}
		defer l.Close()
	}
	return nil
}

// logTo sends what a process says to a file.
func logTo(cmd *exec.Cmd, path string) error {
	f, err := os.Create(path)
	cmd.Stdout, cmd.Stderr = f, f
	return err
}

// eventually tries until do succeeds, for a minute at most.
func eventually(ctx context.Context, do func() error) (err error) {
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	for {
		if err = do(); err == nil {
			return nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}
