package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"time"
)

// Writes on one connection until the input ends, and then prints the seconds of the longest pause.
func bystander() {
	client := connectEtcd(leader, "app")
	put := func(limited context.Context) error {
		_, err := client.Put(limited, "/registry/bystander", "")
		return err
	}
	succeeds(put(ctx))
	all := outcomes{lastSuccess: time.Now()}
	every(retryPause, func() { all.attempt(put) })
	fmt.Println("connected")
	_, _ = stdin.ReadString('\n') // returns at the end of the input
	fmt.Println(all.longestPause())
}

// The bystander is a process of its own, so that the busy scheduler of this program does not delay its writes.
func startBystander() (stop func() float64) {
	process := exec.Command(must(os.Executable()), "-members", *members, "-name", *clusterName, "bystander")
	process.Stderr = os.Stderr
	input, output := must(process.StdinPipe()), bufio.NewReader(must(process.StdoutPipe()))
	succeeds(process.Start())
	must(output.ReadString('\n'))
	return func() (longestPauseS float64) {
		succeeds(input.Close())
		must(fmt.Fscanln(output, &longestPauseS))
		succeeds(process.Wait())
		return longestPauseS
	}
}
