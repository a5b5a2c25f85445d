/** The operator's page of companies and licences. */
export const companies = {
  about: 'The companies of this installation, with their subscriptions and licenses.',
  reading: 'Loading companies', search: 'Search by name or ID',
  permission: 'observe on the installation, or an API key with the role admin',
  none: 'No companies yet', noneHint: 'Create a company, then add its subscriptions.',
  id: 'ID', idHint: 'Lowercase letters, digits and hyphens. By default it is derived from the name.',
  users: 'Users', subscriptions: 'Licenses in use', noSubscriptions: 'No subscriptions',
  usage: (used: string, all: string) => `${used} of ${all}`, full: 'full',
  create: 'Create company', created: (name: string) => `${name} was created`, name: 'Company name', administrator: 'First administrator',
  subscribe: 'Add subscription', subscribeTitle: (name: string) => `Add a subscription for ${name}`, allServices: 'The company already subscribes to every service.',
  subscribed: (name: string, service: string) => `${name} now has ${service}`,
  owner: 'Owner’s email', ownerHint: 'An active user of this company. The owner uses one license.',
  licences: 'Licenses', change: 'Change licenses', changeTitle: (name: string) => `Change licenses for ${name}`,
  changed: (service: string, licences: string) => `${service} now has ${licences}`,
  excess: (n: string) => `${n} in use. These users keep their access, but no user can be included.`,
  ended: 'ended', chooseService: 'Choose a service',
  end: {
    action: 'End subscription', title: (name: string) => `End a subscription of ${name}`,
    effect: (service: string, users: string) => `Access to ${service} ends immediately for ${users}, and for the company’s administrators. Data and roles are kept, so you can resume the subscription later.`,
    done: (name: string, service: string) => `${service} has ended for ${name}`,
  },
  resume: {
    action: 'Resume subscription', title: (name: string) => `Resume a subscription of ${name}`,
    effect: (service: string, users: string) => `Access to ${service} is restored immediately for ${users}, and for the company’s administrators.`,
    done: (name: string, service: string) => `${service} was resumed for ${name}`,
  },
  inUse: (n: string) => `${n} in use.`, atLeast: (n: string) => `Enter a whole number of at least ${n}.`, atMost: (n: string) => `Enter at most ${n}.`,
} as const
