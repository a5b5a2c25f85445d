import { Text } from '@mantine/core'
import type { ObjectReferenceJson } from '../../api/gen/authzed/api/v1/core_pb'
import { useMe } from '../../api/me'
import { useNames } from '../../api/portal/names'
import { useWorkspace } from '../../api/portal/workspaces'
import { TextLink } from '../../components/links'
import { texts } from '../../lib/texts'

const t = texts.explanation

/** InPortal says that a relationship is the portal's, and leads to the page that changes it. */
export function InPortal({ resource }: { resource: ObjectReferenceJson | undefined }) {
  return <Text size="sm" c="dimmed" ta="right">{t.byPortal} <Place type={resource?.objectType ?? ''} id={resource?.objectId ?? ''} /></Text>
}

function Place({ type, id }: { type: string; id: string }) {
  const person = !!useMe().company
  const workspace = useWorkspace(id, person && ['model', 'project'].includes(type)).data?.workspace
  const name = useNames([`${type}:${id}`]).get(`${type}:${id}`)?.name ?? id
  if (!person) return null
  if (workspace) return <TextLink size="sm" to="/services/$sid/workspaces/$wid" params={{ sid: workspace.subscriptionId ?? '', wid: id }} search={{ tab: 'access' }}>{t.inPortal(workspace.name ?? id)}</TextLink>
  if (type === 'group') return <TextLink size="sm" to="/groups/$id" params={{ id }}>{t.inPortal(name)}</TextLink>
  if (type === 'subscription') return <TextLink size="sm" to="/services/$sid" params={{ sid: id }} search={{ tab: 'users' }}>{t.inPortal(name)}</TextLink>
  if (type === 'company') return <TextLink size="sm" to="/administrators">{t.inPortal(texts.company.pages.administrators)}</TextLink>
  return null
}
