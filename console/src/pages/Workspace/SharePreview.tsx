import { Alert, List, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { post } from '../../api/client'
import type { EffectJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { AccessChangeJson, PreviewAccessResponseJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { path } from '../../api/portal/lists'
import { RestoreRoles } from '../../components/portal/Returning'
import { sentence } from '../../lib/sentence'
import { texts } from '../../lib/texts'

const t = texts.portal

type Props = { workspace: string; changes: AccessChangeJson[]; plain: string[]; restore: boolean; onRestore: (restore: boolean) => void }

/** SharePreview describes changes of roles. The server's account replaces the plain sentences if it knows more: members, licenses, a refusal or access that remains. */
export function SharePreview({ workspace, changes, plain, restore, onRestore }: Props) {
  const preview = useQuery({
    queryKey: ['share', workspace, changes, restore], // not under 'portal', or saving would preview the saved changes again
    queryFn: ({ signal }) => post<PreviewAccessResponseJson>(path('workspaces', workspace, 'access') + ':preview', { changes, restoreRoles: restore }, { signal }),
    enabled: changes.some((c) => c.include || c.member?.group || c.presentRole) || changes.length > 1,
    gcTime: 0,
  })
  const needed = changes.some((c) => c.include || c.member?.group) || preview.data?.effects?.some((e) => e.blocks || e.kind === 'role_kept' || e.kind === 'role_through_group')
  const losses = preview.data?.effects?.filter((e) => e.kind === 'access_lost') ?? []
  const effects: EffectJson[] = (needed ? preview.data?.effects : undefined) ?? [...losses, ...plain.map((text) => ({ sentence: text }))]
  const blocked = effects.some((e) => e.blocks)
  // Only the first lines are in view, so a refusal comes first, and then the roles that the choice below decides.
  const urgency = (e: EffectJson) => (e.blocks ? 2 : Number(!!e.restorable))
  return (
    <Alert variant="light" color={blocked ? 'red' : preview.isError ? 'yellow' : 'sea'} title={t.share.pending} role="status" p="xs">
      {/* eslint-disable-next-line jsx-a11y-x/no-noninteractive-tabindex -- what scrolls must be reached by keyboard */}
      <div role="group" aria-label={t.share.pending} tabIndex={0} style={{ maxHeight: '22vh', overflowY: 'auto' }}>
        <List size="sm">{effects.toSorted((a, b) => urgency(b) - urgency(a)).map((e, i) => <List.Item key={i} fw={urgency(e) > 0 || e.kind === (losses.length > 0 ? 'access_lost' : 'role_kept') ? 600 : undefined}>{e.blocks && `${t.blocks}: `}{e.sentence}</List.Item>)}</List>
        {preview.isLoading && <Text size="sm">{t.share.counting}</Text>}
        {preview.isError && <Text size="sm" fw={600}>{t.share.notCounted} {sentence(preview.error.message)}</Text>}
      </div>
      <RestoreRoles effects={effects} restore={restore} onRestore={onRestore} />
    </Alert>
  )
}
