export const signIn = {
  title: (company: string) => `Sign in to ${company}`,
  continueTo: (service: string) => `to continue to ${service}`,
  expired: 'You are signed in, but the service’s request has expired or was already used. Open the service again to continue.',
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
