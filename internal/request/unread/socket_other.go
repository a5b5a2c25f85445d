//go:build !linux

package unread

import "net"

// ExposeProgress is needed only for the large socket buffers of Linux.
func ExposeProgress(net.Conn) {}
