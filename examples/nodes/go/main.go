// The kafka workload, with each log as one value in lin-kv.
//
// With --bug, a node overwrites the log that it read, so two messages can get the same offset.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"log"
	"os"
	"sync"
)

const preconditionFailed = 22

type object = map[string]any

type message struct {
	Src  string
	Body struct {
		Type      string
		MsgID     int    `json:"msg_id"`
		InReplyTo int    `json:"in_reply_to"`
		NodeID    string `json:"node_id"`
		Key       string
		Keys      []string
		Msg       int
		Offsets   map[string]int
		Value     []int
		Code      int
	}
}

var (
	hasBug  = flag.Bool("bug", false, "append without compare-and-set")
	mutex   sync.Mutex
	me      string
	nextID  int
	pending = map[int]chan message{}
	output  = json.NewEncoder(os.Stdout)
)

func send(dest string, body object) {
	mutex.Lock()
	defer mutex.Unlock()
	if err := output.Encode(object{"src": me, "dest": dest, "body": body}); err != nil {
		log.Fatal(err)
	}
}

func callStore(body object) message {
	response := make(chan message, 1)
	mutex.Lock()
	nextID++
	body["msg_id"], pending[nextID] = nextID, response
	mutex.Unlock()
	send("lin-kv", body)
	return <-response
}

func load(key string) []int {
	return callStore(object{"type": "read", "key": key}).Body.Value
}

func appendMessage(key string, value int) (offset int) {
	for {
		old := load(key)
		extended := append(append([]int{}, old...), value)
		update := object{"type": "cas", "key": key, "from": old, "to": extended, "create_if_not_exists": true}
		if *hasBug {
			update = object{"type": "write", "key": key, "value": extended}
		}
		if callStore(update).Body.Code != preconditionFailed {
			return len(old)
		}
		log.Printf("conflict at offset %d of %s", len(old), key)
	}
}

func handle(request message) {
	body := request.Body
	response := object{"type": body.Type + "_ok", "in_reply_to": body.MsgID}
	switch body.Type {
	case "init":
		me = body.NodeID
	case "send":
		response["offset"] = appendMessage("log "+body.Key, body.Msg)
	case "poll":
		records := map[string][][2]int{}
		for key, start := range body.Offsets {
			for offset, value := range load("log " + key) {
				if offset >= start {
					records[key] = append(records[key], [2]int{offset, value})
				}
			}
		}
		response["msgs"] = records
	case "commit_offsets":
		for key, offset := range body.Offsets {
			callStore(object{"type": "write", "key": "committed " + key, "value": []int{offset}})
		}
	case "list_committed_offsets":
		offsets := map[string]int{}
		for _, key := range body.Keys {
			if committed := load("committed " + key); committed != nil {
				offsets[key] = committed[0]
			}
		}
		response["offsets"] = offsets
	}
	send(request.Src, response)
}

func main() {
	flag.Parse()
	input := json.NewDecoder(bufio.NewReader(os.Stdin))
	for input.More() {
		var received message
		if err := input.Decode(&received); err != nil {
			log.Fatal(err)
		}
		if id := received.Body.InReplyTo; id != 0 {
			mutex.Lock()
			pending[id] <- received
			delete(pending, id)
			mutex.Unlock()
		} else {
			go handle(received)
		}
	}
}
