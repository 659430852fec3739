package overlay

import "slices"

func allPatches() []patch {
	return slices.Concat(batonPatches, orderPatches, randomPatches, mapPatches, upsetPatches, boundaryPatches)
}

// batonPatches let one goroutine of a bubble run at a time; see _added/runtime/replay_baton.go.
var batonPatches = []patch{
	before("runtime/proc.go", "if procresize(procs) != nil {", `
		replayInit()
		procs = 1
		sched.customGOMAXPROCS = true`),
	before("runtime/synctest.go", "gp.bubble = bubble\n\tdefer func() {", `
		replayBegin(gp)
		defer replayEnd()`),
	after("runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {", `
		gp = replayAdmit(gp)
		if gp == nil {
			return
		}`),
	// The end of park_m.
	before("runtime/proc.go", "schedule()\n}\n\nfunc goschedImpl(", "replayParked(gp)"),
	// The end of goexit0.
	before("runtime/proc.go", "schedule()\n}\n\nfunc gdestroy(", "replayRelease(gp)"),
	after("runtime/proc.go", "func gosched_m(gp *g) {", `
		if gp.bubble != nil && replayHolds(gp) {
			replayYield(gp, &replayBaton.ready)
		}`),
	// The coroutines of iter.Pull switch without the scheduler.
	before("runtime/coro.go", "gogo(&gnext.sched)", `
		if bubble != nil {
			replayBaton.holder.set(gnext)
		}`),
	// The trace of a crash is needed to compare it with its repetition.
	before("runtime/panic.go", "if debug.schedtrace > 0 || debug.scheddetail > 0 {", "replayPrintTrace()"),
}

// orderPatches remove the influence of addresses, the real clock and the garbage collector.
var orderPatches = []patch{
	replace("runtime/select.go", "cheaprandn(uint32(norder + 1))", "replayOrder() % uint32(norder+1)"),
	replace("runtime/time.go", "t.rand = cheaprand()", "t.rand = replayOrder()"),
	// A select starts its timers in the order of their channels' addresses, and each draws its place among equal ones.
	replace("runtime/select.go", "if c.timer != nil {\n\t\t\tblockTimerChan(c)\n\t\t}", ""),
	before("runtime/select.go", "// wait for someone to wake us up", `
		for _, i := range pollorder {
			if scases[i].c.timer != nil {
				blockTimerChan(scases[i].c)
			}
		}`),
	// A request for preemption would leave stopped timers in the heap.
	replace("runtime/time.go", "if gp.preemptStop {", "if gp.preemptStop && gp.bubble == nil {"),
	// A mutex changes its order of waiters once one has waited for a millisecond of real time.
	replace("runtime/sema.go", "func internal_sync_nanotime() int64 {\n\treturn nanotime()",
		"func internal_sync_nanotime() int64 {\n\treturn 1"),
	// Code takes other paths when a sync.Pool is empty, so collections must not empty them.
	replace("runtime/mgc.go", "if poolcleanup != nil {\n\t\tpoolcleanup()\n\t}", ""),
	// Parallel tests resume outside a bubble, in any order.
	after("testing/testing.go", "func (t *T) Parallel() {", "return"),
}

const (
	linkToRuntimeRand = "//go:linkname runtime_rand runtime.rand\n"
	linkToReplayRand  = "//go:linkname runtime_rand runtime.replayRand\n"
)

// randomPatches derive all random numbers from the seed; see _added/runtime/replay_rand.go.
var randomPatches = []patch{
	// This generator makes the keys of the hash functions, before the environment can be read.
	before("runtime/rand.go", "globalRand.state.Init(*seed)", "clear(seed[:])"),
	after("runtime/rand.go", "func rand() uint64 {", "return replayHashSeed()"),
	replace("math/rand/rand.go", linkToRuntimeRand, linkToReplayRand),
	replace("math/rand/v2/rand.go", linkToRuntimeRand, linkToReplayRand),
	replace("os/tempfile.go", linkToRuntimeRand, linkToReplayRand),
	after("crypto/internal/sysrand/rand.go", "func Read(b []byte) {", `
		for i := range b {
			b[i] = byte(replayRand())
		}
		return`),
}

// mapPatches keep addresses out of the order of maps; see _added/internal/runtime/maps/replay.go.
var mapPatches = []patch{
	replaceHasher("map.go", 5),
	replaceHasher("runtime.go", 2),
	overrideHash("hash = memHash64Fallback(key, m.seed)\n\t}", 2),
	overrideHash("hash = memHash64Fallback(uint64((uintptr)(key)), m.seed)\n\t}", 1),
	replaceHasher("table.go", 4),
	replaceHasher("table_debug.go", 1),
	// A table whose keys all have one hash cannot be split.
	replace("internal/runtime/maps/table.go", "const maxTableCapacity = 1024", "const maxTableCapacity = 8192"),
	after("internal/runtime/maps/table.go", "func (t *table) split(typ *abi.MapType, m *Map) {", `
		if replayHasAddress(typ.Key) {
			panic("replay: a map with addresses as keys is too large")
		}`),
}

func replaceHasher(file string, count int) patch {
	return patch{file: "internal/runtime/maps/" + file, old: "typ.Hasher(", new: "replayHash(typ, ", count: count}
}

// overrideHash makes the fast path for keys of 64 bits, which has its hash function inline, agree with replayHash.
func overrideHash(anchor string, count int) patch {
	p := after("internal/runtime/maps/runtime_fast64.go", anchor, `
		if replayHasAddress(typ.Key) {
			hash = m.seed
		}`)
	p.count = count
	return p
}

// upsetPatches add the points at which a goroutine can be overtaken; see _added/runtime/replay_upsets.go.
var upsetPatches = []patch{
	pointAfter("sync/mutex.go", "func (m *Mutex) Lock() {"),
	pointAfter("sync/mutex.go", "m.mu.Unlock()"),
	pointAfter("sync/rwmutex.go", "func (rw *RWMutex) Lock() {"),
	pointAfter("sync/rwmutex.go", "func (rw *RWMutex) RLock() {"),
	pointAfter("runtime/chan.go", "func chansend1(c *hchan, elem unsafe.Pointer) {"),
	pointAfter("runtime/chan.go", "func chanrecv1(c *hchan, elem unsafe.Pointer) {"),
	pointAfter("runtime/chan.go", "func chanrecv2(c *hchan, elem unsafe.Pointer) (received bool) {"),
	pointAfter("runtime/chan.go", "func selectnbsend(c *hchan, elem unsafe.Pointer) (selected bool) {"),
	pointAfter("runtime/chan.go", "func selectnbrecv(elem unsafe.Pointer, c *hchan) (selected, received bool) {"),
	pointAfter("runtime/select.go",
		"func selectgo(cas0 *scase, order0 *uint16, pc0 *uintptr, nsends, nrecvs int, block bool) (int, bool) {"),
}

func pointAfter(file, anchor string) patch {
	return after(file, anchor, "replayPoint()")
}

// boundaryPatches end a test that depends on the world outside its process; see _added/runtime/replay_boundary.go.
var boundaryPatches = []patch{
	before("runtime/proc.go", "close(mainInitDoneChan)", "replayInitialized = true"),
	before("net/sock_posix.go", "s, err := sysSocket(family, sotype, proto)", `replayUncovered("opens a socket")`),
	before("os/exec.go", "return startProcess(name, argv, attr)", `replayUncovered("starts a process")`),
}
