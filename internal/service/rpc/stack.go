package rpc

// checkStack is the stack that a check on a deep schema needs.
const checkStack = 12 << 10

// growStack grows the goroutine's stack in one step, while it has few frames to copy. Under
// overload most calls run in a new goroutine, and would spend a fifth of their time on that.
// Pass 0: the argument only keeps the compiler from removing the frame.
//
//go:noinline
func growStack(i int) byte {
	if i == 0 {
		return 0
	}
	var frame [checkStack]byte
	frame[i] = 1
	return frame[i/2]
}
