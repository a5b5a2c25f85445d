package unread

import (
	"net"

	"golang.org/x/sys/unix"
)

// maxUnsent is how many bytes may wait in a socket, besides those that the client has room for.
const maxUnsent = 128 << 10

// ExposeProgress makes the writes to a connection follow its client's reads. Otherwise Linux buffers
// megabytes, and wakes a writer only when a third of them is gone, so a slow client seems to pause.
func ExposeProgress(conn net.Conn) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	// The connection also works without the option.
	_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent) })
}
