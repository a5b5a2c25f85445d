/** SignInAttempt is what a tab needs to retry a sign-in that failed at the identity provider. */
export type SignInAttempt = { email: string; returnTo: string }

// It stays in the tab, because an address in the URL would reach the history and the logs of proxies.
const key = 'pemba.sign-in'

export function rememberAttempt(attempt: SignInAttempt): void {
  try {
    sessionStorage.setItem(key, JSON.stringify(attempt))
  } catch {
    // storage is off: the user enters the address again
  }
}

export function recallAttempt(): SignInAttempt | undefined {
  try {
    const kept = sessionStorage.getItem(key)
    return kept ? (JSON.parse(kept) as SignInAttempt) : undefined
  } catch {
    return undefined
  }
}
