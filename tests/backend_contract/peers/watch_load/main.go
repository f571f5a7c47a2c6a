// Emulates the health subscriptions of many Consul client agents. Each has its own source address and its own
// connection to a server's RPC port, where it calls subscribe.StateChangeSubscription/Subscribe.
//
//	watch_load SERVICE INSTANCES WATCHERS ADDRESS...
//
// It prints "ready" when every watcher has received INSTANCES instances. Change N is an event that contains
// "change-N;", starting at 1. When all watchers have it, it prints "seen" and the Unix times in nanoseconds at which
// half, 99 % and all of them had it. It exits with 1 if a stream ends, and with 0 when its standard input is closed.
package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/encoding/protowire"
)

const (
	grpcProtocol    = "\x08" // the first byte on the RPC port
	window          = 1 << 30
	initialWindow   = 65535
	messageHeader   = 5
	concurrentStart = 64

	// Fields of an event.
	endOfSnapshot, batch, serviceHealth = 2, 4, 10
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func field(number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
}

// eachField passes the content of length-delimited fields, and nil for others.
func eachField(message []byte, visit func(protowire.Number, []byte)) {
	for len(message) > 0 {
		number, kind, size := protowire.ConsumeField(message)
		check(protowire.ParseError(size))
		var content []byte
		if kind == protowire.BytesType {
			content, _ = protowire.ConsumeBytes(message[protowire.SizeTag(number):])
		}
		visit(number, content)
		message = message[size:]
	}
}

type subscription struct {
	framer   *http2.Framer
	received []byte
}

// The windows are large enough for a whole run.
func subscribe(watcher int, address, service string) *subscription {
	source := net.IPv4(127, 100, byte(watcher/250), byte(watcher%250+1))
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: source}, Timeout: time.Minute, KeepAlive: -1}
	connection := must(dialer.Dial("tcp", address))
	must(io.WriteString(connection, grpcProtocol+http2.ClientPreface))
	framer := http2.NewFramer(connection, bufio.NewReader(connection))
	framer.SetReuseFrames()
	check(framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: window}))
	check(framer.WriteWindowUpdate(0, window-initialWindow))

	var head bytes.Buffer
	encoder := hpack.NewEncoder(&head)
	for _, pair := range [][2]string{{":method", "POST"}, {":scheme", "http"}, {":authority", address},
		{":path", "/subscribe.StateChangeSubscription/Subscribe"}, {"content-type", "application/grpc"}, {"te", "trailers"}} {
		check(encoder.WriteField(hpack.HeaderField{Name: pair[0], Value: pair[1]}))
	}
	check(framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: head.Bytes(), EndHeaders: true}))
	healthTopic := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), 1)
	request := slices.Concat(healthTopic, field(5, []byte("dc1")), field(10, field(1, []byte(service))))
	check(framer.WriteData(1, true, append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(request))), request...)))
	return &subscription{framer: framer}
}

func (s *subscription) nextEvent() []byte {
	for {
		if len(s.received) >= messageHeader {
			if end := messageHeader + int(binary.BigEndian.Uint32(s.received[1:])); len(s.received) >= end {
				event := s.received[messageHeader:end]
				s.received = s.received[end:]
				return event
			}
		}
		switch frame := must(s.framer.ReadFrame()).(type) {
		case *http2.DataFrame:
			s.received = append(s.received, frame.Data()...)
		case *http2.SettingsFrame:
			if !frame.IsAck() {
				check(s.framer.WriteSettingsAck())
			}
		case *http2.PingFrame:
			check(s.framer.WritePing(true, frame.Data))
		case *http2.HeadersFrame:
			if frame.StreamEnded() {
				log.Fatalf("the subscription has ended: %v", must(hpack.NewDecoder(4096, nil).DecodeFull(frame.HeaderBlockFragment())))
			}
		case *http2.RSTStreamFrame, *http2.GoAwayFrame:
			log.Fatalf("the subscription has ended: %v", frame)
		}
	}
}

// readSnapshot returns the number of instances.
func (s *subscription) readSnapshot() (instances int) {
	complete := false
	var visit func(protowire.Number, []byte)
	visit = func(number protowire.Number, content []byte) {
		switch number {
		case endOfSnapshot:
			complete = true
		case batch:
			eachField(content, func(_ protowire.Number, event []byte) { eachField(event, visit) })
		case serviceHealth:
			instances++
		}
	}
	for !complete {
		eachField(s.nextEvent(), visit)
	}
	s.received = slices.Clone(s.received)
	return instances
}

func main() {
	if len(os.Args) < 5 {
		log.Fatal("usage: watch_load SERVICE INSTANCES WATCHERS ADDRESS...")
	}
	service, instances, watchers := os.Args[1], must(strconv.Atoi(os.Args[2])), must(strconv.Atoi(os.Args[3]))
	servers := os.Args[4:]
	for _, address := range servers {
		if !must(netip.ParseAddrPort(address)).Addr().IsLoopback() {
			log.Fatal("the addresses must be on loopback")
		}
	}
	go func() {
		must(io.Copy(io.Discard, os.Stdin))
		os.Exit(0)
	}()

	arrivals := make(chan int64, watchers)
	starting := make(chan struct{}, concurrentStart)
	var ready sync.WaitGroup
	ready.Add(watchers)
	for watcher := range watchers {
		starting <- struct{}{}
		go func() {
			stream := subscribe(watcher, servers[watcher%len(servers)], service)
			if count := stream.readSnapshot(); count != instances {
				log.Fatalf("a watcher got %d instances instead of %d", count, instances)
			}
			<-starting
			ready.Done()
			for change := 1; ; change++ {
				for mark := fmt.Appendf(nil, "change-%d;", change); !bytes.Contains(stream.nextEvent(), mark); {
				}
				arrivals <- time.Now().UnixNano()
			}
		}()
	}
	ready.Wait()
	fmt.Println("ready")
	for times := make([]int64, watchers); ; {
		for at := range times {
			times[at] = <-arrivals
		}
		slices.Sort(times)
		fmt.Println("seen", times[watchers/2], times[watchers*99/100], times[watchers-1])
	}
}
