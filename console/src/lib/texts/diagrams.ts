/** Opening diagrams, their audience, and the restriction on published ones. */
export const diagrams = {
  open: 'Open',
  download: 'Download',
  showMore: 'Show more',
  restricted: 'Only owners can change or delete a published diagram. Ask an owner to unpublish it before you edit it.',
  editDrafts: 'edit draft diagrams',
  audience: {
    action: 'Set audience',
    title: (name: string) => `Audience of ${name}`,
    about: 'These users and groups see the diagram under My processes once it is published. The audience grants no access.',
    members: 'Users or groups',
    rolesOnly: 'You can add users and groups with a role on this model. An owner can add other users of the service.',
    locked: (name: string) => `Checked out by ${name}.`,
    save: 'Save',
    saved: 'Audience saved',
  },
} as const

/** Access to a workspace at an earlier time. */
export const accessReport = {
  since: 'History is available from',
  showing: 'Showing access as of',
  current: 'Show current access',
  export: 'Export CSV',
  exported: (file: string) => `Downloaded ${file}`,
  notAllowed: 'This is the current access. Only users who can share this workspace can see past access.',
  nobody: 'No user had access at that time',
} as const
