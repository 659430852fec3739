// Replay runs tests in fake time under a seeded scheduler, so that it finds rare races and can repeat them exactly. Run it
// from the root of the repository:
//
//	go run ./test/replay search  [-seed N] [-time 10m] [-runs N] [-run REGEXP] [PACKAGE...]
//	go run ./test/replay check   [-seed N] [-time 10m] [-runs N] [-run REGEXP] [PACKAGE...]
//	go run ./test/replay play    -seed N [-upsets N] [-steps] PACKAGE TEST
//	go run ./test/replay explain -seed N PACKAGE TEST
//
// A run is one test with one seed in a process of its own. The seed fixes the order of goroutines, all keys, and the
// inputs that STARLING_SEED and MODEL_SEEDS choose otherwise. It also chooses the upsets: places where a goroutine of the
// product uses a lock or a channel, and is held back. In the model it may also be stalled for up to a second of fake
// time, except in scripts that sleep for milliseconds. Package overlay has the scheduler.
//
// Search plays tests with consecutive seeds, in as many processes as there are processors, and prints a command for each
// failure. The default packages are the model, the stories and the client. Equal shares of the time go to each suite: the
// model's scripts, its pairs, its random histories, and each other argument.
//
// Check plays each run twice, with different pacing of the garbage collector, and compares the traces. If they differ,
// compare the output of two runs of "play -steps": the first difference follows the code that no seed controls.
//
// Play repeats a run and prints its output. It needs the same commit and the same release of Go. MODEL_TRACE, MODEL_LOG
// and MODEL_OUT are passed on, and like other logging do not change the run. A change to other code may.
//
// Explain bisects a failure to an upset with which the run fails, although it passes with only the earlier ones. That
// upset is often inside the race, but may also just lead to another schedule that has it. Search does the same for the
// first failure of each test, unless it would take more than two minutes.
//
// Tests that start no synctest bubble, open a socket or start a process are not covered. Neither are long tests. Search
// and check leave out a test once a run has shown that.
//
// Each command first compiles the tests and the standard library with the overlay, which takes minutes until Go's build
// cache has them. With -dir, the programs are kept and need not be linked again.
package main
