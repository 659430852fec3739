package main

import (
	"errors"
	"os"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// Otherwise "up" and plain Compose would replace each other's containers.
func TestDefaultLayoutIsTheComposeFile(t *testing.T) {
	template, err := os.ReadFile("../compose/docker-compose.yml")
	if err != nil {
		t.Fatal(err)
	}
	text, err := layout{founders: defaultNodes, port: defaultPort}.apply(template)
	var got, want any
	if err := errors.Join(err, yaml.Unmarshal(text, &got), yaml.Unmarshal(template, &want)); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got another model than that of docker-compose.yml:\n%s", text)
	}
}

func TestUpKeepsTheSizeThePortsAndAddedNodes(t *testing.T) {
	m := newMachine(t)
	m.want("up --nodes 7 --port 18000 --web", 0, "7 nodes", "http://127.0.0.1:18010/", "http://localhost:18080/")
	m.want("add", 0, "added node-8 at 127.0.0.1:18007", "http://127.0.0.1:18017/", "wait until the cluster is well")
	if text, err := os.ReadFile(m.composeFile()); err != nil || strings.Contains(string(text), "177") {
		t.Errorf("got %v, want none of the default ports in:\n%s", err, text)
	}
	for _, args := range []string{"up", "up --nodes 7 --port 18000", "up --nodes 8"} {
		// As after "docker compose down", and in another checkout.
		clear(m.boxes)
		if err := os.RemoveAll(m.out); err != nil {
			t.Fatal(err)
		}
		m.want(args, 0, "8 nodes", "http://127.0.0.1:18010/")
		m.wantNodes(8)
	}
}

func TestConflictingFlagsChangeNothing(t *testing.T) {
	m := newCluster(t)
	for args, want := range map[string]string{
		"up --nodes 4":    "exists with 5 nodes, not 4",
		"up --nodes 6":    "testcluster add",
		"up --port 18000": "exists with --port 17700, not 18000",
	} {
		m.want(args, exitFailed, want)
		m.wantCall("--project-name", false)
	}
}

func TestUnreadableConfigurationIsNotTakenForANewCluster(t *testing.T) {
	m := newCluster(t)
	m.failures = map[string]error{"config explain": errors.New("out of memory")}
	m.want("up", exitFailed, "read the configuration of node-1", "out of memory")
	m.wantCall("--project-name", false)
}

func TestThreeNodesAreWellWithoutASpare(t *testing.T) {
	m := newMachine(t)
	m.want("up --nodes 3", 0, "3 nodes")
	m.wantNodes(3)
	m.want("test --faults", exitFailed, "testcluster add")
}

func TestNewClusterMayTryOtherPorts(t *testing.T) {
	m := newMachine(t)
	m.failures = map[string]error{" up ": errPortTaken}
	m.want("up", exitFailed, "a port is in use", "--port")
	m.wantCall("down --volumes", true)
}

func TestDownRemovesAddedNodesButNoHost(t *testing.T) {
	m := newCluster(t)
	m.boxes["node"] = &box{state: "exited"}
	m.volumes["node"] = &config{}
	m.want("add", 0, "added node-6")
	m.want("heal", 0)
	m.want("down", 0)
	m.wantCall("--remove-orphans", false)
	if len(m.boxes) != 1 || len(m.volumes) != 1 || m.volumes["node"] == nil || m.boxes["node"].state != "exited" {
		t.Errorf("got containers %v and volumes %v, want those of host.yml, untouched", m.boxes, m.volumes)
	}
}

func TestAddedNodeDoesNotOutliveItsCluster(t *testing.T) {
	m := newCluster(t)
	m.want("add", 0)
	for number := 1; number <= defaultNodes; number++ { // docker compose down --volumes
		delete(m.boxes, nodeName(number))
		delete(m.volumes, nodeName(number))
	}
	m.want("up", 0, "remove the added nodes", "5 nodes")
	m.wantNodes(5)
}

func TestFailedAddLeavesNoNode(t *testing.T) {
	m := newCluster(t)
	for part, err := range map[string]error{" join token": errors.New("interrupted"), " up ": errPortTaken} {
		m.failures = map[string]error{part: err}
		m.want("add", exitFailed, err.Error())
		m.failures = nil
		m.want("up", 0, "5 nodes")
	}
	m.want("add", 0, "added node-6")
}

func TestAddWorksBesideFaultsUpToTheLimit(t *testing.T) {
	m := newMachine(t)
	m.want("up --nodes 9", 0)
	m.want("kill 1", 0)
	m.want("add", 0, "added node-10", "node-1 is still killed")
	m.wantCall("--config /cluster/node-2/swarmd.yaml", true)
	m.wantBroken("node-1")
	m.want("add", exitFailed, "ports for 10 nodes")
}
