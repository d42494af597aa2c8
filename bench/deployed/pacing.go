package main

import (
	"sync"
	"sync/atomic"
	"time"
)

// Calls `work` for each number below `n`, with `workers` calls at a time.
func each(n, workers int, work func(i int)) {
	var next atomic.Int64
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				work(i)
			}
		})
	}
	group.Wait()
}

// Calls `work` without pauses, and returns the number of calls.
func flatOut(span time.Duration, workers int, work func(worker int)) int64 {
	var calls atomic.Int64
	end := time.Now().Add(span)
	each(workers, workers, func(worker int) {
		for time.Now().Before(end) {
			work(worker)
			calls.Add(1)
		}
	})
	return calls.Load()
}

// Starts calls of `work` at a fixed rate, so that a slow server gets no fewer calls.
func paced(span time.Duration, perSecond int, work func()) {
	began := time.Now()
	each(int(span.Seconds())*perSecond, perSecond, func(i int) {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(perSecond))))
		work()
	})
}

// Repeats `work` in the background. `stop` waits for the running call, and returns the seconds of the longest call.
func every(pause time.Duration, work func()) (stop func() float64) {
	stopped := make(chan float64)
	go func() {
		longest := 0.0
		for {
			select {
			case stopped <- longest:
				return
			case <-time.After(pause):
				began := time.Now()
				work()
				longest = max(longest, time.Since(began).Seconds())
			}
		}
	}()
	return func() float64 { return <-stopped }
}

// Returns whether the condition became true within a minute.
func await(holds func() bool) bool {
	for end := time.Now().Add(time.Minute); !holds() && time.Now().Before(end); {
		time.Sleep(2 * time.Millisecond)
	}
	return holds()
}
