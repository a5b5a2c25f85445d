import { List, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { post } from '../../api/client'
import type { AccessChangeJson, PreviewAccessResponseJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { path } from '../../api/portal/lists'
import { sentence } from '../../lib/sentence'
import { texts } from '../../lib/texts'

const t = texts.portal

/** SharePreview counts the members and licences that a change of roles brings. */
export function SharePreview({ workspace, changes }: { workspace: string; changes: AccessChangeJson[] }) {
  const preview = useQuery({
    queryKey: ['share', workspace, changes], // not under 'portal', or saving would preview the saved changes again
    queryFn: ({ signal }) => post<PreviewAccessResponseJson>(path('workspaces', workspace, 'access') + ':preview', { changes }, { signal }),
    gcTime: 0,
  })
  if (preview.isPending) return <Text size="sm" aria-busy>{t.share.counting}</Text>
  if (preview.isError) return <Text size="sm" fw={600}>{t.share.notCounted} {sentence(preview.error.message)}</Text>
  return <List size="sm">{preview.data.effects?.map((e, i) => <List.Item key={i} fw={e.blocks ? 600 : undefined}>{e.blocks && `${t.blocks}: `}{e.sentence}</List.Item>)}</List>
}
