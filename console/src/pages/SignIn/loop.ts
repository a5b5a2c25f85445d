const key = 'pemba.continued'
const maxAttempts = 3
const period = 10_000 // milliseconds

/**
 * mayContinue counts an attempt of the sign-in page to continue by itself, and refuses after a few.
 * Servers that disagree about a session would otherwise send the tab back and forth.
 */
export function mayContinue(target: string, now = Date.now()): boolean {
  try {
    const last = JSON.parse(sessionStorage.getItem(key) ?? 'null') as { target: string; at: number; count: number } | null
    const count = last?.target === target && now - last.at < period ? last.count + 1 : 1
    sessionStorage.setItem(key, JSON.stringify({ target, at: now, count }))
    return count <= maxAttempts
  } catch {
    return false // without storage, a loop would go unnoticed
  }
}
