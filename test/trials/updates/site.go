// A site that dies at its stop signal, so that it finishes nothing that is still running then. Each answer names the
// pod, and how many requests its connection has had.
package main

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

const sickFile = "/sick"

type countKey struct{}

func main() {
	if len(os.Args) > 1 {
		if _, err := os.Stat(sickFile); err == nil {
			os.Exit(1)
		}
		return
	}
	http.HandleFunc("/", answer)
	http.HandleFunc("/socket", echo)
	http.HandleFunc("/sicken", func(w http.ResponseWriter, r *http.Request) {
		os.WriteFile(sickFile, nil, 0o644)
		answer(w, r)
	})
	server := http.Server{Addr: ":8080", ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, countKey{}, new(int))
	}}
	panic(server.ListenAndServe())
}

// answer waits for ?before= until it sends its headers, and for ?after= until it sends the body.
func answer(w http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	count := r.Context().Value(countKey{}).(*int)
	*count++
	before, _ := time.ParseDuration(r.FormValue("before"))
	time.Sleep(before)
	if after, err := time.ParseDuration(r.FormValue("after")); err == nil {
		w.(http.Flusher).Flush()
		time.Sleep(after)
	}
	pod, _ := os.Hostname()
	fmt.Fprintln(w, pod, *count)
}

// echo returns each short WebSocket frame, including the one that closes the socket.
func echo(w http.ResponseWriter, r *http.Request) {
	conn, stream, err := w.(http.Hijacker).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	sum := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
		"Sec-WebSocket-Accept: %s\r\n\r\n", base64.StdEncoding.EncodeToString(sum[:]))
	const closing = 0x88
	for head := make([]byte, 6); head[0] != closing; {
		if _, err := io.ReadFull(stream, head); err != nil {
			return
		}
		payload := make([]byte, head[1]&0x7f)
		io.ReadFull(stream, payload)
		for at := range payload {
			payload[at] ^= head[2+at%4]
		}
		conn.Write(append([]byte{head[0], byte(len(payload))}, payload...))
	}
}
