/** What is said about the second factor. */
export const factor = {
  reading: 'Reading your second factor', label: 'Second factors', about: 'A second step when you sign in: a passkey on this device or a security key, or a code from an authenticator app.', demanded: 'Your company requires a second factor.',
  none: 'You sign in with your password alone.', add: 'Add', added: 'The second factor was set up', removed: 'The second factor was removed', removeTitle: (n: string) => `Remove ${n}?`,
  kind: 'Kind', passkey: 'Passkey', codes: 'One-time codes', addPasskey: 'Passkey', addCodes: 'Authenticator app',
  scan: 'Scan this with an app for one-time codes.', picture: 'The secret as a QR code', byHand: 'Or enter it by hand:', code: 'Code', codeHint: 'What the app shows, or a recovery code.', proveHint: 'What the app shows now.', check: 'Check the code',
  usePasskey: 'Use a passkey', recoveryCode: 'Recovery code', recovery: 'Recovery codes', recoveryAbout: 'Each of these lets you in once without the device. Keep them apart from the device.', renew: 'New recovery codes', left: (n: number) => (n === 1 ? '1 recovery code is left.' : `${n} recovery codes are left.`),
  proveFirst: 'Your present password.',
  reset: 'Remove the second factor', resetTitle: (n: string) => `Remove the second factor of ${n}?`, resetAbout: 'For somebody who has lost the device. All their sessions end, and the next sign-in needs only the password, unless the company requires a second factor.', resetDone: 'The second factor was removed',
} as const
