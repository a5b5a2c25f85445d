export const signIn = {
  title: (company: string) => `Sign in to ${company}`,
  continueTo: (service: string) => `to continue to ${service}`,
  expired: 'You are signed in, but the service’s request has expired or was already used. Open the service again to continue.',
  plainHttp: {
    title: 'Signing in needs HTTPS',
    about:
      'Browsers refuse the session cookie over plain HTTP, except from localhost. Open this page over HTTPS, or ask the server’s operator to enable TLS.',
    dropped: 'Your credentials are correct, but the browser did not keep the session, because this page does not use HTTPS.',
  },
  visitor: 'Signed-out visitor',
  health: {
    failing: 'failing',
    working: 'working',
    lastFailure: 'Last failure',
    lastSignIn: 'Last sign-in',
    unused: 'No recent sign-in',
    title: (provider: string) => `Sign-in with “${provider}” is failing`,
    clears: 'The next successful sign-in clears this warning.',
    review: 'Review provider',
  },
  link: { label: 'Single sign-on', none: 'Not linked', to: (provider: string) => `Linked to “${provider}”`, since: 'since' },
} as const
