/** Removals and what remains after them, exceeded licenses, pasted addresses and external accounts. */
export const removals = {
  result: 'Result', remains: 'Saved, but access remains', unchanged: 'Nothing changed',
  foldedKept: ', including what is kept',
  notLowered: (names: string, n: number) => `${names} already ${n === 1 ? 'has' : 'have'} this role or a higher one. To lower a role, change it in the list below.`,
  publishedReaders: 'All users of the service can also view the model’s published diagrams, if it has any. The export lists them.',
  staysViewer: 'A group makes them a viewer, whichever role you choose here.',
  usersWithRole: (users: string) => `${users} with a role, including group members`,
  excess: (service: string, licenses: string) => `${service} is ${licenses} over its limit`, over: (n: string) => `${n} over`,
  excessAbout: 'No user can be included until you remove or deactivate users, or an operator adds licenses.',
  bulk: {
    remove: 'Remove selected', title: (users: string) => `Remove ${users}?`, checking: (done: string, all: string) => `Checked ${done} of ${all}`,
    losing: (users: string) => `${users} will lose all access to this service and all roles on its workspaces.`,
    lost: (users: string) => `${users} lost all access to this service and all roles on its workspaces.`,
    keeping: (users: string) => `${users} will keep access`, kept: (users: string) => `${users} kept access`,
    unreported: (users: string) => `${users} may still have access, because the removal’s report is missing`,
    skipped: (n: string) => `${n} cannot be removed`, group: 'Remove groups one at a time, from the row’s menu.',
    removed: (done: string, all: string) => `Removed ${done} of ${all}`,
  },
  paste: {
    hint: 'Search by name, or paste a list of email addresses.', enter: 'Press Enter to add these addresses', busy: 'Looking up the addresses…',
    unknown: (entries: string) => `Not added, because no available user has the address: ${entries}`,
    unread: (entries: string) => `Not added, because it is not an email address: ${entries}`,
    tooMany: (n: string, most: string) => `The list has ${n} addresses. Paste at most ${most} at a time, or use a group.`,
    failed: (reason: string) => `The addresses could not be looked up: ${reason}`,
  },
  retained: {
    title: 'Retained roles', roles: 'Roles', until: 'Retained until', none: 'No roles are retained', show: 'Show retained roles', back: 'Back to users',
    notice: (users: string) => `Roles are retained for ${users} whom SCIM or an import moved out of this service.`,
    about: 'These users have no access and take no license. Their roles are restored if SCIM or an import brings them back within seven days, or if you choose that when you include them. Otherwise the roles are cleared, and workspaces without an owner pass to a subscription owner.',
    restore: 'Restore retained roles', restoreAbout: 'For users whom SCIM or an import moved out of a service in the last seven days. Otherwise their roles there are deleted.',
    role: (role: string, workspace: string) => `${role} of “${workspace}”`,
    remove: 'Remove roles', removeTitle: (name: string) => `Remove the retained roles of ${name}?`, removed: (name: string) => `Removed the retained roles of ${name}`,
    removeAbout: 'The roles will not be restored if the user returns.',
  },
  ended: {
    about: 'Nobody has access. Its roles take effect again if your vendor resumes it; until then you can lower and remove them.',
    reduce: 'Lower or remove roles',
  },
  unlink: {
    action: 'Unlink external account', title: (name: string) => `Unlink the external account of ${name}?`, done: 'External account unlinked',
    about: 'Use this if the account was recreated at your identity provider. The user’s sessions end, and their next sign-in links the account that has their email address.',
  },
}
