package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	blockingDeadline = 330 * time.Second // above the default wait of a blocking query, with its jitter
	renewalRetry     = time.Second
)

var token = flag.String("token", "", "of the holders at an agent")

type agentAnswer struct {
	status int
	index  string
	body   []byte
}

// Asks the agent of this machine. Every status but 200 is an error.
func askAgent(method, route, body string, deadline time.Duration) (agentAnswer, error) {
	request := must(http.NewRequest(method, fmt.Sprint("http://127.0.0.1:", consulPort, "/v1/", route),
		strings.NewReader(body)))
	request.Header.Set("X-Consul-Token", *token)
	response, err := (&http.Client{Timeout: deadline}).Do(request)
	if err != nil {
		return agentAnswer{}, err
	}
	defer response.Body.Close()
	answer := agentAnswer{status: response.StatusCode, index: response.Header.Get("X-Consul-Index")}
	answer.body, err = io.ReadAll(response.Body)
	if err == nil && answer.status != http.StatusOK {
		err = fmt.Errorf("status %d: %s", answer.status, answer.body)
	}
	return answer, err
}

// Renews at half the TTL, and returns when the cluster no longer knows the session.
func renewSession(id string) {
	for pause := *sessionTTL / 2; ; {
		time.Sleep(pause)
		answer, err := askAgent("PUT", "session/renew/"+id, "", writeDeadline)
		if answer.status == http.StatusNotFound {
			return
		}
		if pause = *sessionTTL / 2; err != nil {
			pause = renewalRetry
		}
	}
}

func (h holder) holdSessions() {
	for ; ; time.Sleep(retryPause) {
		answer, err := askAgent("PUT", "session/create", fmt.Sprintf(`{"TTL": "%s"}`, *sessionTTL), writeDeadline)
		if err != nil {
			continue
		}
		var session struct{ ID string }
		succeeds(json.Unmarshal(answer.body, &session))
		h.say("held")
		renewSession(session.ID)
		h.say("lost")
	}
}

func (h holder) followEntry(route string) {
	for index := "0"; ; {
		answer, err := askAgent("GET", route+"?index="+index, "", blockingDeadline)
		if err != nil {
			time.Sleep(retryPause)
		} else if answer.index != index {
			index = answer.index
			h.say("saw")
		}
	}
}

func agentHolder(h holder) {
	route := "kv/shop/" + string(h)
	go h.holdSessions()
	go h.followEntry(route)
	h.writeOn(func() error {
		_, err := askAgent("PUT", route, newValue(holderValueBytes), writeDeadline)
		return err
	})
}
