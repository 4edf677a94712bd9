package cursor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyWaitingForSegmentsMakesAReadLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := &View{ctx: t.Context(), options: Options{ColdWithin: time.Second}}
		ctx := v.coldContext()
		<-time.After(time.Minute)
		if ctx.Err() != nil || v.explain(context.Canceled) != context.Canceled {
			t.Fatal("the limit has ended a read that never waited")
		}
		if <-ctx.Done(); v.explain(ctx.Err()) != ErrLarge {
			t.Errorf("after the wait: %v, want ErrLarge", v.explain(ctx.Err()))
		}
	})
}
