// The loads of `./dev bench deployed`. Each load checks its answers, and ends the program at the first wrong answer.
//
// A load consists of phases. It prints a line of JSON before and after each phase, and then waits for a line of input,
// so that bench/_deployed_load.py can read the CPU time and the memory of the servers at these moments.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"time"
)

var (
	ctx   = context.Background()
	stdin = bufio.NewReader(os.Stdin)
)

// The results of a phase. "ops" is the number of its operations.
type figures map[string]any

func check(ok bool, format string, args ...any) {
	if !ok {
		fmt.Fprintf(os.Stderr, "wrong answer: "+format+"\n", args...)
		os.Exit(1)
	}
}

func succeeds(err error) {
	if err != nil {
		check(false, "%v\n%s", err, debug.Stack())
	}
}

func must[T any](value T, err error) T {
	succeeds(err)
	return value
}

// Sends a line to the script, and returns the script's answer after the script has acted.
func tell(line figures) string {
	fmt.Println(string(must(json.Marshal(line))))
	return strings.TrimSpace(must(stdin.ReadString('\n')))
}

// Measures `work`. The script takes the medians of all phases with the same name.
func phase(name string, work func() figures) {
	tell(figures{"begin": name})
	began := time.Now()
	result := work()
	result["end"], result["seconds"] = name, time.Since(began).Seconds()
	tell(result)
}

func main() {
	flag.Parse()
	debug.SetGCPercent(300) // leaves more of the shared cores to the servers
	loads := map[string]func(){
		"secure-etcd": secureEtcd, "kubernetes": kubernetes, "pages": pages, "locks": locks, "znodes": znodes,
		"registry": registry, "storm": storm, "overload": overload, "reconnects": reconnects, "bystander": bystander,
		"etcd-holders":  func() { startHolders(etcdHolder) },
		"agent-holders": func() { startHolders(agentHolder) },
	}
	load, known := loads[flag.Arg(0)]
	if !known {
		fmt.Fprintln(os.Stderr, "unknown load; run ./dev bench deployed")
		os.Exit(2)
	}
	load()
}
