package fragment

// Compiled plans are cached by their ids. Each keeps the executions that are idle, with their cursors and buffers.

import (
	"container/list"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/result"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

const (
	// expansion estimates the size of a decoded plan, and that of each execution, from the size of the encoded plan.
	expansion = 4
	// executionBytes is added for the buffers that an idle execution keeps.
	executionBytes = 32 << 10
	// idleMax bounds the idle executions of one plan. Short plans rarely wait, so few run at a time.
	idleMax = 16
	// idlePolicyBytesMax bounds the encoded policies of an idle execution. It keeps them, and their compiled form, without
	// being charged for them.
	idlePolicyBytesMax = 4 << 10
)

// compiled is a plan that is ready to run.
type compiled struct {
	id     string
	plan   *tree.Plan
	layout *result.Layout
	// unitBytes is the estimated size of the plan, and of each of its executions.
	unitBytes int64

	// idle and element are guarded by the cache. element is nil while the plan is not cached.
	idle    []*execution
	element *list.Element
}

// cache evicts the plans that were used least recently. It is safe for concurrent use.
type cache struct {
	bytesMax int64

	mu    sync.Mutex
	plans map[string]*compiled
	// recent lists the plans, the last one used first.
	recent list.List
	bytes  int64
}

// take returns a cached plan and one of its idle executions. Either may be nil.
func (c *cache) take(id []byte) (p *compiled, x *execution) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p = c.plans[string(id)]; p == nil {
		return nil, nil
	}
	c.recent.MoveToFront(p.element)
	if n := len(p.idle) - 1; n >= 0 {
		x, p.idle[n], p.idle = p.idle[n], nil, p.idle[:n]
		c.bytes -= p.unitBytes
	}
	return p, x
}

// add caches a plan, unless another request has just done so or the plan would displace most others.
func (c *cache) add(p *compiled) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.plans[p.id] != nil || p.unitBytes > c.bytesMax/4 {
		return
	}
	c.plans[p.id], p.element = p, c.recent.PushFront(p)
	c.grow(p.unitBytes)
}

// put keeps an execution for the next request, unless its policies are large.
func (c *cache) put(x *execution) {
	policyBytes := 0
	for i := range x.view.Partitions {
		if policy := x.view.Partitions[i].Condition; policy != nil {
			policyBytes += proto.Size(policy)
		}
	}
	if policyBytes > idlePolicyBytesMax {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := x.compiled; p.element != nil && len(p.idle) < idleMax {
		p.idle = append(p.idle, x)
		c.grow(p.unitBytes)
	}
}

func (c *cache) grow(bytes int64) {
	for c.bytes += bytes; c.bytes > c.bytesMax; {
		c.evictOldest()
	}
}

func (c *cache) evictOldest() {
	p := c.recent.Remove(c.recent.Back()).(*compiled)
	delete(c.plans, p.id)
	c.bytes -= p.unitBytes * int64(1+len(p.idle))
	p.element, p.idle = nil, nil
}

func (c *cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.plans) > 0 {
		c.evictOldest()
	}
}

func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}
