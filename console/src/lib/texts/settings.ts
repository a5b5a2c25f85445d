/** What the page of the company's settings says. */
export const settings = {
  about: 'Configure how users sign in, and which service portals use single sign-on.',
  tabs: { policies: 'Policies', authenticators: 'Identity providers', domains: 'Domains', clients: 'Clients', directory: 'Directory', mail: 'Mail' },
  denied: 'manage_security_policies or manage_identity_providers on the company', grants: 'An administrator of your company',
  perLine: 'One per line.',
  directory: {
    reading: 'Loading tokens', about: 'Provision users and groups from your directory, such as Microsoft Entra ID or Okta, with SCIM 2.0. New users are added automatically, and users who leave lose access immediately.', url: 'SCIM URL',
    none: 'No directory is connected', noneHint: 'Create a token, then enter it and the SCIM URL in your directory’s provisioning settings.', add: 'Create token', made: 'The token was created', secret: 'SCIM token', nameHint: 'The name of your directory.',
    replaces: 'Replaces another directory', replacesHint: 'For seven days, it may change the external IDs of deactivated users whose given name stays the same.',
    silent: 'Send no invitations', silentHint: 'Users added by the directory receive no email.', successor: 'Successor', leavers: 'When the only owner of a workspace leaves, it goes to an owner of the subscription. When the only owner of a subscription leaves, it goes to you.',
    creator: 'Created by', lifetime: 'The token is revoked when you are deactivated or no longer an administrator.',
    revoke: 'Revoke', revokeTitle: (n: string) => `Revoke ${n}?`, revokeAbout: 'The directory can no longer connect. Existing users and groups do not change.', revoked: 'The token was revoked',
  },
  mail: {
    reading: 'Loading the mail queue', about: 'One-time links are sent by email. Send a test email to check delivery.', without: 'No mail server is configured', withoutHint: 'Administrators must send one-time links manually. The operator can add a mail server with --smtp-addr.', waiting: 'Queued emails', oldest: 'Oldest queued', problem: 'Last error',
    test: 'Send test email', sent: (to: string) => `The mail server accepted an email to ${to}.`, refused: (to: string) => `The email to ${to} was rejected`,
  },
  policies: {
    reading: 'Loading policies', saved: 'The policies were saved', about: 'Changes apply from the next sign-in, link or use of a session.',
    secondFactor: 'Require a second factor', secondFactorHint: 'Applies to everyone who signs in with a password. Users without a second factor set one up at their next sign-in. Until then they cannot create tokens or use services.', yes: 'yes', no: 'no',
    groups: { attempts: 'Failed sign-ins', passwords: 'Passwords and links', sessions: 'Sessions', audit: 'Audit log' },
    fields: {
      failures: 'Failures before lockout', lockoutMinutes: 'Lockout time in minutes', forgetMinutes: 'Reset time in minutes',
      passwordLength: 'Minimum password length', linkHours: 'Link lifetime in hours',
      idleMinutes: 'Idle timeout in minutes', sessionHours: 'Session lifetime in hours', auditDays: 'Days to keep records',
    },
    hints: {
      failures: 'Failed attempts that lock an account: 3 to 100.', lockoutMinutes: 'How long an account stays locked: 1 to 1,440.', forgetMinutes: 'The failure count resets after this time without a failure: 1 to 1,440.',
      passwordLength: 'Characters in a new password: 8 to 128.', linkHours: 'For invitations and password resets: 1 to 720.',
      idleMinutes: 'An unused session ends after this time: 5 to 10,080.', sessionHours: 'Even an active session ends after this time: 1 to 720.', auditDays: '0 keeps them forever; otherwise 30 to 3,650.',
    },
  },
  authenticators: {
    about: 'OpenID Connect identity providers. Users with an address in a provider’s domains sign in with that provider; everyone else uses a password. The API and the command line call them authenticators.',
    reading: 'Loading identity providers', add: 'Add identity provider', none: 'Users sign in with a password only', noneHint: 'Add your company’s identity provider to enable single sign-on.',
    addTitle: 'Add an identity provider', editTitle: (n: string) => `Edit ${n}`, edit: 'Edit', saved: (n: string) => `${n} was saved`, changedMeanwhile: 'Someone else changed this identity provider while you were editing.',
    fields: { name: 'Name', issuer: 'Issuer', clientId: 'Client ID', clientSecret: 'Client secret', domains: 'Domains', allOthers: 'Use for all other domains', enabled: 'Enabled', addressTrust: 'Trusted addresses' },
    hints: {
      name: 'Shown to users on the sign-in page.', issuer: 'The provider’s issuer URL, such as https://login.example.com.', clientId: 'The ID of Pemba’s registration with the provider.', clientSecret: 'The secret of Pemba’s registration with the provider.', secretKept: 'Leave empty to keep the current secret.',
      domains: 'The part after the @, such as example.com. A domain can belong to only one provider.', allOthers: 'Covers domains that no other provider lists. Only one provider can have this setting.', enabled: 'When off, the configuration is kept and its users sign in with a password.',
      addressTrust: 'Which addresses in its domains are accepted at a user’s first sign-in. Microsoft Entra ID does not report whether an address is verified.',
    },
    trust: { ADDRESS_TRUST_VERIFIED: 'Verified by the provider', ADDRESS_TRUST_UNDENIED: 'Verified, or status not reported', ADDRESS_TRUST_ALL: 'All, including unverified' },
    redirect: 'Register this redirect URI with the provider:', copy: 'Copy redirect URI', others: 'all others', state: 'State', on: 'enabled', off: 'disabled', noDomains: 'no domain',
    removeTitle: (n: string) => `Remove ${n}?`, removeAbout: (d: string) => `Its domains (${d}) are released. Users who signed in through it need a password: send them a new link.`, removed: (n: string) => `${n} was removed`,
  },
  domains: {
    about: 'Email domains that belong to the company. Addresses in these domains are reported to services as verified, and no other company can add an identity provider for them.',
    reading: 'Loading domains', add: 'Verify a domain', none: 'No verified domains yet', noneHint: 'Verify your email domain with a DNS record.',
    fields: { domain: 'Domain', state: 'State', record: 'TXT record', value: 'Value' }, hint: 'The part after the @, such as example.com. If the DNS record is missing, the record to add is shown.',
    proved: { dns: 'verified by DNS', operator: 'confirmed by an operator' }, open: 'not verified', check: 'Check DNS record', done: (d: string) => `${d} belongs to the company`,
    release: 'Release', releaseTitle: (d: string) => `Release ${d}?`, releaseAbout: 'Its addresses are no longer reported to services as verified, and another company can claim the domain.', released: (d: string) => `${d} was released`,
  },
  clients: {
    about: 'Service portals that use Pemba for single sign-on.', issuer: (i: string) => `Issuer: ${i}`, reading: 'Loading clients', add: 'Add client', none: 'No clients yet', noneHint: 'Add a client for a service portal to get a client ID and secret.',
    addTitle: 'Add a client', editTitle: (n: string) => `Edit ${n}`, edit: 'Edit', saved: (n: string) => `${n} was saved`, changedMeanwhile: 'Someone else changed this client while you were editing.',
    fields: { service: 'Service', name: 'Name', redirectUrls: 'Redirect URIs', logoutUrls: 'Post-logout redirect URIs', portalUrl: 'Portal URL', workspaceUrl: 'Workspace URL template', backchannelLogoutUrl: 'Back-channel logout URL', signingAlgorithm: 'Token signing algorithm', public: 'Public', newSecret: 'Secret' },
    diagramUrl: { label: 'Diagram URL template', hint: 'Use {id} for the diagram ID, such as https://modeler.example.com/diagrams/{id}.' },
    hints: {
      service: 'Only users of this service can sign in.', name: 'Shown here and in the audit log.', redirectUrls: 'Where users return after signing in. Use https; http is allowed only for localhost.', logoutUrls: 'Where users can be redirected after signing out.', portalUrl: 'The target of the “Open” link on the service’s page.', workspaceUrl: 'Use {id} for the workspace ID, such as https://modeler.example.com/models/{id}.', backchannelLogoutUrl: 'Receives an OpenID Connect logout token when a user signs out or is deactivated.', signingAlgorithm: 'Most applications expect RS256.', public: 'A public client, such as a browser application, has no secret and uses PKCE only.', newSecret: 'A client that is no longer public gets a secret.',
    },
    id: 'Client ID', kind: 'Authentication', secret: 'Client secret', pkce: 'PKCE only',
    rotate: 'Regenerate secret', rotateTitle: (n: string) => `Regenerate the secret for ${n}?`, rotateAbout: 'The current secret stops working immediately. Users cannot sign in to the portal until it has the new one.',
    secretTitle: (n: string) => `Secret of ${n}`,
    removeTitle: (n: string) => `Remove ${n}?`, removeAbout: (s: string) => `Users can no longer sign in to this ${s} portal. Existing sessions last until the portal requires a new sign-in.`, removed: (n: string) => `${n} was removed`,
  },
} as const
