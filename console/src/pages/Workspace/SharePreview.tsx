import { List, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { post } from '../../api/client'
import type { EffectJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { AccessChangeJson, PreviewAccessResponseJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { path } from '../../api/portal/lists'
import { sentence } from '../../lib/sentence'
import { texts } from '../../lib/texts'

const t = texts.portal

/** SharePreview describes changes of roles. The server's account replaces the plain sentences if it knows more: members, licenses, a refusal or access that remains. */
export function SharePreview({ workspace, changes, plain }: { workspace: string; changes: AccessChangeJson[]; plain: string[] }) {
  const preview = useQuery({
    queryKey: ['share', workspace, changes], // not under 'portal', or saving would preview the saved changes again
    queryFn: ({ signal }) => post<PreviewAccessResponseJson>(path('workspaces', workspace, 'access') + ':preview', { changes }, { signal }),
    enabled: changes.some((c) => c.include || c.member?.group || c.presentRole) || changes.length > 1,
    gcTime: 0,
  })
  const needed = changes.some((c) => c.include || c.member?.group) || preview.data?.effects?.some((e) => e.blocks || e.kind === 'role_kept' || e.kind === 'role_through_group')
  const losses = preview.data?.effects?.filter((e) => e.kind === 'access_lost') ?? []
  const effects: EffectJson[] = (needed ? preview.data?.effects : undefined) ?? [...losses, ...plain.map((text) => ({ sentence: text }))]
  return (
    <>
      <List size="sm">{effects.map((e, i) => <List.Item key={i} fw={e.blocks || e.kind === (losses.length > 0 ? 'access_lost' : 'role_kept') ? 600 : undefined}>{e.blocks && `${t.blocks}: `}{e.sentence}</List.Item>)}</List>
      {preview.isLoading && <Text size="sm">{t.share.counting}</Text>}
      {preview.isError && <Text size="sm" fw={600}>{t.share.notCounted} {sentence(preview.error.message)}</Text>}
    </>
  )
}
