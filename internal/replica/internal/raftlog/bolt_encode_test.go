package raftlog

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

func TestEncodingEqualsTheLibrary(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	nearPower := func(bits int) uint64 { return 1<<random.IntN(bits) + random.Uint64N(3) - 1 }
	var handle codec.MsgpackHandle
	library := codec.NewEncoderBytes(new([]byte), &handle)
	ordinary := 0
	for i := range 5000 {
		e := &raft.Log{
			Index: nearPower(64), Term: nearPower(64), Type: raft.LogType(nearPower(8)),
			AppendedAt: time.Unix(int64(nearPower(37))-2, int64(nearPower(30))),
			Data:       bytes.Repeat([]byte{byte(i)}, int(nearPower(17))), Extensions: make([]byte, nearPower(6)),
		}
		if i%100 == 0 {
			e = &raft.Log{}
		}
		var want []byte
		if err := codec.NewEncoderBytes(&want, &handle).Encode(e); err != nil {
			t.Fatal(err)
		}
		if got, err := encodeEntry(library, e); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("got %.200q (%v), want %.200q", got, err, want)
		}
		if isOrdinary(e) {
			ordinary++
		}
	}
	if ordinary < 2500 {
		t.Errorf("only %d entries were encoded without the library", ordinary)
	}
}
