package raftfix

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// pipeline sends entries to one member without waiting for each answer.
//
// It reads the answers from raft's pipeline even if raft does not. Raft stops
// reading after the first refusal, and notices only after sending another entry.
// But its own pipeline cannot send that entry before an earlier answer was read. So
// one refusal at the wrong moment could block a member for as long as the leader
// led, and keep the leader from stopping.
type pipeline struct {
	raft.AppendPipeline
	wrap    func(raft.RPCHeader) raft.RPCHeader
	answers chan raft.AppendFuture
	stop    chan struct{}
	end     sync.Once
	running sync.WaitGroup

	all       *Pipelines
	committed chan struct{}
	appended  chan struct{}
	refused   atomic.Bool // a request has failed, so all later ones will

	syncs  atomic.Int32  // unanswered requests with entries, each of which costs the member a sync
	synced chan struct{} // signals that one was answered

	// sending admits one sender, as raft's pipeline requires. It is held while the network
	// blocks, and waiting for a mutex would stop the fake clock of testing/synctest.
	sending   chan struct{}
	following raft.AppendEntriesRequest // continues the last request; zero if that is unknown
	sentEarly uint64                    // the last index that pushEarly has sent
}

// Open returns a pipeline that always reads the answers of p, and pushes commits and backlogs. wrap
// rewrites the header of each request.
func (ps *Pipelines) Open(p raft.AppendPipeline, to raft.ServerID, wrap func(raft.RPCHeader) raft.RPCHeader) raft.AppendPipeline {
	out := &pipeline{
		AppendPipeline: p, wrap: wrap, answers: make(chan raft.AppendFuture), stop: make(chan struct{}),
		all: ps, committed: make(chan struct{}, 1), appended: make(chan struct{}, 1), sending: make(chan struct{}, 1),
		synced: make(chan struct{}, 1),
	}
	ps.add(out, to)
	out.running.Go(out.collect)
	out.running.Go(out.announce)
	return out
}

// collect passes answers on. Only few of them can be waiting, because raft notices
// between two entries that it has stopped reading.
func (p *pipeline) collect() {
	var waiting []raft.AppendFuture
	in := p.AppendPipeline.Consumer()
	for {
		var out chan raft.AppendFuture
		var first raft.AppendFuture
		var stored <-chan struct{}
		if len(waiting) > 0 {
			first = waiting[0]
			stored = p.all.withheldUntil(first)
			if stored == nil {
				out = p.answers
			}
		}
		select {
		case <-stored:
		case answer := <-in:
			if !answer.Response().Success {
				p.refused.Store(true)
			}
			if len(answer.Request().Entries) > 0 {
				p.syncs.Add(-1)
				signal(p.synced)
			}
			waiting = append(waiting, answer)
		case out <- first:
			waiting = waiting[1:]
		case <-p.stop:
			return
		}
	}
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.sending <- struct{}{}
	defer func() { <-p.sending }()
	if s := p.all.source.Load(); s != nil && len(args.Entries) == MaxAppendEntries {
		return p.pushBacklog(s, args, resp)
	}
	return p.sendRest(args, resp)
}

// send requires sending.
func (p *pipeline) send(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.following = after(args)
	a := *args
	a.RPCHeader = p.wrap(a.RPCHeader)
	future, err := p.AppendPipeline.AppendEntries(&a, resp)
	if err == nil && len(a.Entries) > 0 {
		p.syncs.Add(1)
		p.awaitSyncs()
	}
	return future, err
}

// maxSyncs limits the unanswered requests with entries. A third would queue one more sync at a member
// with a slow disk, and make writes 40 % slower. The price is paid with distant members, where a
// write under load takes about 1.4 round trips instead of 1.3.
const maxSyncs = 2

// awaitSyncs returns when another request with entries may be sent. A sender waits after its request
// instead of before the next, so that the next one includes the entries that arrive meanwhile.
func (p *pipeline) awaitSyncs() {
	for p.syncs.Load() >= maxSyncs {
		select {
		case <-p.synced:
		case <-p.stop:
			return
		}
	}
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.all.remove(p)
	err := p.AppendPipeline.Close()
	p.end.Do(func() { close(p.stop) })
	p.running.Wait()
	return err
}
