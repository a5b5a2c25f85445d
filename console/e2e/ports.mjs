// Ports for servers that have to know theirs before they start.
import { createServer } from 'node:net'

// Below the ports that systems give to connections, which could take one while its server is down.
let nextPort = 24_000 + process.pid % 80 * 100

/** free returns a port that nothing listens on. */
export function free() {
  const port = nextPort++
  return new Promise((resolve, reject) => {
    const s = createServer().once('error', (e) => e.code === 'EADDRINUSE' ? resolve(free()) : reject(e))
    s.listen(port, '127.0.0.1', () => s.close(() => resolve(port)))
  })
}
