// As much of gRPC over HTTP/2 as etcd's Go client needs. The gRPC library would use more CPU time than a fast store.
package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"net"
	"sync"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	bufferBytes   = 256 << 10
	frameBytes    = 16 << 10 // the client accepts no larger ones
	defaultWindow = 65535
	receiveWindow = 1 << 30
	prefixBytes   = 5 // of a gRPC message
)

var (
	headers  = []hpack.HeaderField{{Name: ":status", Value: "200"}, {Name: "content-type", Value: "application/grpc"}}
	trailers = []hpack.HeaderField{{Name: "grpc-status", Value: "0"}}
)

// pieces are sent one after another, without being joined first.
type pieces [][]byte

func (p pieces) size() (size int) {
	for _, piece := range p {
		size += len(piece)
	}
	return size
}

func message(parts ...[]byte) pieces {
	return append(pieces{binary.BigEndian.AppendUint32(make([]byte, 1, prefixBytes), uint32(pieces(parts).size()))}, parts...)
}

type stream struct {
	*connection
	id       uint32
	method   method
	request  []byte
	response pieces // what is not sent yet
	credit   int    // its window, less the initial one
	started  bool
}

type connection struct {
	sync.Mutex
	output                *bufio.Writer
	framer                *http2.Framer
	encoder               *hpack.Encoder
	block                 bytes.Buffer // the encoder's output
	streams               map[uint32]*stream
	waiting               []*stream // for their window
	window, initialWindow int
	received              uint32
}

func (s *stream) writeFields(fields []hpack.HeaderField, last bool) {
	s.block.Reset()
	for _, field := range fields {
		s.encoder.WriteField(field)
	}
	s.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: s.id, BlockFragment: s.block.Bytes(), EndHeaders: true, EndStream: last})
}

func least(first int, others ...int) int {
	for _, other := range others {
		if other < first {
			first = other
		}
	}
	return first
}

// write sends what the windows allow, and tells whether that was everything.
func (s *stream) write() bool {
	for left := s.response.size(); left > 0; {
		size := least(left, frameBytes, s.window, s.initialWindow+s.credit)
		if size <= 0 {
			return false
		}
		left, s.window, s.credit = left-size, s.window-size, s.credit-size
		header := append(s.output.AvailableBuffer(), 0, byte(size>>8), byte(size), byte(http2.FrameData), 0)
		s.output.Write(binary.BigEndian.AppendUint32(header, s.id))
		for size > 0 {
			part := least(size, len(s.response[0]))
			s.output.Write(s.response[0][:part])
			if size, s.response[0] = size-part, s.response[0][part:]; len(s.response[0]) == 0 {
				s.response = s.response[1:]
			}
		}
	}
	if !s.method.streams {
		s.writeFields(trailers, true)
		delete(s.streams, s.id)
	}
	return true
}

func (s *stream) respond() {
	if !s.started {
		s.started = true
		s.writeFields(headers, false)
	}
	s.waiting = append(s.waiting, s)
}

// flush ignores errors, because the next read fails too.
func (c *connection) flush() {
	blocked := c.waiting[:0]
	for _, s := range c.waiting {
		if c.streams[s.id] != nil && !s.write() {
			blocked = append(blocked, s)
		}
	}
	c.waiting = blocked
	c.output.Flush()
}

func (s *stream) receive(data []byte) {
	for s.request = append(s.request, data...); len(s.request) >= prefixBytes; {
		end := prefixBytes + int(binary.BigEndian.Uint32(s.request[1:]))
		if len(s.request) < end {
			return
		}
		request := s.request[prefixBytes:end]
		s.request, s.response = s.request[end:], append(s.response, s.method.respond(request)...)
		if s.method.writes {
			entries <- entry{request, s}
		} else {
			s.respond()
		}
	}
}

func (c *connection) handle(frame http2.Frame) {
	s := c.streams[frame.Header().StreamID]
	switch frame := frame.(type) {
	case *http2.DataFrame:
		if c.received += frame.Length; c.received > receiveWindow/2 {
			c.framer.WriteWindowUpdate(0, c.received)
			c.received = 0
		}
		if s != nil {
			s.receive(frame.Data())
		}
	case *http2.WindowUpdateFrame:
		if frame.StreamID == 0 {
			c.window += int(frame.Increment)
		} else if s != nil {
			s.credit += int(frame.Increment)
		}
	case *http2.SettingsFrame:
		if window, found := frame.Value(http2.SettingInitialWindowSize); found {
			c.initialWindow = int(window)
		}
		if !frame.IsAck() {
			c.framer.WriteSettingsAck()
		}
	case *http2.PingFrame:
		c.framer.WritePing(true, frame.Data)
	case *http2.RSTStreamFrame:
		delete(c.streams, frame.StreamID)
	}
}

func serve(socket net.Conn) {
	defer socket.Close()
	input := bufio.NewReaderSize(socket, bufferBytes)
	c := &connection{output: bufio.NewWriterSize(socket, bufferBytes), streams: map[uint32]*stream{},
		window: defaultWindow, initialWindow: defaultWindow}
	c.framer, c.encoder = http2.NewFramer(c.output, input), hpack.NewEncoder(&c.block)
	c.framer.SetReuseFrames()
	c.framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: receiveWindow})
	c.framer.WriteWindowUpdate(0, receiveWindow)
	c.flush()
	var path string
	decoder := hpack.NewDecoder(4096, func(field hpack.HeaderField) {
		if field.Name == ":path" {
			path = field.Value
		}
	})
	input.Discard(len(http2.ClientPreface))
	for {
		frame, err := c.framer.ReadFrame()
		if err != nil {
			return
		}
		c.Lock()
		if opening, opens := frame.(*http2.HeadersFrame); opens {
			must(decoder.Write(opening.HeaderBlockFragment()))
			check(decoder.Close())
			c.streams[opening.StreamID] = &stream{connection: c, id: opening.StreamID, method: methods[path]}
		}
		if c.handle(frame); input.Buffered() == 0 {
			c.flush()
		}
		c.Unlock()
	}
}
