package runtime

// Of the goroutines in the bubble, Go's scheduler knows only the one that holds the baton. The other runnable ones wait
// in the queues below. The baton moves when its holder blocks, yields or ends. It does not move for preemption, system
// calls or the garbage collector, so none of those changes the order.
//
// There is one P, so this state needs no lock.
var replayBaton struct {
	holder  guintptr
	ready   replayQueue
	delayed replayQueue // goroutines that let all ready ones go first
}

// One pick in replayDelayedOdds takes a delayed goroutine although others are ready. Otherwise, a loop around Gosched
// that waits for a delayed goroutine would never end.
const replayDelayedOdds = 1024

// A replayQueue holds runnable goroutines. It is an array because the scheduler may not allocate.
type replayQueue struct {
	size       uint64
	goroutines [1 << 16]guintptr
}

func (q *replayQueue) add(gp *g) {
	if q.size == uint64(len(q.goroutines)) {
		throw("replay: too many runnable goroutines")
	}
	q.goroutines[q.size].set(gp)
	q.size++
}

// takeRandom removes and returns a goroutine, or returns nil if there is none.
func (q *replayQueue) takeRandom() *g {
	if q.size == 0 {
		return nil
	}
	i := replayScheduleRand.below(q.size)
	gp := q.goroutines[i].ptr()
	q.size--
	q.goroutines[i] = q.goroutines[q.size]
	return gp
}

// takeNewest removes and returns the goroutine that was added last, or returns nil if there is none.
func (q *replayQueue) takeNewest() *g {
	if q.size == 0 {
		return nil
	}
	q.size--
	return q.goroutines[q.size].ptr()
}

// replayBegin gives the baton to the root goroutine of a new bubble.
func replayBegin(root *g) {
	if replayTrace.inBubble {
		replayUncovered("runs two bubbles at once")
	}
	replayTrace.inBubble = true
	replayBaton.holder.set(root)
}

// replayEnd is called by the root goroutine when its bubble has ended.
func replayEnd() {
	replayPrintTrace()
	replayTrace.inBubble = false
	replayBaton.holder = 0
}

func replayHolds(gp *g) bool {
	return gp == replayBaton.holder.ptr()
}

// replayAdmit is told that gp has become runnable. It returns the goroutine for Go's run queue, or nil.
func replayAdmit(gp *g) *g {
	if gp.bubble == nil || replayHolds(gp) {
		return gp
	}
	replayBaton.ready.add(gp)
	if replayBaton.holder != 0 {
		return nil
	}
	return replayPick()
}

// replayPick gives the baton to a runnable goroutine and returns that, or nil if there is none.
func replayPick() *g {
	b := &replayBaton
	queue := &b.ready
	if b.ready.size == 0 {
		queue = &b.delayed
	} else if b.delayed.size > 0 && replayScheduleRand.oneIn(replayDelayedOdds) {
		queue = &b.delayed
	}
	var gp *g
	if queue == &b.delayed && replaySettings.nested {
		// A delay then outlasts all later ones, so a goroutine can be overtaken by a long chain of work.
		gp = queue.takeNewest()
	} else {
		gp = queue.takeRandom()
	}
	b.holder.set(gp)
	if gp != nil {
		replayRecordStep(gp)
	}
	return gp
}

// replayRelease passes the baton on if gp holds it.
func replayRelease(gp *g) {
	if !replayHolds(gp) {
		return
	}
	next := replayPick()
	if next != nil {
		runqput(getg().m.p.ptr(), next, true)
	}
}

// replayParked is told that gp has blocked.
func replayParked(gp *g) {
	if gp.bubble == nil {
		// The garbage collector takes a goroutine out of its bubble while that works for it.
		return
	}
	if gp.waitreason == waitReasonSemacquire {
		// It waits for the runtime, for example to stop the world, and not for the program.
		return
	}
	if readgstatus(gp)&^_Gscan != _Gwaiting {
		// It was the last to block in synctest.Wait, which has woken it again.
		return
	}
	replayRelease(gp)
}

// replayYield puts the holder of the baton in a queue, and runs another goroutine. It does not return.
func replayYield(gp *g, queue *replayQueue) {
	casgstatus(gp, _Grunning, _Grunnable)
	dropg()
	queue.add(gp)
	replayRelease(gp)
	schedule()
}

// replayDelay lets all ready goroutines go before gp.
func replayDelay(gp *g) {
	replayYield(gp, &replayBaton.delayed)
}
