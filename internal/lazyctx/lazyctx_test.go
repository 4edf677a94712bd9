package lazyctx

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestEveryEndReachesChildrenWithItsCause(t *testing.T) {
	errLate, errParent := errors.New("late"), errors.New("parent")
	for _, waited := range []bool{false, true} {
		for _, want := range []error{errLate, errParent, context.Canceled} {
			synctest.Test(t, func(t *testing.T) {
				parent, cancelParent := context.WithCancelCause(t.Context())
				defer cancelParent(nil)
				timed := WithTimeoutCause(parent, time.Minute, errLate)
				defer timed.Cancel()
				inner := WithCancel(timed)
				defer inner.Cancel()
				if waited {
					inner.Done()
				}
				if deadline, ok := inner.Deadline(); inner.Err() != nil || !ok || time.Until(deadline) != time.Minute {
					t.Fatalf("a new context has the error %v and the deadline %v", inner.Err(), deadline)
				}
				switch want {
				case errLate:
					<-time.After(2 * time.Minute)
				case errParent:
					cancelParent(errParent)
				default:
					timed.Cancel()
				}
				got := context.Cause(inner)
				child, cancel := context.WithCancel(inner)
				defer cancel()
				<-child.Done()
				if !errors.Is(got, want) || !errors.Is(context.Cause(child), want) {
					t.Errorf("waited %v: the causes are %v and %v, want %v", waited, got, context.Cause(child), want)
				}
			})
		}
	}
}

func TestCancelLeavesTheParent(t *testing.T) {
	parent := WithCancel(t.Context())
	defer parent.Cancel()
	child := WithCancel(parent)
	child.Cancel()
	if child.Err() == nil || parent.Err() != nil {
		t.Errorf("child: %v, parent: %v", child.Err(), parent.Err())
	}
}
